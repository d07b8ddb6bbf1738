// A list that is edited as a whole, such as the fees of an event: lines are added, changed and removed, then saved.

import { el, fill, fresh } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field, form, select } from "../shared/ui.js";

/**
 * `items` are flat objects. `parts(item)` returns the fields of a line, as `[key, label, options]`; options are those
 * of `field`, with `choices` for a list to choose from, or `tick` for a yes or no. `save(items)` gets them as they were
 * filled in.
 */
export function listForm({ title, about, none, items, blank, add, action, parts, save }) {
  const list = el("div.stack");
  let wasEmpty = items.length === 0;
  const draw = () => {
    fill(list, items.length === 0 && el("p.soft", none), items.map(line));
    // There is nothing to save yet.
    fields.lastElementChild.hidden = wasEmpty && items.length === 0;
  };

  function line(item, at) {
    const take = (key, input) => {
      input.name = `${key}${at}`;
      input.addEventListener("input", () => (item[key] = input.type === "checkbox" ? input.checked : input.value));
      return input;
    };
    const one = ([key, label, { choices, tick, ...options } = {}]) => {
      if (tick) return el("label.check", take(key, el("input", { type: "checkbox", id: fresh("tick"), checked: item[key] })), label);
      const it = field(label, { ...options, value: item[key] ?? "", ...(choices && { as: select({}, choices, item[key]) }) });
      take(key, it.querySelector("input, select"));
      return it;
    };
    const all = parts(item);
    const remove = () => {
      items.splice(at, 1);
      draw();
    };
    return el(
      "fieldset.part.stack.tight",
      el("legend.unseen", t("{0}, line {1}", item.name || title, at + 1)),
      el("div.columns.thirds", all.filter(([, , options]) => !options?.tick).map(one)),
      all.filter(([, , options]) => options?.tick).map(one),
      el("div", el("button.text.danger", { type: "button", onclick: remove }, t("Remove"), el("span.unseen", ` ${item.name ?? ""}`))),
    );
  }
  const more = () => {
    items.push(blank());
    draw();
    list.lastElementChild.querySelector("input").focus();
  };
  const send = async () => {
    await save(items);
    wasEmpty = items.length === 0;
    draw();
  };
  const fields = form({ action, main: false, send }, list, el("div", el("button", { type: "button", onclick: more }, add)));
  draw();
  return el("section.card.stack", el("h2", title), el("p.soft.small", about), fields);
}
