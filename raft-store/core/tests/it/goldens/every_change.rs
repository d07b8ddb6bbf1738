//! A sample of every kind of change. The node's tests include this module too, for the bytes on the wire.

use rowlock_proto::BookingState;
use rowlock_types::waiting_room::PassEnd;
use rowlock_types::{
    Change, ChangeKind, CommandCode, ConsumerChange, DoorChange, EventState, MoneyChange,
    OrganisationChange, QueueChange, SeatsReturned, TermsChange, WaitlistChange,
};

use super::samples::{
    Fill, Named, admission, booking_states, limits, named, queue_rules, refund_policies, roles,
    tenders, variants, waitlist_rules, wishes,
};

pub(crate) fn changes() -> Named<Change> {
    Fill::all(|f| {
        let change = |kind| Change {
            revision: f.at(58),
            index: f.at(59),
            time_ms: f.at(60),
            principal: f.at(61),
            // A code that exists, because the wire has its name, and that needs more than one byte.
            command: CommandCode(if f == Fill::Distinct { 260 } else { 0 }),
            key: f.at(62),
            kind,
        };
        kinds(f).into_iter().map(|(name, kind)| (name, change(kind))).collect()
    })
}

fn kinds(f: Fill) -> Named<ChangeKind> {
    let returned = |first, state| SeatsReturned {
        event: f.at(first),
        booking: f.at(first + 1),
        seats: f.at(first + 2),
        state,
    };
    variants! { ChangeKind:
        "event-changed" => EventChanged { event: f.at(1), state } for state in event_states(),
        "seats-held" => SeatsHeld {
            event: f.at(1), booking: f.at(2), user: f.at(3), seats: f.at(4), expires_ms: f.at(5)
        },
        "seats-returned" => SeatsReturned(returned(1, state)) for state in booking_states(),
        "holds-expired" => HoldsExpired {
            holds: f.list([returned(1, BookingState::Expired), returned(4, BookingState::Released)])
        },
        "payment-started" => PaymentStarted { booking: f.at(1), attempt: f.at(2), amount: f.at(3) },
        "intent-attached" => IntentAttached { booking: f.at(1), attempt: f.at(2), intent: f.at(3) },
        "payment-failed" => PaymentFailed { booking: f.at(1), attempt: f.at(2), reason: f.at(3) },
        "seats-sold" => SeatsSold {
            event: f.at(1), booking: f.at(2), user: f.at(3), seats: f.at(4), amount: f.at(5),
            intent: f.at(6)
        },
        "refund-owed" => RefundOwed { booking: f.at(1), intent: f.at(2), amount: f.at(3) },
        "venue-put" => VenuePut { venue: f.at(1) },
        "user-changed" => UserChanged { user: f.at(1) },
        "seat-map-sealed" => SeatMapSealed { map: f.at(1), seats: f.at(2) },
        "places-changed" => PlacesChanged {
            event: f.at(1), booking: f.at(2), areas: f.at(3), state
        } for state in booking_states(),
        "hold-extended" => HoldExtended { booking: f.at(1), expires_ms: f.at(2) },
        "seats-blocked" => SeatsBlocked { event: f.at(1), seats: f.at(2), reason: f.at(3) },
        "seats-unblocked" => SeatsUnblocked { event: f.at(1), seats: f.at(2) },
        "places-blocked" => PlacesBlocked {
            event: f.at(1), area: f.at(2), count: f.at(3), reason: f.at(4)
        },
        "places-refunded" => PlacesRefunded {
            booking: f.at(1), refund: f.at(2), places: f.at(3), amount: f.at(4)
        },
        "refund-settled" => RefundSettled { booking: f.at(1), refund: f.at(2), reference: f.at(3) },
        "ticket-transferred" => TicketTransferred {
            booking: f.at(1), place: f.at(2), to: f.at(3), version: f.at(4)
        },
        "ticket-redeemed" => TicketRedeemed { booking: f.at(1), place: f.at(2), door: f.at(3) },
        "ticket-unredeemed" => TicketUnredeemed { booking: f.at(1), place: f.at(2) },
        "queue" => Queue { event: f.at(9), change } for change in waiting_room(f),
        "door" => Door(change) for change in door(f),
        "money" => Money(change) for change in money(f),
        "consumer" => Consumer(change) for change in consumer(f),
        "waitlist" => Waitlist(change) for change in waitlist(f),
        "terms" => Terms { event: f.at(9), change } for change in terms(f),
        "organisation" => Organisation(change) for change in organisation(f),
    }
}

fn event_states() -> Named<EventState> {
    variants! { EventState:
        "draft" => Draft, "published" => Published, "cancelled" => Cancelled, "paused" => Paused,
        "ended" => Ended,
    }
}

