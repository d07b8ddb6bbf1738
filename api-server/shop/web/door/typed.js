// Finds a scanned code in the search field. A scanner that acts as a keyboard types into whatever the field holds, such as
// a name that was searched for, or a stray barcode.

const SIGNED = /RWL[12]\.[\w-]{60}(?:[\w-]{6})?\.[\w-]{86}/g;
/** Lengths of a signed code that was never transferred, and of one that was. */
const SIGNED_CHARS = [152, 158];
const SIGNATURE_CHARS = 86;
/** Shortest input that counts as a signed code: longer than anything that people type. */
const CODE_CHARS_MIN = 60;
/** Longest pause between two keys of a scanner. */
const PAUSE_MS = 80;
/** Fewest characters of other barcodes. A shorter end of the field counts only where a word or a number begins. */
const BARCODE_CHARS_MIN = 8;
const BARCODE_CHARS_MAX = 512;

/** Follows what is typed into `input`: `note` is told each key, and `take` returns the last ones that came without a pause, or were pasted. */
export function followKeys(input) {
  let [burst, last] = ["", -Infinity];
  input.addEventListener("paste", ({ clipboardData }) => ([burst, last] = [clipboardData.getData("text"), -Infinity]));
  return {
    note({ key, timeStamp }) {
      burst = timeStamp - last <= PAUSE_MS ? burst + key : key;
      last = timeStamp;
    },
    take() {
      const keys = burst.trim();
      [burst, last] = ["", -Infinity];
      return input.value.includes(keys) ? keys : "";
    },
  };
}

/** True if the field holds a signed code or its beginning, which is no name to search for. */
export const hasCode = (text) => text.length >= CODE_CHARS_MIN || /rwl\d/i.test(text);

/** Returns the last signed code in the field, if it is intact. */
export const intactCode = (text) => text.match(SIGNED)?.at(-1);

/** Returns a signed code whose letters a keyboard layout or caps lock has changed. The server can still read it. */
function changedCode(text, burst) {
  // Whatever the two dots have become, they are the same character.
  const ends = SIGNED_CHARS.filter((length) => text.length >= length).map((length) => text.slice(-length));
  const fitting = ends.filter((end) => end[4] === end.at(-SIGNATURE_CHARS - 1));
  const fromPrefix = /.*(rwl\d.{100,})$/i.exec(text)?.[1];
  return fitting.find((end) => /^rwl/i.test(end)) ?? fitting[0] ?? fromPrefix ?? (burst.length >= CODE_CHARS_MIN ? burst : text);
}

/**
 * Returns what the field may mean:
 * - `code`: a signed code, or `reference`: that of a booking;
 * - else `barcodes`: the texts to look up among the barcodes of another system, the likeliest first;
 * - and `unknown`: the text to ask the server about if none of those is known, unless it looks typed by hand.
 */
export function read(field, burst) {
  const text = field.trim();
  const code = intactCode(text);
  if (code) return { code };
  const reference = /bkg-[a-z\d]{12}$/i.exec(text)?.[0];
  if (reference) return { reference };
  const isStart = (at) => at === 0 || /^(\s\S|\D\d|\p{Ll}\p{Lu})/u.test(text.slice(at - 1, at + 1));
  const starts = Array.from(text, (_, at) => at).slice(-BARCODE_CHARS_MAX);
  const ends = starts.filter((at) => isStart(at) || text.length - at >= BARCODE_CHARS_MIN).map((at) => text.slice(at));
  const isScan = burst.length >= BARCODE_CHARS_MIN;
  // A part of a scan is not tried: it might be the shorter barcode of another ticket. But a scan may follow a name without a pause.
  const followsName = (end) => isStart(text.length - end.length) && /^[\p{L}\s'’,]*\p{Ll}{3}\s?$/u.test(text.slice(0, -end.length));
  const whole = ends.filter((end) => !isScan || end.length > burst.length || followsName(end));
  const barcodes = [...new Set([text, isScan && burst, ...whole])].filter(Boolean);
  if (hasCode(text)) return { barcodes, unknown: changedCode(text, burst) };
  if (isScan) return { barcodes, unknown: burst };
  return { barcodes, unknown: /^\S*\d\S*$/.test(text) ? text : null };
}
