//! Changes of whole purchases, and season cards. These types may gain fields and variants.

use rowlock_client::buyers::Order;
use rowlock_client::purchases::{
    self, Card, ChangeAction, ChangePart, ChangeTarget, Departure, NewCard, PendingChange,
    PurchaseRecord,
};

use super::*;

implements! {
    Card: [Data, Copy];
    ChangeAction: [Data, Copy];
    ChangePart: [Data];
    ChangeTarget: [Data];
    Departure: [Data];
    NewCard: [Data, Copy];
    PendingChange: [Data];
    PurchaseRecord: [Data, Default];
}

open_enum! { ChangeAction:
    Skip, NewCodes, SetBuyer, SetBuyerKeepingCodes, SetBuyerAndRecall, Erase, SetBuyerAndRenew, Unspecified,
}

constants! {
    purchases::BEGIN_COMMAND: &str;
    purchases::FOLLOW_COMMAND: &str;
}

public_fields! {
    Order { purchase: Box<PurchaseRecord>, pending_change: Option<Box<PendingChange>> }
    Card { number: u32, version: u32, hash: [u8; 16], place: u32, ended: bool }
    ChangePart { epoch: u32, action: ChangeAction, buyer: Option<Buyer>, cards: Vec<NewCard> }
    ChangeTarget { booking: BookingId, action: ChangeAction, recalled: Vec<UserId> }
    Departure { booking: BookingId, epoch: u32, cards: Vec<u32> }
    NewCard { number: u32, version: u32, hash: [u8; 16] }
    PendingChange {
        root: BookingId, epoch: u32, key: RequestKey, named: BookingId, by: UserId, by_link: bool,
        old_buyer: Option<Buyer>, new_buyer: Option<Buyer>, targets: Vec<ChangeTarget>,
    }
    PurchaseRecord { epoch: u32, change_keys: Vec<RequestKey>, cards: Vec<Card>, departures: Vec<Departure>, erased_in: u32 }
}

functions! { ChangeAction:
    const sets_buyer(it: ChangeAction) -> bool;
}

functions! { ChangePart:
    const new(epoch: u32, action: ChangeAction) -> ChangePart;
}

functions! { ChangeTarget:
    const new(booking: BookingId, action: ChangeAction) -> ChangeTarget;
}

functions! { NewCard:
    const new(number: u32, version: u32, hash: [u8; 16]) -> NewCard;
}

functions! { PendingChange:
    const new(root: BookingId, epoch: u32, key: RequestKey, named: BookingId, by: UserId) -> PendingChange;
    fn action_for(it: &PendingChange, booking: BookingId) -> Option<ChangeAction>;
}

functions! { PurchaseRecord:
    fn departure_of(it: &PurchaseRecord, booking: BookingId) -> Option<&Departure>;
}

functions! { Client:
    async begin_change(
        it: &Client, root: BookingId, seen: u32, change: PendingChange, by: Principal, key: RequestKey,
    ) -> Answer<Order>;
    async follow_change(it: &Client, id: BookingId, part: ChangePart, by: Principal, key: RequestKey) -> Answer<Order>;
    async finish_change(it: &Client, root: BookingId, epoch: u32, by: Principal, key: RequestKey) -> Answer<Order>;
    async carry_cards(it: &Client, hold: BookingId, cards: Vec<NewCard>, by: Principal, key: RequestKey) -> Answer<Order>;
    async pending_changes(it: &Client, shard: ShardId) -> Answer<Vec<BookingId>>;
    async orders_with_cards(it: &Client, event: EventId, cards: Vec<[u8; 16]>) -> Answer<Vec<Order>>;
}
