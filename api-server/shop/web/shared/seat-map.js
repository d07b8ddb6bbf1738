// Draws a hall on a canvas, and finds the seat or area at a point: for the shop, the desk and the hall editor.
//
// While the map moves, two cached pictures are drawn: the whole hall at low resolution, and over it the last view,
// sharp. Moving them costs the same for a hundred seats and for a hundred thousand. Once the map rests, the seats in
// view are drawn one by one. From far away, a large hall can show its sections as shapes instead. One of
// them is then opened as a step of its own: whole, with its edge, and with its neighbours faded. A section that
// faces a field is turned, so that its rows are level and the field is at the top.
//
// A view turns the hall by the angle `turn`, enlarges it by `scale`, and then moves it by `x` and `y`.

import { drawBearings, drawOverview, labelShapes, nameRows, nameSections, overviewOf, room, write } from "./map-labels.js";
import { deepRing, outlineOf } from "./outlines.js";
import { COMPANION, RESTRICTED_VIEW, WHEELCHAIR } from "./places.js";

/** Smallest distance between seats, in pixels, at which one can be chosen by finger, and by mouse. */
const CHOOSE_PX = 20;
const CLICK_PX = 7;
/** Distance between seats after a tap from further away has zoomed in, and at the largest zoom. */
const NEAR_PX = 32;
const NEAREST_PX = 64;
/** Largest distance between a finger and the seat that it chooses. */
const REACH_PX = 22;
/** Smallest distance between seats at which rows are named while the map moves, and while it rests. */
const ROWS_PX = 12;
const RESTING_ROWS_PX = 4;
/** Height of the bar above an open section, as in `rowlock.css`. */
const STEP_PX = 52;
/** Width of the buttons in the lower right corner. */
const TOOLS_WIDTH_PX = 200;
/** Halls with more seats than this show their sections as shapes, while seats are too small for a mouse. */
const SHAPES_FROM = 2_000;
/** Largest number of seats in view that are drawn one by one. */
const DRAWN_MAX = 4_000;
const REST_MS = 120;
/** Largest size of a cached picture: phones fail on larger canvases. */
const PICTURE_PX_MAX = 2_048;
const MARGIN_PX = 24;
/** Distance from the lower edge to the buttons. */
const TOOLS_PX = 8;
/** Room for the names of sections below their seats. */
const NAME_PX = 18;
/** Smallest legible letters. */
const LETTER_PX = 11;
/** Smallest seats that are drawn with their shape. */
const DOT_PX = 9;
const FLIGHT_MS = 280;
const TURN = Math.PI * 2;

export const luminance = (colour) => {
  const [red, green, blue] = [1, 3, 5].map((at) => (parseInt(colour.slice(at, at + 2), 16) / 255) ** 2.2);
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
};

/** Smallest luminance that is visible on a dark background. */
const SEEN_IN_THE_DARK = 0.14;

/** Returns a colour that is bright enough for a dark page. Only dark colours are changed. */
export function lit(colour) {
  let now = colour;
  for (let white = 0.1; luminance(now) < SEEN_IN_THE_DARK; white += 0.1) {
    const part = (at) => Math.round(parseInt(colour.slice(at, at + 2), 16) * (1 - white) + 255 * white);
    now = `#${[1, 3, 5].map((at) => part(at).toString(16).padStart(2, "0")).join("")}`;
  }
  return now;
}

/** Returns the text colour that is legible on a colour. */
export const inkOn = (colour) => (luminance(colour) > 0.18 ? "#000" : "#fff");

const turned = (x, y, turn) => [x * Math.cos(turn) - y * Math.sin(turn), x * Math.sin(turn) + y * Math.cos(turn)];

const boxAround = (points) =>
  points.reduce(
    (box, [x, y]) => ({ left: Math.min(box.left, x), top: Math.min(box.top, y), right: Math.max(box.right, x), bottom: Math.max(box.bottom, y) }),
    { left: Infinity, top: Infinity, right: -Infinity, bottom: -Infinity },
  );

export class SeatMap {
  #outlines = null;
  /** The outlines that are drawn from far away. */
  #shapes = null;
  /** Seats that keep a ring around them while they are chosen. */
  ringed = [];
  /** The stretch of those shapes if the hall is a thin ring, or null. */
  #ring = null;
  /** The open section of a large hall, or null. The canvas gets the event `section` when it changes. */
  section = null;

