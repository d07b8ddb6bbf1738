"""The story: a scripted use of the product that leaves state of every kind for a record.

It runs only when a release is recorded, so a new chapter changes no existing record. A chapter builds on those before
it. The names in `Story.known` are stored in records and read by the checks: add names, and never rename them.
"""

from compat.story import accounts, desk, doors, events, organisations, queues, sales, terms, venues

CHAPTERS = [
    accounts.accounts,
    organisations.organisations,
    organisations.webhooks,
    venues.venues,
    venues.imported_by_rowctl,
    venues.imported_over_http,
    terms.gala_rules,
    terms.fees_and_taxes,
    terms.ticket_types,
    terms.promotions,
    terms.channels,
    terms.blocks,
    sales.purchases,
    sales.guests,
    desk.closed_shift,
    desk.open_shift,
    sales.refunds_and_chargebacks,
    doors.doors,
    events.event_states,
    events.festival,
    sales.fraud,
    queues.waitlists,
    queues.waiting_rooms,
    queues.things_that_lapse,
    events.events_for_last_writes,
]
