// Moves and zooms a map by touch, mouse and wheel.

import { el } from "./dom.js";
import { t } from "./texts.js";

/** Longest movement of a touch that still counts as a tap. */
const TAP_PX = 8;
const WHEEL_SPEED = 0.0022;

/**
 * `tapped` is called with a point of the canvas, which `isFine` if a mouse pressed it; `pointed` with the position of
 * the mouse, or null. While `isFraming()`, or with Shift pressed, one pointer draws a frame, and `framed` gets it as
 * `[x, y, width, height]`. `grab(point)` may return an object that moves instead of the map: `{ move(x, y), drop() }`.
 * Unless `wheelZooms()`, the wheel scrolls the page.
 */
export function follow(canvas, map, { tapped, pointed, isFraming = () => false, framed, grab = () => null, wheelZooms = () => true }) {
  const down = new Map();
  let moved = 0;
  let held = null;
  const at = (event) => {
    const { left, top } = canvas.getBoundingClientRect();
    return { x: event.clientX - left, y: event.clientY - top };
  };
  // While the whole hall is in view, one finger scrolls the page.
  const letScroll = () => (canvas.style.touchAction = map.isWhole && !isFraming() ? "pan-y" : "none");

  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    if (down.size === 0) moved = 0;
    const { x, y } = at(event);
    down.set(event.pointerId, { x, y });
    held = down.size === 1 ? grab({ x, y }) : null;
    map.frame = framed && down.size === 1 && (event.shiftKey || isFraming()) ? [x, y, 0, 0] : null;
  });
  canvas.addEventListener("pointermove", (event) => {
    const before = down.get(event.pointerId);
    const now = at(event);
    if (!before) {
      if (event.pointerType === "mouse") pointed(now);
      return;
    }
    const [x, y] = [now.x - before.x, now.y - before.y];
    moved += Math.hypot(x, y);
    if (moved > TAP_PX && !canvas.hasPointerCapture(event.pointerId)) canvas.setPointerCapture(event.pointerId);
    const other = [...down].find(([id]) => id !== event.pointerId)?.[1];
    down.set(event.pointerId, now);
    if (other) {
      const apart = (one) => Math.hypot(one.x - other.x, one.y - other.y) || 1;
      map.move(x / 2, y / 2);
      map.zoom(apart(now) / apart(before), (now.x + other.x) / 2, (now.y + other.y) / 2);
      moved += TAP_PX;
    } else if (held) {
      if (moved > TAP_PX) held.move(x, y);
    } else if (map.frame) {
      map.frame = [map.frame[0], map.frame[1], now.x - map.frame[0], now.y - map.frame[1]];
      map.draw();
    } else if (moved > TAP_PX) map.move(x, y);
  });
  const up = (event) => {
    const place = down.get(event.pointerId);
    down.delete(event.pointerId);
    const { frame } = map;
    map.frame = null;
    if (frame) map.draw();
    if (place && event.type === "pointerup") {
      if (moved <= TAP_PX) tapped({ ...place, isFine: event.pointerType === "mouse" });
      else if (held) held.drop();
      else if (frame) framed(frame);
    }
    held = null;
    letScroll();
  };
  canvas.addEventListener("pointerup", up);
  canvas.addEventListener("pointercancel", up);
  canvas.addEventListener("pointerleave", () => pointed(null));
  canvas.addEventListener(
    "wheel",
    (event) => {
      if (!event.ctrlKey && !wheelZooms()) return;
      const { x, y } = at(event);
      const lines = event.deltaMode === WheelEvent.DOM_DELTA_LINE ? 16 : 1;
      // Pinching on a touchpad comes as a wheel with Ctrl, in smaller steps.
      const speed = WHEEL_SPEED * lines * (event.ctrlKey ? 4 : 1);
      // Once the map can't zoom further, the wheel scrolls the page.
      if (map.zoom(Math.exp(-event.deltaY * speed), x, y) || event.ctrlKey) event.preventDefault();
      letScroll();
    },
    { passive: false },
  );
  letScroll();
}

/**
 * Wraps the canvas with its buttons, an optional `hint` beside them, and a tooltip for the seat under the mouse:
 * `words(seat)`. `sectionWords(section)` is the tooltip for the shape of a section.
 */
export function sight(canvas, mapOf, words, hint, sectionWords) {
  const tip = el("p.tip", { hidden: true, "aria-hidden": "true" });
  const pointed = (at) => {
    const map = mapOf();
    const seat = at ? map.seatAt({ ...at, isFine: true }) : -1;
    const section = at && map.sectionAt(at);
    tip.hidden = seat < 0 && !section;
    canvas.style.cursor = tip.hidden ? "grab" : "pointer";
    if (map.marked !== seat) {
      map.marked = seat;
      map.draw();
    }
    if (tip.hidden) return;
    const text = section ? sectionWords(section) : words(seat);
    if (tip.textContent !== text) tip.textContent = text;
    tip.style.left = `${Math.min(Math.max(at.x, 110), map.size.width - 110)}px`;
    tip.style.top = `${at.y}px`;
  };
  // An opened section moves away from under the mouse.
  canvas.addEventListener("section", () => (tip.hidden = true));
  const tool = (sign, label, act) => el("button.icon", { type: "button", "aria-label": label, title: label, onclick: act }, sign);
  const tools = el("div.tools", hint, tool("+", t("Zoom in"), () => mapOf().closer(1.8)), tool("−", t("Zoom out"), () => mapOf().closer(1 / 1.8)), tool("⤢", t("Whole hall"), () => mapOf().showAll()));
  return { element: el("div.sight", canvas, tip, tools), pointed };
}
