//! The table of records. A new record needs one entry here.
//!
//! ```text
//! shard    tag Name(parts of the key): residence, owner { keys, save, load }
//! events   tag Name(block, if it has several): residence { blocks, save, load, evict }
//! ```
//!
//! - A key is its tag and its parts, big-endian. In `events`, the event's `slot:u16 no:u32` follows the tag, and the
//!   event is the owner. Tags are a format, and one that is used twice does not compile.
//! - The [`Residence`](super::Residence) says when the record is read, and the [`Owner`](super::Owner) which shard gets
//!   it in a division.
//! - `keys` and `blocks` list the records that may exist, for digests.
//! - `save` returns the bytes for a flush, or `None` to delete the row. `load` puts `bytes` back.
//! - `evict` names the field that a cold event drops, and estimates its size. A field with several records is named
//!   once. Seats and bookings are evicted together, by `Event::evict`.
//!
//! Rules need the keys, and saving needs the rules' types, so the table is expanded in two layers. `record_key` takes
//! the head of each entry, and `state::stored` its braces: the names in them are resolved there.

/// Calls the macro `$expand` with the table.
macro_rules! record_table {
    ($expand:ident) => { $expand! {
        (state, event, bytes)

        shard {
            /// Clock, revision, and the event counters.
            0 Shard: Always, Owner::Shard {
                keys: [RecordKey::Shard],
                save: Some(state.shard_record().encode()),
                load: state.load_shard_record(codec::ShardRecord::decode(bytes)?),
            }
            /// A part of a seat map. In a division, a map follows its events and venues.
            1 MapPart(map: SeatMapHash, part: u32): OnDemand, Owner::Shard {
                keys: state.venues.part_keys(),
                save: state.venues.stored_part(map, part).map(|(of, data)| codec::MapPartRecord::encode(of, data)),
                load: state.venues.load_map_part((map, part), codec::MapPartRecord::decode(bytes)?.into())
                    .map_err(Error::SeatMap)?,
            }
            2 Venue(venue: VenueId): Always, Owner::Slot(venue.slot()) {
                keys: state.venues.by_id.keys().copied().map(RecordKey::Venue),
                save: state.venues.by_id.get(&venue).map(codec::VenueRecord::encode),
                load: state.venues.by_id.insert(venue, codec::VenueRecord::decode(bytes)?),
            }
            3 User(user: UserId): OnDemand, Owner::Slot(user.slot()) {
                keys: state.directory.users.all().map(|(&user, _)| RecordKey::User(user)),
                save: state.directory.users.stored(&user).map(codec::UserRecord::encode),
                load: state.directory.load_user(user, codec::UserRecord::decode(bytes)?),
            }
            /// An event without its seats and bookings. The records of `events` are loaded into it.
            4 Event(no: EventNo): Summary, Owner::Event(no) {
                keys: state.events.values().map(|it| RecordKey::Event(it.no())),
                save: state.event_at(no).map(codec::EventRecord::encode),
                load: state.load_event(no, bytes)?,
            }
            /// A user's account; absent if nothing happened in it.
            12 Account(user: UserId): OnDemand, Owner::Slot(user.slot()) {
                keys: state.directory.accounts.all().map(|(&user, _)| RecordKey::Account(user)),
                save: unless_default(state.directory.accounts.stored(&user)?).map(codec::AccountRecord::encode),
                load: state.directory.accounts.load(user, Some(codec::AccountRecord::decode(bytes)?)),
            }
            /// Named consumers of the feed.
            22 Consumers: Always, Owner::Shard {
                keys: [RecordKey::Consumers],
                save: unless_default(&state.consumers).map(codec::ConsumersRecord::encode),
                load: state.consumers = codec::ConsumersRecord::decode(bytes)?,
            }
            /// An event's audit chain. It is not part of the state: the code that stores the changes writes it.
            23 Chain(no: EventNo): Body, Owner::Event(no) {
                keys: None::<RecordKey>,
                save: None::<Captured>,
                load: {},
            }
            /// What a user's list has apart from its rows (`None`), or its row for one booking.
            24 UserList(user: UserId, row: Option<BookingId>): OnDemand, Owner::Slot(user.slot()) {
                keys: state.directory.user_list_keys(),
                save: encode_list_record(state.directory.user_lists.stored(&user)?, row),
                load: load_list_record(state.directory.user_lists.or_default(user), row, bytes)?,
            }
            26 Organisation(id: OrganisationId): Always, Owner::Slot(id.slot()) {
                keys: state.directory.organisations.keys().copied().map(RecordKey::Organisation),
                save: state.directory.organisations.get(&id).map(codec::OrganisationRecord::encode),
                load: state.directory.organisations.insert(id, codec::OrganisationRecord::decode(bytes)?),
            }
            /// Organisations that a user may be a member of.
            27 Memberships(user: UserId): OnDemand, Owner::Slot(user.slot()) {
                keys: state.directory.memberships.all().map(|(&user, _)| RecordKey::Memberships(user)),
                save: state.directory.memberships.stored(&user).map(codec::MembershipsRecord::encode),
                load: state.directory.memberships.load(user, Some(codec::MembershipsRecord::decode(bytes)?)),
            }
            /// The running number of a receipt, by its position in the booking.
            31 ReceiptNumber(seller: OrganisationId, booking: BookingId, at: u32):
                OnDemand, Owner::Slot(seller.slot())
            {
                keys: state.directory.receipt_numbers.all().flat_map(|(&(seller, booking), numbers)| {
                    numbers.iter().map(move |(&at, _)| RecordKey::ReceiptNumber(seller, booking, at))
                }),
                save: state.directory.receipt_numbers.stored(&(seller, booking))?.get(&at).copied()
                    .map(codec::ReceiptNumberRecord::encode),
                load: state.directory
                    .load_receipt_number(seller, (booking, at), codec::ReceiptNumberRecord::decode(bytes)?),
            }
            /// A clerk's till in one currency.
            32 Till(seller: OrganisationId, clerk: UserId, currency: [u8; 3]): Always, Owner::Till {
                keys: state.directory.tills.keys().map(|&(seller, clerk, it)| RecordKey::Till(seller, clerk, it)),
                save: state.directory.tills.get(&(seller, clerk, currency)).map(codec::TillRecord::encode),
                load: state.directory.tills.insert((seller, clerk, currency), codec::TillRecord::decode(bytes)?),
            }
            /// A clerk's shift, by the key of the request that opened it.
            33 Shift(seller: OrganisationId, key: RequestKey): OnDemand, Owner::Slot(seller.slot()) {
                keys: state.directory.shifts.all().flat_map(|(&seller, shifts)| {
                    shifts.keys().map(move |&key| RecordKey::Shift(seller, key))
                }),
                save: state.directory.shifts.stored(&seller)?.get(&key).map(codec::ShiftRecord::encode),
                load: state.directory.shifts.or_default(seller).insert(key, codec::ShiftRecord::decode(bytes)?),
            }
            /// The cluster's membership record. A division leaves it behind: the new cluster has nodes of its own.
            34 Cluster: Always, Owner::Shard {
                keys: [RecordKey::Cluster],
                save: (state.cluster.epoch != 0).then(|| encode_value(&state.cluster)),
                load: state.cluster = decode(bytes)?,
            }
            /// The cluster version; absent under version 1.
            35 Version: Always, Owner::Shard {
                keys: [RecordKey::Version],
                save: codec::VersionRecord::encode(state.outbox.version),
                load: state.outbox.version = codec::VersionRecord::decode(bytes)?,
            }
            /// The key of the request that made a venue or an event, or transferred a ticket.
            36 RequestKey(id: u128): OnDemand, Owner::VenueEventOrTicket(id) {
                keys: state.request_keys.all().map(|(&id, _)| RecordKey::RequestKey(id)),
                save: state.request_keys.stored(&id).copied().map(codec::RequestKeyRecord::encode),
                load: state.request_keys.load(id, Some(codec::RequestKeyRecord::decode(bytes)?)),
            }
            /// A counter of a seller's daily budgets, by the day since 1970.
            56 Budget(day: u64, seller: OrganisationId, counter: u64): Always, Owner::Slot(seller.slot()) {
                keys: state.directory.budgets.keys().map(|&(day, seller, it)| RecordKey::Budget(day, seller, it)),
                save: state.directory.budgets.get(&(day, seller, counter)).map(encode_value),
                load: state.directory.budgets.insert((day, seller, counter), decode(bytes)?),
            }
            /// An email that waits for delivery.
            85 QueuedEmail(recipient: u64, id: u64): Always, Owner::Slot(rowlock_types::email_queue::slot_of(recipient)) {
                keys: state.directory.emails.record_keys(),
                save: state.directory.emails.get((recipient, id)).map(encode_value),
                load: state.directory.emails.insert(decode(bytes)?),
            }
            /// An operation, open or finished.
            120 Operation(id: u128): Always, Owner::Slot(rowlock_proto::OperationId(id).slot()) {
                keys: state.directory.operations.record_keys(),
                save: state.directory.operations.get(rowlock_proto::OperationId(id)).map(encode_value),
                load: state.directory.operations.insert(decode(bytes)?),
            }
            /// Attributes of a venue (kind 0), an organisation (1) or a name (2).
            59 Attributes(kind: u8, id: u128): OnDemand, Owner::Slot(Slot::of(&id.to_be_bytes())) {
                keys: state.attributes.all().map(|(&(kind, id), _)| RecordKey::Attributes(kind, id)),
                save: state.attributes.stored(&(kind, id)).map(codec::AttributesRecord::encode),
                load: state.attributes.load((kind, id), Some(codec::AttributesRecord::decode(bytes)?)),
            }
            /// A season, by the ID of the holder of its attributes.
            130 Season(id: u128): OnDemand, Owner::Slot(Slot::of(&id.to_be_bytes())) {
                keys: state.seasons.all().map(|(&id, _)| RecordKey::Season(id)),
                save: state.seasons.stored(&id).map(encode_value),
                load: state.seasons.load(id, Some(decode(bytes)?)),
            }
            /// The latest restores that lost nothing.
            70 LosslessRestores: Always, Owner::Shard {
                keys: [RecordKey::LosslessRestores],
                save: unless_default(&state.outbox.lossless).copied().map(codec::LosslessRestoresRecord::encode),
                load: state.outbox.lossless = codec::LosslessRestoresRecord::decode(bytes)?,
            }
            /// The steps and the outcome of a request in one slot.
            71 Journal(id: RequestId): OnDemand, Owner::Slot(id.slot()) {
                keys: state.journal.entries.all().map(|(&id, _)| RecordKey::Journal(id)),
                save: state.journal.entries.stored(&id).map(encode_value),
                load: state.journal.entries.load(id, Some(decode(bytes)?)),
            }
            /// The time at which a request was first recorded in a slot.
            72 JournalAge(started_ms: u64, id: RequestId): Always, Owner::Slot(id.slot()) {
                keys: state.journal.by_age.iter().map(|&(started_ms, id)| RecordKey::JournalAge(started_ms, id)),
                save: state.journal.by_age.contains(&(started_ms, id)).then_some(&()).map(encode_value),
                load: decode(bytes).map(|()| state.journal.index(started_ms, id))?,
            }
            /// Hashes of the latest requests that registered or removed a consumer.
            73 ConsumerRequests: Always, Owner::Shard {
                keys: [RecordKey::ConsumerRequests],
                save: unless_default(&state.consumer_requests).map(encode_value),
                load: state.consumer_requests = decode(bytes)?,
            }
        }

        events {
            /// Owners of 512 seats; absent if all are available.
            5 Seats(block: u32): Body {
                blocks: blocks(event.seats().stored_owners().len(), SEATS_PER_BLOCK),
                save: Some(Captured::owners(event, block)),
                load: seats::load_owners(event, block, bytes)?,
            }
            /// 64 bookings.
            6 Bookings(block: u32): Body {
                blocks: seats::booking_blocks(event),
                save: Captured::bookings(event, block, Part::Bookings),
                load: seats::load_bookings(event, block, bytes)?,
            }
            /// The number of the block's first refusal, and up to 64 remembered refusals.
            7 Refusals(block: u64): Body {
                blocks: refusals::blocks(event),
                save: refusals::encode(event, block),
                load: refusals::load(event, bytes)?,
                evict: refusals, event.refusals.len() * eviction::REFUSAL_BYTES,
            }
            /// Seats and places that are blocked.
            8 Blocked: Body {
                save: unless_default(event.blocked()).map(codec::BlockedRecord::encode),
                load: event.loading.get_or_insert_default().blocked = codec::BlockedRecord::decode(bytes)?,
            }
            /// Extras of 64 bookings; absent if none has any.
            9 Extras(block: u32): Body {
                blocks: seats::booking_blocks(event),
                save: Captured::bookings(event, block, Part::Extras),
                load: for (position, extras) in codec::BlockOfExtras::decode(bytes)? {
                    seats::loaded_booking(event, block, position)?.extras = Some(Box::new(extras));
                },
            }
            10 Lifecycle: Retained {
                save: codec::LifecycleRecord::encode(&event.lifecycle),
                load: event.lifecycle = codec::LifecycleRecord::decode(bytes)?,
            }
            /// The terms of sale, if any were set.
            11 Terms: Body {
                save: event.terms.as_deref().map(codec::TermsRecord::encode),
                load: event.terms = Some(Box::new(codec::TermsRecord::decode(bytes)?)),
                evict: terms,
                    event.terms.as_ref().map_or(0, |it| it.allocated.len() + 2 * it.codes.len()) * ENTRY_BYTES,
            }
            /// Terms that some of 64 bookings are under; absent if none is.
            13 BookingTerms(block: u32): Body {
                blocks: seats::booking_blocks(event),
                save: Captured::bookings(event, block, Part::Terms),
                load: for (position, terms) in codec::BlockOfTerms::decode(bytes)? {
                    seats::loaded_booking(event, block, position.into())?.terms = terms;
                },
            }
            /// What happened to the tickets of 64 bookings at doors.
            14 Doors(block: u32): Body {
                blocks: event.doors.notes().map(|(&(seq, _), _)| DoorLog::block(seq)),
                save: unless_empty(event.doors.notes_in(block)).map(codec::BlockOfNotes::encode),
                load: event.doors.load(codec::BlockOfNotes::decode(bytes)?),
                evict: doors, event.doors.total() as usize * eviction::ADMITTED_BYTES,
            }
            /// The money of some of 64 bookings; absent if none has any.
            15 Money(block: u32): Body {
                blocks: seats::booking_blocks(event),
                save: Captured::bookings(event, block, Part::Money),
                load: for (position, money) in codec::BlockOfMoney::decode(bytes)? {
                    seats::loaded_booking(event, block, position)?.money = Some(Box::new(money));
                },
            }
            16 WaitingRoom: Retained {
                save: event.waiting_room.as_deref().map(codec::WaitingRoomRecord::encode),
                load: event.waiting_room = Some(Box::new(codec::WaitingRoomRecord::decode(bytes)?)),
            }
            /// The users of 256 entries of a waiting room.
            17 WaitingRoomEntries(block: u32): Retained {
                blocks: event.waiting_room.iter().flat_map(|room| blocks(room.entries.len(), ENTRIES_PER_BLOCK)),
                save: encode_list(block_of(&event.waiting_room.as_ref()?.entries, block, ENTRIES_PER_BLOCK)),
                load: append_block(&mut loaded(&mut event.waiting_room)?.entries, block, ENTRIES_PER_BLOCK, decode(bytes)?)?,
            }
            /// Which of 8,192 entries left; absent if none did.
            18 WaitingRoomLeft(block: u32): Retained {
                blocks: event.waiting_room.iter().flat_map(|room| blocks(room.entries.len(), LEFT_PER_BLOCK)),
                save: waiting::encode_left(event.waiting_room.as_deref()?, block),
                load: waiting::load_left(loaded(&mut event.waiting_room)?, block, bytes)?,
            }
            /// Passes of 256 positions, by position.
            19 WaitingRoomPasses(block: u32): Retained {
                blocks: event.waiting_room.iter().flat_map(|room| room.passes.keys()).map(|at| at / PASSES_PER_BLOCK),
                save: waiting::encode_passes(event.waiting_room.as_deref()?, block),
                load: loaded(&mut event.waiting_room)?.passes.extend(decode_numbered(bytes)?),
            }
            20 Waitlist: Body {
                save: event.waitlist.as_deref().map(codec::WaitlistRecord::encode),
                load: event.waitlist = Some(Box::new(codec::WaitlistRecord::decode(bytes)?)),
                evict: waitlist, event.waitlist.as_ref().map_or(0, |it| it.entries.len()) * eviction::WAITER_BYTES,
            }
            /// 128 entries of a waitlist.
            21 Waiters(block: u32): Body {
                blocks: event.waitlist.iter().flat_map(|list| blocks(list.entries.len(), WAITERS_PER_BLOCK)),
                save: encode_list(block_of(&event.waitlist.as_ref()?.entries, block, WAITERS_PER_BLOCK)),
                load: append_block(&mut loaded(&mut event.waitlist)?.entries, block, WAITERS_PER_BLOCK, decode(bytes)?)?,
            }
            /// Progress of garbage collection and archiving.
            25 Retention: Summary {
                save: codec::RetentionRecord::encode(&event.retention),
                load: event.retention = codec::RetentionRecord::decode(bytes)?,
            }
            /// The latest requests of organisers, the oldest first.
            28 Requests: Body {
                save: encode_list(&event.requests),
                load: event.requests = decode(bytes)?,
                evict: requests, event.requests.len() * eviction::REQUEST_BYTES,
            }
            /// Buyers of some of 64 bookings, by booking number.
            29 Buyers(block: u32): Body {
                blocks: event.buyers.named().map(buyers::block),
                save: encode_list(event.buyers.of_block(block)),
                load: for (seq, buyer) in decode_numbered(bytes)? {
                    event.buyers.put(seq, Some(&buyer));
                },
                evict: buyers, event.buyers.count() * eviction::BUYER_BYTES,
            }
            /// Ended links and codes of some of 64 bookings, by booking number.
            80 Access(block: u32): Body {
                blocks: event.access.keys().copied().map(buyers::block),
                save: encode_list(event.access_of_block(block)),
                load: event.access.extend(decode_numbered(bytes)?),
                evict: access, event.access.len() * 3 * ENTRY_BYTES,
            }
            /// Epochs and season cards of some of 64 bookings, by booking number.
            105 Purchases(block: u32): Body {
                blocks: event.purchases.blocks(),
                save: encode_list(event.purchases.of_block(block)),
                load: for (seq, record) in decode_numbered(bytes)? {
                    event.purchases.insert(seq, record);
                },
                evict: purchases, event.purchases.entries() * 3 * ENTRY_BYTES,
            }
            /// Unfinished changes of purchases, by the number of their root.
            106 PendingChanges: Summary {
                save: encode_list(&event.pending_changes),
                load: event.pending_changes.extend(decode_numbered(bytes)?),
            }
            /// Gaps that restores left in the numbers of bookings.
            86 Numbering: Retained {
                save: unless_default(event.numbering()).map(encode_value),
                load: event.loading.get_or_insert_default().numbering = decode(bytes)?,
            }
            /// The version to which tickets skip after a restore.
            113 VersionFloor: Retained {
                save: unless_default(&event.version_floor).map(encode_value),
                load: event.version_floor = decode(bytes)?,
            }
            /// Places that are reserved for bookings.
            123 Reservations: Body {
                save: encode_list(&event.reservations),
                load: event.reservations = decode(bytes)?,
                evict: reservations, event.reservations.len() * 3 * ENTRY_BYTES,
            }
            /// The seasons that have this date.
            131 DateSeasons: Summary {
                save: encode_list(&event.seasons),
                load: event.seasons = decode(bytes)?,
            }
            /// Subscriptions of some of 64 bookings, by booking number.
            132 Subscriptions(block: u32): Body {
                blocks: event.subscriptions.blocks(),
                save: encode_list(event.subscriptions.of_block(block)),
                load: event.subscriptions.load(decode_numbered(bytes)?),
                evict: subscriptions, event.subscriptions.bytes(),
            }
            /// The latest edits of prices and settings.
            140 SettingsHistory: Body {
                save: unless_default(&event.settings_history).map(encode_value),
                load: event.settings_history = decode(bytes)?,
                evict: settings_history, settings::history_bytes(&event.settings_history),
            }
            /// A pending cancellation.
            38 GracePeriod: Retained {
                save: event.grace_period.map(codec::GracePeriodRecord::encode),
                load: event.grace_period = Some(codec::GracePeriodRecord::decode(bytes)?),
            }
            /// Block 0: the fraud thresholds. Block n: risk notes on the nth 64 bookings, by booking number.
            40 Risk(block: u32): Body {
                blocks: event.risk.notes.keys().copied().map(risk::block).chain([risk::LIMITS_BLOCK]),
                save: match block {
                    risk::LIMITS_BLOCK => unless_default(&event.risk.limits).map(encode_value),
                    _ => encode_list(event.risk.of_block(block)),
                },
                load: match block {
                    risk::LIMITS_BLOCK => event.risk.limits = decode(bytes)?,
                    _ => event.risk.notes.extend(decode_numbered(bytes)?),
                },
                evict: risk, event.risk.notes.len() * eviction::NOTE_BYTES,
            }
            /// Block 0: the rules for buyers. Block n: address notes on the nth 64 bookings, by booking number.
            43 AddressNotes(block: u32): Body {
                blocks: event.buyers.noted().map(buyers::note_block).chain([buyers::RULES_BLOCK]),
                save: match block {
                    buyers::RULES_BLOCK => unless_default(&event.buyers.rules).map(encode_value),
                    _ => encode_list(event.buyers.notes_of_block(block)),
                },
                load: match block {
                    buyers::RULES_BLOCK => event.buyers.rules = decode(bytes)?,
                    _ => for (seq, note) in decode_numbered(bytes)? {
                        event.buyers.put_note(seq, Some(note));
                    },
                },
            }
            /// Hashes of the old barcodes of some of 64 bookings, by booking number.
            53 Imports(block: u32): Body {
                blocks: event.imports.after(0).map(|(seq, _)| Imports::block(seq)),
                save: encode_list(event.imports.of_block(block)),
                load: for (seq, barcodes) in decode_numbered(bytes)? {
                    event.imports.insert(seq, barcodes);
                },
                evict: imports, event.imports.entries() * 2 * ENTRY_BYTES,
            }
            57 EventAttributes: Summary {
                save: unless_default(&event.attributes).map(encode_value),
                load: event.attributes = decode(bytes)?,
            }
            /// Attributes of some of 64 bookings, by booking number.
            58 BookingAttributes(block: u32): Body {
                blocks: event.booking_attributes.blocks(),
                save: encode_list(event.booking_attributes.of_block(block)),
                load: event.booking_attributes.load(decode_numbered(bytes)?),
                evict: booking_attributes, event.booking_attributes.count() * 3 * ENTRY_BYTES,
            }
        }
    }};
}

pub(crate) use record_table;