  /**
   * `lookOf(seat)` returns the key of a seat's style, and `paint(look, colours)` the style: `fill`, `line` and `ink`
   * are colours, `size` is relative to the usual one, `alpha` fades the seat, and `cross` strikes it out. `chosen` has
   * the marked seats. `areaWords(area)` returns one or two lines. `canTake(seat)` tells if a seat can be chosen.
   *
   * Optional: `underlay(context)` draws below the hall, in its coordinates. `sectionLook(section, colours)` returns
   * `{ fill, ink, price, isOpen }` for a section's shape. With `hasOverview`, a corner shows the whole hall while the
   * map is zoomed in.
   */
  constructor(canvas, places, { lookOf, paint, chosen, stage, areaWords, canTake, underlay, sectionLook, hasOverview = false }) {
    Object.assign(this, { canvas, places, lookOf, paint, chosen, stage, areaWords, canTake, underlay, sectionLook, hasOverview, marked: -1, frame: null });
    /** A box that belongs to the whole hall besides its seats, such as that of the underlay. */
    this.extra = null;
    this.context = canvas.getContext("2d");
    this.view = { scale: 1, x: 0, y: 0, turn: 0 };
    this.#placeStage();
    new ResizeObserver(() => this.resize()).observe(canvas);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.recolour());
  }

  /** Shows another hall in the same canvas, such as one that is being edited. */
  show(places) {
    this.places = places;
    this.#placeStage();
    this.picture = null;
    this.#outlines = this.#shapes = null;
    if (this.size) this.fit = this.#showing(this.box);
    this.draw();
  }

  /** Places the stage: a bar beside the seats, or a round one among them. */
  #placeStage() {
    const { focus, box, pitch, count } = this.places;
    this.box = { ...box };
    if (this.extra) this.#include(this.extra);
    this.platform = this.#ring = null;
    if (!focus || count === 0) return;
    const [x, y] = focus;
    const isAmong = x > box.left && x < box.right && y > box.top && y < box.bottom;
    const seat = this.places.nearest(x, y, Infinity, () => true);
    const room = Math.hypot(this.places.x[seat] - x, this.places.y[seat] - y);
    if (room < pitch) return;
    if (isAmong && this.hasSectionStep) this.#ring = deepRing(this.places, { x, y });
    // The labels of the stands need room between a deepened ring and the field.
    const field = this.#ring ? room * 0.5 : room;
    const width = isAmong ? field * 1.2 : Math.max((box.right - box.left) * 0.35, pitch * 5);
    const height = isAmong ? field * 0.7 : Math.min(pitch * 1.6, room * 1.6);
    this.platform = { x, y, width, height, isAmong };
    this.#include({ left: x - width / 2, right: x + width / 2, top: y - height, bottom: y + height });
  }

  #include({ left, top, right, bottom }) {
    const { box } = this;
    this.box = { left: Math.min(box.left, left), top: Math.min(box.top, top), right: Math.max(box.right, right), bottom: Math.max(box.bottom, bottom) };
  }

  /** The sections that have seats, each with its outline. */
  get outlines() {
    const { places } = this;
    this.#outlines ??= places.sections.filter(({ from, to }) => to > from).map((section) => ({ section, outline: outlineOf(places, section) }));
    return this.#outlines;
  }

  recolour() {
    const style = getComputedStyle(this.canvas);
    const names = ["ink", "soft", "gone", "card", "accent", "line", "edge", "paper"];
    this.colours = Object.fromEntries(names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]));
    this.repaint();
  }

  /** Draws all seats again, after their styles changed. */
  repaint() {
    this.picture = null;
    this.draw();
  }

  resize() {
    const { clientWidth: width, clientHeight: height } = this.canvas;
    if (!width || !height) return;
    const ratio = Math.min(devicePixelRatio, 2);
    const before = this.size;
    if (before?.width === width && before.height === height && before.ratio === ratio) return;
    // The cached view has the old size.
    this.seenView = null;
    // The buttons over the map hide no seats while the whole hall is in view. The margin covers a part of their height.
    const tools = this.canvas.parentElement.querySelector(".tools")?.offsetHeight ?? 0;
    this.toolsPx = tools + TOOLS_PX;
    this.foot = Math.max(0, this.toolsPx + (this.places.sections.length > 1 ? NAME_PX : 0) - MARGIN_PX);
    const wasWhole = !before || this.isWhole;
    this.size = { width, height, ratio };
    Object.assign(this.canvas, { width: width * ratio, height: height * ratio });
    this.fit = this.#showing(this.box);
    // Colours can be read only once the canvas is on the page.
    if (!before) this.recolour();
    // If the whole hall was in view, it stays so; otherwise the middle stays.
    if (wasWhole) this.view = { ...this.fit };
    else {
      this.view.x += (width - before.width) / 2;
      this.view.y += (height - before.height) / 2;
    }
    this.#paint();
  }

  get pitchPx() {
    return this.places.pitch * this.view.scale;
  }

  /** True if the whole hall is in view, and before the canvas is on the page. */
  get isWhole() {
    return !this.fit || this.view.scale <= this.fit.scale * 1.001;
  }

  /** True if the seats are large enough for a mouse, or for a finger. */
  isNear(isFine) {
    return this.pitchPx >= (isFine ? CLICK_PX : CHOOSE_PX);
  }

  /** True if visitors choose a section before they choose seats. */
  get hasSectionStep() {
    return Boolean(this.sectionLook) && this.places.count > SHAPES_FROM && this.places.sections.length > 1;
  }

  get showsShapes() {
    return this.hasSectionStep && !this.section && !this.isNear(true);
  }

  /** Height of the strip at the top that is covered. */
  get headPx() {
    return this.section ? STEP_PX : 0;
  }

  /** True unless another section than the seat's is open. */
  isInFocus = (seat) => !this.section || (seat >= this.section.from && seat < this.section.to);

  #open(section) {
    if (!this.hasSectionStep || section === this.section) return;
    this.section = section;
    this.canvas.dispatchEvent(new Event("section"));
  }

  /** Opens the section that the visitor has dragged or zoomed to, or none from far away. */
  #followView() {
    if (!this.hasSectionStep) return;
    const { places, section, size } = this;
    const isClose = this.isNear(true) || (section && this.view.scale > this.#showingSection(section).scale * 0.7);
    if (this.isWhole || !isClose) {
      this.#open(null);
      if (this.view.turn !== 0) this.#fly(this.#centredOn(this.#middleOf(this.view), this.view.scale, 0));
      return;
    }
    const middle = this.at(size.width / 2, size.height / 2);
    if (section && places.nearest(...middle, places.pitch * 3, this.isInFocus) >= 0) return;
    this.#open(places.sectionOf(places.nearest(...middle, Infinity, () => true)));
  }

  /** The owner of the map may replace this, to hide the overview for a time. */
  hidesOverview = () => false;

  get #needsOverview() {
    return this.hasOverview && this.places.count > 0 && this.view.scale > this.fit.scale * 1.25;
  }

  get #showsOverview() {
    return this.#needsOverview && !this.hidesOverview();
  }

  /** Returns the view in which a box fills the canvas, less `head` pixels at the top and `side` at the right. The box is turned already. */
  #showing({ left, top, right, bottom }, head = 0, side = 0, turn = 0) {
    const width = this.size.width - side;
    const around = this.places.pitch * 1.2;
    const above = (foot) => {
      const height = this.size.height - foot - head;
      const wide = (width - 2 * MARGIN_PX) / (right - left + around);
      const high = (height - 2 * MARGIN_PX) / (bottom - top + around);
      const scale = Math.min(wide, high, NEAR_PX / this.places.pitch);
      return { scale, x: width / 2 - ((left + right) / 2) * scale, y: head + height / 2 - ((top + bottom) / 2) * scale, turn };
    };
    if (turn !== 0) return above(this.foot);
    // A hall reaches down beside the buttons if it has nothing in their corner.
    const tall = above(0);
    const corner = { left: (this.size.width - TOOLS_WIDTH_PX - tall.x) / tall.scale, top: (this.size.height - this.toolsPx - TOOLS_PX - tall.y) / tall.scale };
    const { x, y, areas } = this.places;
    const hasSeat = x.some((across, seat) => across > corner.left && across <= right && y[seat] > corner.top && y[seat] <= bottom);
    const hasArea = areas.some(([, , , x, y, wide, high]) => x + wide > corner.left && y + high > corner.top);
    return hasSeat || hasArea || this.size.width < 3 * TOOLS_WIDTH_PX ? above(this.foot) : tall;
  }

  /** Returns the angle that makes a section's longest row level, with the field above it. It is 0 without a field. */
  #turnOf({ from, to }) {
    const { places, platform } = this;
    if (!this.hasSectionStep || !platform?.isAmong || from === to) return 0;
    const rows = places.rows.slice(places.rowOf[from], places.rowOf[to - 1] + 1);
    const row = rows.reduce((longest, it) => (it.to - it.from > longest.to - longest.from ? it : longest));
    const [first, last] = [row.from, row.to - 1];

    const level = -Math.atan2(places.y[last] - places.y[first], places.x[last] - places.x[first]);
    const [, fieldBelow] = turned(platform.x - places.x[first], platform.y - places.y[first], level);
    return fieldBelow > 0 ? level + Math.PI : level;
  }

  /** Returns the view of a whole section in which the overview hides none of its seats. */
  #showingSection(section) {
    const head = this.hasSectionStep ? STEP_PX : 0;
    const turn = this.#turnOf(section);
    const points = Array.from(this.places.x.subarray(section.from, section.to), (x, at) => turned(x, this.places.y[section.from + at], turn));
    const box = boxAround(points);
    const view = this.#showing(box, head, 0, turn);

    const { left, top, width, height } = overviewOf(this, head);
    const isHidden = ([x, y]) => x * view.scale + view.x > left - MARGIN_PX && y * view.scale + view.y < top + height + MARGIN_PX;
    if (!this.hasOverview || !points.some(isHidden)) return view;
    const [beside, below] = [this.#showing(box, head, width, turn), this.#showing(box, head + height, 0, turn)];
    return beside.scale > below.scale ? beside : below;
  }

  /** Returns the position in the hall that a view has in the middle of the canvas. */
  #middleOf({ scale, x, y, turn }) {
    return turned((this.size.width / 2 - x) / scale, (this.size.height / 2 - y) / scale, -turn);
  }

  #centredOn(middle, scale, turn) {
    const [x, y] = turned(...middle, turn);
    return { scale, x: this.size.width / 2 - x * scale, y: this.size.height / 2 - y * scale, turn };
  }

  /** Limits a view so that the hall stays in sight. */
  #bound(view) {
    const scale = Math.min(Math.max(view.scale, this.fit.scale), Math.max(NEAREST_PX / this.places.pitch, this.fit.scale));
    if (scale <= this.fit.scale) return { ...this.fit };
    const { left, top, right, bottom } = this.box;
    const [x, y] = this.#middleOf({ ...view, scale });
    return this.#centredOn([Math.min(Math.max(x, left), right), Math.min(Math.max(y, top), bottom)], scale, view.turn);
  }

  move(x, y) {
    this.#stop();
    this.view = this.#bound({ ...this.view, x: this.view.x + x, y: this.view.y + y });
    this.draw();
  }

  /** Zooms around a point of the canvas. Returns false at the limit. */
  zoom(factor, x, y) {
    const before = this.view.scale;
    const view = this.#bound(this.#zoomed(before * factor, x, y));
    if (view.scale === before) return false;
    this.#stop();
    this.view = view;
    this.draw();
    return true;
  }

  #zoomed(scale, x, y) {
    const factor = scale / this.view.scale;
    return { scale, x: x - (x - this.view.x) * factor, y: y - (y - this.view.y) * factor, turn: this.view.turn };
  }

  /** `isFree`: the visitor moves the map, and has not asked for a certain section. */
  #stop(isFree = true) {
    this.isFree = isFree;
    cancelAnimationFrame(this.flight);
    this.#moves();
  }

  /** Draws the cached pictures now, and the seats once the map rests. */
  #moves() {
    if (!this.resting) this.#keepSeen();
    clearTimeout(this.resting);
    this.resting = setTimeout(() => {
      this.resting = 0;
      if (this.isFree) this.#followView();
      this.draw();
    }, REST_MS);
  }

  /** Caches the current view as a picture, to be drawn while the map moves. Labels keep their size, and are left out. */
  #keepSeen() {
    this.seenView = null;
    if (this.showsShapes) return;
    this.#drawHall();
    this.draw();
    const { width, height } = this.canvas;
    this.seen ??= document.createElement("canvas");
    // Setting the size clears a canvas, even if the size stays the same.
    Object.assign(this.seen, { width, height });
    this.seen.getContext("2d").drawImage(this.canvas, 0, 0);
    this.seenView = this.view;
  }

  #fly(to, section) {
    this.#stop(!section);
    if (section) this.#open(section);
    const from = this.view;
    const target = this.#bound(to);
    const [start, end] = [this.#middleOf(from), this.#middleOf(target)];
    // The hall turns the shorter way round.
    const angle = Math.atan2(Math.sin(target.turn - from.turn), Math.cos(target.turn - from.turn));
    const ms = matchMedia("(prefers-reduced-motion: reduce)").matches ? 0 : FLIGHT_MS;
    const began = performance.now();
    const step = (now) => {
      const done = ms === 0 ? 1 : Math.min(1, Math.max(0, now - began) / ms);
      const eased = 1 - (1 - done) ** 3;
      const scale = from.scale + (target.scale - from.scale) * eased;
      // Weighting by scale moves the target over the screen in a straight line.
      const way = (eased * target.scale) / scale;
      const middle = start.map((at, axis) => at + (end[axis] - at) * way);
      this.view = done === 1 ? target : this.#centredOn(middle, scale, from.turn + angle * eased);
      this.#moves();
      this.#paint();
      if (done < 1) this.flight = requestAnimationFrame(step);
    };
    this.flight = requestAnimationFrame(step);
  }

  showAll = () => {
    this.#fly(this.fit);
    this.#open(null);
  };

  /** Shows the whole hall at once. */
  reset() {
    cancelAnimationFrame(this.flight);
    this.view = { ...this.fit };
    this.#open(null);
    this.draw();
  }

  closer(factor) {
    const { width, height } = this.size;
    this.#fly(this.#zoomed(this.view.scale * factor, width / 2, height / 2));
  }

  /** Moves the view to these seats and their surroundings. */
  showSeats(seats) {
    const { x, y } = this.places;
    const section = this.places.sectionOf(seats.at(-1));
    const turn = this.#turnOf(section);
    const box = boxAround(seats.map((seat) => turned(x[seat], y[seat], turn)));
    this.#fly(this.#showing(box, this.hasSectionStep ? STEP_PX : 0, 0, turn), section);
  }

  showSection(section) {
    this.#fly(this.#showingSection(section), section);
  }

  /** Converts a point of the canvas to a position in the hall. */
  at(x, y) {
    const { scale, x: left, y: top, turn } = this.view;
    return turned((x - left) / scale, (y - top) / scale, -turn);
  }

  /** Like `at`, but also undoes the stretch of a ring's shapes. */
  #under(x, y) {
    return this.#ring && this.showsShapes ? this.#ring.toHall(...this.at(x, y)) : this.at(x, y);
  }

  /** Converts a position in the hall to a point of the canvas. */
  onScreen(x, y) {
    const { scale, x: left, y: top, turn } = this.view;
    const [across, down] = turned(x, y, turn);
    return [across * scale + left, down * scale + top];
  }

  hasOverviewAt(x, y) {
    const { left, top, height } = overviewOf(this, this.headPx);
    return this.#showsOverview && x >= left && y <= top + height;
  }

  /** True if a point of the canvas is on a deepened ring, whose shapes are larger than their seats. */
  hasRingAt(x, y) {
    return Boolean(this.#ring?.covers(...this.at(x, y)));
  }

  hasStageAt(x, y) {
    const { platform } = this;
    const at = this.at(x, y);
    const margin = MARGIN_PX / this.view.scale;
    return Boolean(platform) && Math.abs(at[0] - platform.x) < platform.width / 2 + margin && Math.abs(at[1] - platform.y) < platform.height / 2 + margin / 2;
  }

  /** Returns the section that can be opened at a point of the canvas. */
  sectionAt({ x, y }) {
    const seat = this.showsShapes || this.section ? this.places.nearest(...this.#under(x, y), this.places.pitch * 1.5, () => true) : -1;
    const section = this.places.sectionOf(seat);
    return section === this.section ? undefined : section;
  }

  /** Returns the seat under a point of the canvas that can be chosen now, or -1. `isFine`: a mouse points at it. */
  seatAt({ x, y, isFine }) {
    if (!this.isNear(isFine) || this.hasOverviewAt(x, y)) return -1;
    const reach = isFine ? Math.min(this.pitchPx * 0.7, REACH_PX) : REACH_PX;
    return this.places.nearest(...this.at(x, y), reach / this.view.scale, (seat) => this.chosen.has(seat) || (this.canTake(seat) && this.isInFocus(seat)));
  }

  /** Returns all seats in a box of the canvas. */
  seatsIn([left, top, width, height]) {
    const [one, other] = [this.at(Math.min(left, left + width), Math.min(top, top + height)), this.at(Math.max(left, left + width), Math.max(top, top + height))];
    const { x, y } = this.places;
    const isIn = (seat) => x[seat] >= one[0] && x[seat] <= other[0] && y[seat] >= one[1] && y[seat] <= other[1];
    return [...this.places.within({ left: one[0], top: one[1], right: other[0], bottom: other[1] })].filter(isIn);
  }

  /** Zooms in on a point: to the nearest section if that is a step or its seats can then be chosen, else to the nearest seats. */
  approach(x, y, isFine = false) {
    const seat = this.places.nearest(...this.#under(x, y), Infinity, () => true);
    if (seat < 0) return;
    const section = this.places.sectionOf(seat);
    if (this.hasSectionStep) return section === this.section ? this.showSeats([seat]) : this.showSection(section);
    const next = this.#showing(section.box);
    const isEnough = next.scale * this.places.pitch >= (isFine ? ROWS_PX : CHOOSE_PX) && next.scale > this.view.scale * 1.3;
    if (isEnough) this.#fly(next);
    else this.showSeats([seat]);
  }

  /** Returns the standing area under a point of the canvas, or -1. */
  areaAt(x, y) {
    const at = this.at(x, y);
    return this.places.areas.findIndex(([, , , x, y, width, height]) => at[0] >= x && at[0] <= x + width && at[1] >= y && at[1] <= y + height);
  }

  /** Redraws a seat whose state has changed. */
  changed(seat) {
    if (this.picture) this.#drawInPicture(seat);
    this.draw();
  }

  draw() {
    if (this.due || !this.size) return;
    this.due = requestAnimationFrame(() => this.#paint());
  }

  #paint() {
    cancelAnimationFrame(this.due);
    this.due = 0;
    const { context } = this;
    const { ratio } = this.size;
    const shapes = this.#drawHall();
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    const isClose = this.pitchPx >= ROWS_PX;
    const hasRows = isClose || (!this.resting && this.pitchPx >= RESTING_ROWS_PX);
    const claim = room();
    if (shapes) labelShapes(this, context, shapes);
    else if (hasRows) nameRows(this, context, this.#inView(), claim);
    const namesSections = !shapes && !this.resting && this.places.sections.length > 1 && (!isClose || this.isWhole || this.section);
    if (namesSections) nameSections(this, context, { mayCover: Boolean(this.section) || (!hasRows && !this.hasOverview), claim });
    if (this.#showsOverview) drawOverview(this, context, this.#corners());
    else if (this.#needsOverview) drawBearings(this, context);
    if (!this.frame) return;
    context.strokeStyle = this.colours.accent;
    context.lineWidth = 2;
    context.strokeRect(...this.frame);
  }

  /** Draws all but the labels. Returns the shapes of the sections, if it drew them. */
  #drawHall() {
    const { context } = this;
    const { width, height, ratio } = this.size;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, width, height);
    this.#inHall(context);
    this.underlay?.(context);
    this.#drawStage(context);
    this.#drawAreas(context);
    if (this.showsShapes) return this.#drawShapes(context);
    if (this.section) this.#drawEdge(context);
    if (this.resting) this.#drawSeen(context);
    else this.#drawAll(context);
    return null;
  }

  #drawEdge(context) {
    const { path } = this.outlines.find(({ section }) => section === this.section).outline;
    for (const [colour, px] of [[this.colours.edge, 3], [this.colours.paper, 0]]) {
      Object.assign(context, { fillStyle: colour, strokeStyle: colour, lineJoin: "round", lineWidth: this.places.pitch * 1.3 + px / this.view.scale });
      context.fill(path);
      context.stroke(path);
    }
  }

  #drawShapes(context) {
    this.#shapes ??= this.#ring ? this.outlines.map(({ section }) => ({ section, outline: outlineOf(this.places, section, this.#ring.toDrawn) })) : this.outlines;
    const shapes = this.#shapes.map((it) => ({ ...it, look: this.sectionLook(it.section, this.colours) }));
    context.lineJoin = "round";
    for (const { outline, look } of shapes) {
      Object.assign(context, { fillStyle: look.fill, strokeStyle: look.fill, lineWidth: this.places.pitch * 0.9 });
      context.fill(outline.path);
      context.stroke(outline.path);
    }
    this.#drawChosen(context);
    return shapes;
  }

  #inHall(context) {
    const { scale, x, y, turn } = this.view;
    const { ratio } = this.size;
    context.setTransform(ratio * scale, 0, 0, ratio * scale, ratio * x, ratio * y);
    context.rotate(turn);
  }

  /** Calls `draw`, and keeps what it draws around a position in the hall upright, however the hall is turned. */
  #upright(context, x, y, draw) {
    // The cached picture of the whole hall is never turned.
    if (this.view.turn === 0 || context !== this.context) return draw();
    context.save();
    context.translate(x, y);
    context.rotate(-this.view.turn);
    context.translate(-x, -y);
    draw();
    context.restore();
  }

  #drawAll(context) {
    const { box, pitch, count } = this.places;
    const inView = this.#inView();
    const share = ((inView.right - inView.left) * (inView.bottom - inView.top)) / ((box.right - box.left + pitch) * (box.bottom - box.top + pitch));
    if (this.section) {
      const seats = [...this.places.within(inView)];
      this.#drawSeats(context, seats.filter((seat) => !this.isInFocus(seat)), this.pitchPx, 0.16);
      this.#drawSeats(context, seats.filter(this.isInFocus), this.pitchPx);
    } else if (count * Math.min(share, 1) > DRAWN_MAX) {
      this.#drawPicture(context);
      this.#drawChosen(context);
    } else this.#drawSeats(context, this.places.within(inView), this.pitchPx);
  }

  /** Draws the cached view at its new position, over the picture of the whole hall. */
  #drawSeen(context) {
    const { ratio } = this.size;
    const then = this.seenView;
    if (then?.turn !== this.view.turn) {
      this.#drawPicture(context);
      this.#drawChosen(context);
      return;
    }
    const factor = this.view.scale / then.scale;
    const [x, y] = [this.view.x - then.x * factor, this.view.y - then.y * factor];
    const [width, height] = [this.size.width * factor, this.size.height * factor];
    // A view that was cached from far away can be coarser than the picture of the hall.
    const isSharp = !this.picture || then.scale * ratio >= this.picture.scale;
    const isAll = x <= 0 && y <= 0 && x + width >= this.size.width && y + height >= this.size.height;
    if (!isSharp || !isAll) this.#drawPicture(context);
    if (isSharp) {
      context.setTransform(ratio, 0, 0, ratio, 0, 0);
      context.clearRect(x, y, width, height);
      context.drawImage(this.seen, x, y, width, height);
      this.#inHall(context);
    }
    this.#drawChosen(context);
  }

  /** Returns the positions in the hall of the canvas's corners, in order around it. */
  #corners() {
    const { width, height } = this.size;
    return [this.at(0, 0), this.at(width, 0), this.at(width, height), this.at(0, height)];
  }

  #inView() {
    const { left, top, right, bottom } = boxAround(this.#corners());
    const { pitch } = this.places;
    return { left: left - pitch, top: top - pitch, right: right + pitch, bottom: bottom + pitch };
  }

  #drawStage(context) {
    // Among the seats, a stage can't grow to fit its name.
    if (!this.platform || (this.platform.isAmong && this.platform.width * this.view.scale < LETTER_PX * 3)) return;
    const { x, y } = this.platform;
    const size = Math.max(Math.min(this.platform.height * 0.55, this.platform.width / 6, 22 / this.view.scale), LETTER_PX / this.view.scale);
    const width = Math.max(this.platform.width, size * (this.stage.length * 0.65 + 1));
    const height = Math.max(this.platform.height, size * 1.5);
    context.fillStyle = this.colours.line;
    context.beginPath();
    context.roundRect(x - width / 2, y - height / 2, width, height, height / 4);
    context.fill();
    this.#upright(context, x, y, () => write(context, this.stage, x, y, size, this.colours.ink));
  }

  #drawAreas(context) {
    this.places.areas.forEach(([name, category, , x, y, width, height], area) => {
      const colour = this.places.categories[category]?.[1] ?? "#888888";
      context.globalAlpha = 0.22;
      context.fillStyle = colour;
      context.fillRect(x, y, width, height);
      context.globalAlpha = 1;
      context.lineWidth = 1 / this.view.scale;
      context.strokeStyle = colour;
      context.strokeRect(x, y, width, height);
      const [title, detail] = this.areaWords?.(area) ?? [name];
      const size = Math.min(height * 0.3, width / Math.max(title.length * 0.65, 4), 22 / this.view.scale);
      this.#upright(context, x + width / 2, y + height / 2, () => {
        write(context, title, x + width / 2, y + height / 2 - (detail ? size * 0.6 : 0), size, this.colours.ink);
        if (detail) write(context, detail, x + width / 2, y + height / 2 + size * 0.6, size * 0.75, this.colours.soft);
      });
    });
  }

  #drawPicture(context) {
    const { box, pitch, count } = this.places;
    if (count === 0) return;
    const [left, top] = [box.left - pitch, box.top - pitch];
    const [width, height] = [box.right - left + pitch, box.bottom - top + pitch];
    if (!this.picture) {
      const scale = Math.min(PICTURE_PX_MAX / Math.max(width, height), NEAREST_PX / pitch);
      const canvas = document.createElement("canvas");
      Object.assign(canvas, { width: Math.ceil(width * scale), height: Math.ceil(height * scale) });
      this.picture = { canvas, context: canvas.getContext("2d"), scale };
      this.picture.context.setTransform(scale, 0, 0, scale, -left * scale, -top * scale);
      this.#drawSeats(this.picture.context, this.places.rowOf.keys(), 0);
    }
    const { canvas, scale } = this.picture;
    context.drawImage(canvas, left, top, canvas.width / scale, canvas.height / scale);
  }

  #drawInPicture(seat) {
    const { x, y, pitch } = this.places;
    const half = pitch * 0.5;
    this.picture.context.clearRect(x[seat] - half, y[seat] - half, half * 2, half * 2);
    this.#drawSeats(this.picture.context, [seat], 0);
  }

  /** `pitchPx` is 0 when the picture of the whole hall is drawn, which leaves out the chosen marks. */
  #drawSeats(context, seats, pitchPx, opacity = 1) {
    const { places, chosen, colours } = this;
    const { pitch } = places;
    const radius = pitch * 0.4;
    // Seats that are only dots fill their places: smaller dots would fade.
    const isDot = pitchPx === 0 && this.picture.scale * pitch < DOT_PX;
    const looks = new Map();
    for (const seat of seats) {
      if (pitchPx > 0 && chosen.has(seat)) continue;
      const look = this.lookOf(seat);
      if (looks.has(look)) looks.get(look).push(seat);
      else looks.set(look, [seat]);
    }
    for (const [look, all] of looks) {
      const { fill, line, ink, alpha = 1, size = 1, cross = false } = this.paint(look, colours);
      context.beginPath();
      for (const seat of all) {
        const [x, y] = [places.x[seat], places.y[seat]];
        const r = (isDot ? pitch * 0.5 : radius) * size;
        if (cross) {
          context.moveTo(x - r / 2, y - r / 2);
          context.lineTo(x + r / 2, y + r / 2);
          context.moveTo(x + r / 2, y - r / 2);
          context.lineTo(x - r / 2, y + r / 2);
        } else if (isDot) context.rect(x - r, y - r, r * 2, r * 2);
        else if (places.marks[seat] & (WHEELCHAIR | COMPANION)) this.#upright(context, x, y, () => context.rect(x - r, y - r, r * 2, r * 2));
        else {
          context.moveTo(x + r, y);
          context.arc(x, y, r, 0, TURN);
        }
      }
      if (fill && !cross) {
        context.globalAlpha = alpha * opacity;
        context.fillStyle = fill;
        context.fill();
        context.globalAlpha = 1;
      }
      if (line) {
        context.strokeStyle = line;
        context.lineWidth = pitch * (isDot ? 0.25 : 0.08);
        context.stroke();
      }
      if (ink && opacity === 1 && pitchPx >= CHOOSE_PX) this.#number(context, all, ink);
    }
    if (pitchPx > 0) this.#drawChosen(context);
  }

  #number(context, seats, ink) {
    const { places } = this;
    const { pitch } = places;
    for (const seat of seats) {
      const mark = places.marks[seat];
      const text = mark & WHEELCHAIR ? "♿\ufe0e" : places.numbers[seat];
      const [x, y] = [places.x[seat], places.y[seat]];
      this.#upright(context, x, y, () => {
        write(context, text, x, y + pitch * 0.03, (pitch * 0.9) / Math.max(text.length, 2.4), ink);
        if (mark & RESTRICTED_VIEW) context.fillRect(x - pitch * 0.2, y + pitch * 0.2, pitch * 0.4, pitch * 0.06);
      });
    }
  }

  /** Draws the chosen seats so that they are visible at any zoom. */
  #drawChosen(context) {
    const { places, marked, colours } = this;
    const radius = places.pitch * 0.5;
    const least = 5.5 / this.view.scale;
    for (const seat of this.chosen) this.#drawOwn(context, seat, Math.max(radius, least));
    if (marked < 0) return;
    context.strokeStyle = colours.ink;
    context.lineWidth = places.pitch * 0.09;
    context.beginPath();
    context.arc(places.x[marked], places.y[marked], radius * 1.1, 0, TURN);
    context.stroke();
  }

  #drawOwn(context, seat, radius) {
    const position = [this.places.x[seat], this.places.y[seat]];
    const [x, y] = this.#ring && this.showsShapes ? this.#ring.toDrawn(...position) : position;
    context.fillStyle = this.colours.ink;
    context.strokeStyle = this.colours.card;
    context.lineWidth = radius * 0.2;
    context.beginPath();
    context.arc(x, y, radius, 0, TURN);
    context.fill();
    context.stroke();
    if (this.ringed.includes(seat)) {
      context.save();
      context.lineWidth = radius * 0.12;
      context.beginPath();
      context.arc(x, y, radius * 0.72, 0, TURN);
      context.stroke();
      context.restore();
    }
    if (this.isNear(false)) return this.#number(context, [seat], this.colours.card);
    this.#upright(context, x, y, () => {
      context.beginPath();
      context.moveTo(x - radius * 0.45, y + radius * 0.05);
      context.lineTo(x - radius * 0.1, y + radius * 0.4);
      context.lineTo(x + radius * 0.5, y - radius * 0.35);
      context.stroke();
    });
  }
}
