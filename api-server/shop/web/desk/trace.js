// A picture under the hall editor's map, such as a scanned seating plan. It never leaves this browser.

import { el, fill } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { complain, field } from "../shared/ui.js";

/** Longest side of the picture as it is kept: the browser's storage holds only a few megabytes. */
const SIDE_PX_MAX = 2_000;
/** Smallest width that a new picture gets. */
const WIDTH_MM_MIN = 12_000;

/** Stores a draft. If there is no room for it, work goes on without. */
export function keep(key, text) {
  try {
    localStorage.setItem(key, text);
  } catch {
    localStorage.removeItem(key);
  }
}

async function decoded(url) {
  const image = el("img", { src: url });
  await image.decode();
  return image;
}

/** Returns a picture as a data URL of bounded size, on white. */
async function shrunk(file) {
  const url = URL.createObjectURL(file);
  const image = await decoded(url).finally(() => URL.revokeObjectURL(url));
  const scale = Math.min(SIDE_PX_MAX / Math.max(image.width, image.height), file.type === "image/svg+xml" ? Infinity : 1);
  const canvas = el("canvas", { width: Math.ceil(image.width * scale), height: Math.ceil(image.height * scale) });
  const context = Object.assign(canvas.getContext("2d"), { fillStyle: "#fff" });
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.drawImage(image, 0, 0, canvas.width, canvas.height);
  return canvas.toDataURL("image/jpeg", 0.8);
}

/** Lengths are in millimetres. `hallBox()` says where a new picture goes, and `changed()` is called after each change. */
export function tracing(key, hallBox, changed) {
  /** `{ url, x, y, width, opacity }`, where x and y are its middle. */
  let picture = JSON.parse(localStorage.getItem(key) ?? "null");
  let image = null;
  const file = el("input", { type: "file", accept: "image/*", onchange: take });
  const settings = el("div.stack");
  const panel = el("div.stack", field(t("Picture to trace"), { as: file, hint: t("A scan or photo of the seating plan. It stays in this browser, and buyers never see it.") }), settings);
  const store = () => (picture ? keep(key, JSON.stringify(picture)) : localStorage.removeItem(key));

  function box() {
    if (!image) return null;
    const { x, y, width } = picture;
    const height = (width * image.height) / image.width;
    return { left: x - width / 2, top: y - height / 2, right: x + width / 2, bottom: y + height / 2 };
  }

  async function show(next) {
    image = next && (await decoded(next.url));
    picture = next;
    if (!next) file.value = "";
    complain(file, "");
    store();
    showSettings();
    changed();
  }

  async function take({ target }) {
    if (target.files.length === 0) return;
    const { left, top, right, bottom } = hallBox();
    const width = Math.round(Math.max((right - left) * 1.3, WIDTH_MM_MIN) / 1_000) * 1_000;
    try {
      await show({ url: await shrunk(target.files[0]), x: (left + right) / 2, y: (top + bottom) / 2, width, opacity: 0.5 });
    } catch {
      complain(target, t("This picture can't be read. Choose a JPEG, PNG, WebP or SVG file."));
    }
  }

  const number = (label, name, factor, options) => {
    const oninput = ({ target }) => {
      if (!target.checkValidity()) return;
      picture[name] = target.value * factor;
      changed();
    };
    return field(label, { ...options, value: Math.round((picture[name] / factor) * 10) / 10, oninput, onchange: store });
  };

  function showSettings() {
    fill(
      settings,
      image && [
        number(t("Width (m)"), "width", 1_000, { type: "number", min: 1, max: 1_000, step: 0.1, required: true, hint: t("Drag the picture, and change its width until its seats are as far apart as those on the map.") }),
        number(t("Opacity"), "opacity", 0.01, { type: "range", min: 10, max: 100 }),
        el("div", el("button.danger", { type: "button", onclick: () => show(null) }, t("Remove picture"))),
      ],
    );
  }

  showSettings();
  if (picture) show(picture).catch(() => show(null));
  return {
    box,
    panel: () => panel,
    keep: store,
    forget: () => localStorage.removeItem(key),
    move(x, y) {
      if (image) Object.assign(picture, { x: picture.x + x, y: picture.y + y });
    },
    draw(context) {
      if (!image) return;
      const { left, top, right, bottom } = box();
      context.globalAlpha = picture.opacity;
      context.drawImage(image, left, top, right - left, bottom - top);
      context.globalAlpha = 1;
    },
  };
}
