// Reads a table that a spreadsheet has saved. Its encoding is never guessed: wrong names would be printed on tickets.

import { Problem } from "../shared/api.js";
import { t } from "../shared/texts.js";
import { field, select } from "../shared/ui.js";

export const encodingField = () =>
  field(t("Encoding"), {
    as: select({ name: "encoding" }, [
      ["", "Unicode (UTF-8, UTF-16)"],
      ["windows-1252", t("Western Europe (Windows)")],
      ["windows-1250", t("Central Europe (Windows)")],
      ["windows-1251", t("Cyrillic (Windows)")],
    ]),
  });

/** Returns a file's text. A byte order mark takes precedence over `encoding`. */
export async function textOf(file, encoding) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const begins = (...mark) => mark.every((byte, at) => bytes[at] === byte);
  if (begins(0x50, 0x4b, 3, 4)) throw new Problem(0, { detail: t("This is a workbook. Save its sheet as “CSV UTF-8”.") });
  const marked = (begins(0xff, 0xfe) && "utf-16le") || (begins(0xfe, 0xff) && "utf-16be") || (begins(0xef, 0xbb, 0xbf) && "utf-8");
  try {
    return new TextDecoder(marked || encoding || "utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new Problem(0, { detail: t("This file is not in Unicode. Choose its encoding, or save it as “CSV UTF-8”.") });
  }
}
