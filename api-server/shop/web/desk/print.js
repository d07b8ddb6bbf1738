// Tickets and receipts on paper: the server's own PDF, opened to be printed.

import * as api from "../shared/api.js";

export const printTickets = ({ bookingId }) => openPdf(`/bookings/${bookingId}/download`, { format: "pdf", atDesk: true });

/** Opens a PDF of the API; `path` is its path there. */
export async function openPdf(path, query) {
  // Opened at once: browsers allow it only as the answer to a click.
  const page = open("", "_blank");
  try {
    const url = URL.createObjectURL(await api.file(path, query));
    if (page) page.location = url;
    else location.assign(url);
    setTimeout(() => URL.revokeObjectURL(url), 60_000);
  } catch (problem) {
    page?.close();
    throw problem;
  }
}
