// The map on which staff choose the places of a season ticket.

import * as api from "../shared/api.js";
import { hall as readHall } from "../shared/hall.js";

/**
 * Returns the next date's hall, in which a seat is available only if it is so on all dates, and the ticket types.
 * @param {string} seasonId
 * @param {{ atDesk?: boolean }} [query]
 * @returns {Promise<{ free: any, hall: ReturnType<typeof readHall>, types: any }>}
 */
export async function seasonHall(seasonId, query) {
  const free = await api.get(`/seasons/${seasonId}/seats`, query);
  const seats = await api.get(`/events/${free.eventId}/seats`);
  const map = await api.get(`/events/${free.eventId}/seat-map`, { map: seats.seatMapHash });
  const hall = readHall(map, { ...seats, areas: free.areas });

  const available = new Set(free.availableSeatIds);
  for (const seat of hall.seats) {
    seat.price = free.prices[seat.category];
    seat.state = available.has(seat.id) ? "A" : seat.state.replace("A", "S");
  }

  // The dates' first ticket type has the full price.
  const [full] =
    free.concessions.length > 0 ? ((await api.get(`/events/${free.eventId}/prices`)).ticketTypes ?? []) : [];
  const types = full ? [{ name: full.name, prices: free.prices }, ...free.concessions] : [];
  return { free, hall, types };
}
