// Choosing a picture, and the field for an event's poster.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { complain, field } from "../shared/ui.js";

export const PICTURE_TYPES = "image/jpeg,image/png,image/webp";

/** Returns the address under which this page may show a picture: uploads come from its own origin. */
export const shownAs = (url) => url.replace(/^https?:\/\/[^/]+(?=\/pictures\/[0-9a-f]{32}-)/, "");

/** Sends a picture. A refusal gets a message that says what to do. */
export async function sendPicture(method, path, query, file) {
  try {
    return await api.upload(method, path, query, file);
  } catch (problem) {
    const messages = {
      413: t("This picture is too large. Save it with at most 40 megapixels and 16 MB."),
      415: t("This isn't a JPEG, PNG or WebP picture. Export it as one of these."),
      422: t("This picture is damaged. Save it again."),
      429: t("Too many pictures were uploaded. Try again in ten minutes."),
    };
    problem.message = messages[problem.status] ?? problem.message;
    throw problem;
  }
}

/**
 * A field that uploads a poster as soon as it is chosen, and has its address in the hidden input `imageUrl`. A form that
 * may be sent during the upload takes the address from `await it.url()`.
 */
export function posterField(url, organisation) {
  const kept = el("input", { type: "hidden", name: "imageUrl", value: url ?? "" });
  const file = el("input", { type: "file", accept: PICTURE_TYPES });
  const image = el("img", { alt: t("The poster") });
  const remove = el("button", { type: "button", onclick: () => (set(""), file.focus()) }, t("Remove poster"));
  const chosen = el("div.line.poster-chosen", image, remove);
  const waits = el("p.waits", { role: "status", hidden: true }, t("Uploading"));
  const show = () => {
    chosen.hidden = !kept.value;
    if (kept.value) image.src = shownAs(kept.value);
  };
  const set = (value) => {
    kept.value = value;
    if (!value) file.value = "";
    show();
    kept.dispatchEvent(new Event("input", { bubbles: true }));
  };
  async function upload() {
    complain(file, "");
    waits.hidden = false;
    try {
      set((await sendPicture("POST", "/pictures", { organisationId: organisation() }, file.files[0])).url);
    } catch (problem) {
      file.value = "";
      complain(file, problem.message);
      return problem;
    } finally {
      waits.hidden = true;
    }
  }
  // One after the other, so that the last choice wins.
  let uploads = Promise.resolve();
  file.addEventListener("change", () => (uploads = uploads.then(() => file.files.length > 0 && upload())));
  // The form may still restore a draft.
  queueMicrotask(show);
  const it = field(t("Poster"), { as: file, optional: true, hint: t("JPEG, PNG or WebP. Lists show it in landscape, 3 by 2.") }, waits, chosen, kept);
  it.querySelector(".error").setAttribute("role", "alert");
  it.url = async () => {
    const wasUploading = !waits.hidden;
    const problem = await uploads;
    if (wasUploading && problem) throw problem;
    return kept.value;
  };
  return it;
}
