// Compares words as people type them: without case, accents or punctuation, and in any order. Pages ask the server where
// they can. This is for an offline door, and has the rules of the server's `words.rs`.

/** Latin letters that Unicode does not split into a letter and an accent. */
const PLAIN = { ß: "ss", æ: "ae", œ: "oe", ø: "o", ł: "l", đ: "d", ð: "d", þ: "th", ħ: "h", ı: "i", ŧ: "t", ŋ: "ng" };
/** Spellings of people who lack these keys. */
const PAIRS = { ä: "ae", ö: "oe", ø: "oe", ü: "ue", å: "aa" };
/** Fewest letters of a word that is looked for in codes, unless it is the whole search. */
const CODE_LETTERS_MIN = 3;

const replace = (text, table) => text.replace(/\P{ASCII}/gu, (letter) => table[letter] ?? letter);

/** Keeps only letters and digits: "O’Brien" is "obrien". Modifier letters, such as ʼ, count as punctuation. */
const letters = (text) => replace(text.normalize("NFKD").toLowerCase(), PLAIN).replace(/[^\p{L}\p{N}]|[\u02b0-\u02ff]/gu, "");

const split = (text) => text.split(/[\s,;]+/);

/** Returns the folded words of a text, once for each way to spell it. */
function spellings(text) {
  const lower = text.normalize("NFC").toLowerCase();
  return [...new Set([lower, replace(lower, PAIRS)])].map((spelling) => split(spelling).map(letters).filter(Boolean));
}

/** True if `typed` is a part of one word, or several whole words in a row, as "delacruz" is of "de la Cruz". */
function isAmong(typed, words) {
  const isRun = (rest, at) => rest === "" || (at < words.length && rest.startsWith(words[at]) && isRun(rest.slice(words[at].length), at + 1));
  return words.some((word, at) => word.includes(typed) || isRun(typed, at));
}

/** Folds a record once, for many searches: `texts` such as names, and `codes` such as a booking's reference. */
export const record = (texts, codes = []) => ({ texts: texts.flatMap(spellings), codes: codes.map(letters) });

/** Returns the typed words, each as a list of its spellings. */
export const searchWords = (typed) => split(typed).map((word) => spellings(word).flat()).filter((word) => word.length > 0);

/** True if one word of `searchWords` is in a record. `isOnly`: the search has no other word. */
export const has = ({ texts, codes }, word, isOnly) =>
  word.some((typed) =>
    texts.some((words) => isAmong(typed, words)) || ((isOnly || typed.length >= CODE_LETTERS_MIN) && codes.some((code) => code.includes(typed))));

/** True if a word of the record's texts begins with a word of `searchWords`. */
export const begins = ({ texts }, word) => word.some((typed) => texts.some((words) => words.some((it) => it.startsWith(typed))));