fn waiting_room(f: Fill) -> Named<QueueChange> {
    let ends = variants! { PassEnd: "over" => Over, "left" => Left, "bought" => Bought, };
    let secrets = named([("revealed", f.at(1)), ("not-revealed", None)]);
    variants! { QueueChange:
        "opened" => Opened { rules: queue_rules(f) },
        "admission-set" => AdmissionSet { admission: admission(f) },
        "joined" => Joined { user: f.at(1), entry: f.at(2) },
        "left" => Left { user: f.at(1), entry: f.at(2) },
        "entries-closed" => EntriesClosed { entries: f.at(1) },
        "public-value-fixed" => PublicValueFixed { value: f.at(1) },
        "drawn" => Drawn { secret, public_value: f.at(2), seed: f.at(3) } for secret in secrets,
        "admitted" => Admitted { users: f.at(1), until_ms: f.at(2) },
        "passes-ended" => PassesEnded { users: f.at(1), why } for why in ends,
        "closed" => Closed,
    }
}

fn door(f: Fill) -> Named<DoorChange> {
    variants! { DoorChange:
        "ticket-voided" => TicketVoided { booking: f.at(1), place: f.at(2), reason: f.at(3) },
        "scan-conflict" => ScanConflict {
            booking: f.at(1), place: f.at(2), door: f.at(3), seen_ms: f.at(4), first_door: f.at(5),
            first_ms: f.at(6)
        },
    }
}

fn money(f: Fill) -> Named<MoneyChange> {
    variants! { MoneyChange:
        "sold-direct" => SoldDirect {
            booking: f.at(1), tender, amount: f.at(2), reference: f.at(3), reason: f.at(4)
        } for tender in tenders(),
        "desk-refund-owed" => DeskRefundOwed { booking: f.at(1), refund: f.at(2), amount: f.at(3) },
        "payment-committed" => PaymentCommitted {
            booking: f.at(1), attempt: f.at(2), intent: f.at(3)
        },
        "charged-back" => ChargedBack {
            booking: f.at(1), reference: f.at(2), amount: f.at(3), reason: f.at(4), void: f.at(5)
        },
        "chargeback-reversed" => ChargebackReversed { booking: f.at(1), reference: f.at(2) },
        "places-exchanged" => PlacesExchanged {
            booking: f.at(1), gone: f.at(2), came: f.at(3), amount: f.at(4)
        },
        "refund-cut" => RefundCut { booking: f.at(1), refund: f.at(2), amount: f.at(3) },
    }
}

fn consumer(f: Fill) -> Named<ConsumerChange> {
    variants! { ConsumerChange:
        "registered" => Registered { name: f.at(1), position: f.at(2) },
        "unregistered" => Unregistered { name: f.at(1) },
    }
}

fn waitlist(f: Fill) -> Named<WaitlistChange> {
    variants! { WaitlistChange:
        "rules-set" => RulesSet { event: f.at(1), rules: waitlist_rules(f) },
        "joined" => Joined {
            event: f.at(1), user: f.at(2), entry: f.at(3), wish
        } for wish in wishes(f),
        "left" => Left { event: f.at(1), user: f.at(2), entry: f.at(3) },
        "offered" => Offered {
            event: f.at(1), user: f.at(2), entry: f.at(3), booking: f.at(4), until_ms: f.at(5)
        },
        "passed-over" => PassedOver { event: f.at(1), user: f.at(2), entry: f.at(3) },
    }
}

fn terms(f: Fill) -> Named<TermsChange> {
    variants! { TermsChange:
        "limits-set" => LimitsSet { limits: limits(f) },
        "fees-set" => FeesSet { version: f.at(1) },
        "date-moved" => DateMoved { from_ms: f.at(1), to_ms: f.at(2) },
        "refund-policy-set" => RefundPolicySet { policy } for policy in refund_policies(f),
        "channel-put" => ChannelPut { channel: f.at(1) },
        "seats-kept" => SeatsKept { channel: f.at(1), seats: f.at(2) },
        "seats-freed" => SeatsFreed { seats: f.at(1) },
        "channel-released" => ChannelReleased { channel: f.at(1) },
        "codes-added" => CodesAdded { channel: f.at(1), count: f.at(2) },
        "codes-revoked" => CodesRevoked { count: f.at(1) },
        "promotion-added" => PromotionAdded { code: f.at(1) },
        "promotion-closed" => PromotionClosed { code: f.at(1) },
        "promotion-applied" => PromotionApplied { booking: f.at(1), code: f.at(2) },
    }
}

fn organisation(f: Fill) -> Named<OrganisationChange> {
    let roles = roles().into_iter().map(|(name, role)| (name, Some(role)));
    variants! { OrganisationChange:
        "changed" => Changed { organisation: f.at(1) },
        "member-set" => MemberSet {
            organisation: f.at(1), user: f.at(2), role
        } for role in roles.chain(named([("none", None)])),
    }
}
