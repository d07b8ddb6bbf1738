// Lets staff choose the seats that are kept for a season, when they reseat one of its subscribers.

import * as api from "../shared/api.js";
import { hall as readHall } from "../shared/hall.js";

/**
 * Marks the seats of a date's hall as available that an exchange can take for the season.
 *
 * @param {{ seats: { index: number, state: string }[] }} hall
 * @param {string} seasonId
 */
export async function offerKeptSeats(hall, seasonId) {
  // A season without a remaining date has no seats to offer.
  const free = await api.get(`/seasons/${seasonId}/seats`, { atDesk: true }).catch(() => undefined);
  if (!free) return;

  // The ids are those of the season's next date, and each seat has the same position on all dates.
  const seats = await api.get(`/events/${free.eventId}/seats`);
  const next = readHall(await api.get(`/events/${free.eventId}/seat-map`, { map: seats.seatMapHash }), seats);
  const available = new Set(free.availableSeatIds);
  for (const seat of hall.seats) {
    if (seat.state === "B" && available.has(next.seats[seat.index]?.id)) seat.state = "A";
  }
}
