// Creates elements. User input becomes text and attributes, never markup.

const SVG = "http://www.w3.org/2000/svg";
/** Names that are set as properties: as attributes they would only set the initial state. */
const PROPERTIES = new Set(["value", "checked", "disabled", "hidden", "indeterminate", "selected", "open"]);

/**
 * `el("p.soft", { id: "x", onclick: f }, "text", other)`. Attributes and children that are null or false are left out.
 */
export function el(name, ...rest) {
  return build(document.createElement(name.split(".")[0]), name, rest);
}

/** The same for SVG elements. */
export function svg(name, ...rest) {
  return build(document.createElementNS(SVG, name.split(".")[0]), name, rest);
}

function build(element, name, rest) {
  const classes = name.split(".").slice(1);
  if (classes.length > 0) element.setAttribute("class", classes.join(" "));
  const [first] = rest;
  const plain = first !== null && typeof first === "object" && !(first instanceof Node) && !Array.isArray(first);
  for (const [key, value] of Object.entries(plain ? first : {})) {
    if (value === null || value === undefined || value === false) continue;
    if (key.startsWith("on")) element.addEventListener(key.slice(2), value);
    else if (PROPERTIES.has(key)) element[key] = value;
    else element.setAttribute(key, value === true ? "" : value);
  }
  element.append(...nodes(plain ? rest.slice(1) : rest));
  return element;
}

function nodes(children) {
  const there = children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false);
  return there.map((child) => (child instanceof Node ? child : String(child)));
}

/** Replaces all children of an element. */
export function fill(element, ...children) {
  element.replaceChildren(...nodes(children));
  return element;
}

let ids = 0;

/** Returns an id that no other element has. */
export const fresh = (word) => `${word}-${(ids += 1)}`;
