//! A sample of every command, in every form that the log has for it.

use rowlock_proto::OrganisationId;
use rowlock_types::access::{Correction, UserKind};
use rowlock_types::accounts::{ApiKey, Proof, Purpose};
use rowlock_types::attributes::{AttributePatch, Holder};
use rowlock_types::budgets::Charge;
use rowlock_types::doors::{DoorCommand, Scan};
use rowlock_types::email_queue::{EmailCommand, QueuedEmail};
use rowlock_types::lifecycle::DayMove;
use rowlock_types::money::combined::{OrderPayment, OrderShare};
use rowlock_types::money::season_records::{
    ConcessionPrice, DateSeason, OwnPrices, SeasonChannel, SeasonCommand, SeasonFacts,
    SubscribedPlaces, Subscription, Substitute,
};
use rowlock_types::money::seasons::{
    SeasonAmendment, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};
use rowlock_types::money::{
    BookingRefund, ChargebackOrder, ChargebackShift, DeskPayment, DirectSale, ExchangeOrder,
    LostRefund, Paper, RefundReport, ReturnOrder,
};
use rowlock_types::moves::{Handover, MovePlan};
use rowlock_types::operations::{Operation, OperationCommand, Standing};
use rowlock_types::organisations::{Invite, Legal, Membership};
use rowlock_types::purchases::{
    ChangeAction, ChangeTarget, NewCard, PendingChange, PurchaseCommand,
};
use rowlock_types::requests::{RequestId, StepOrigin};
use rowlock_types::reservations::{Reservation, WantedPlaces};
use rowlock_types::risk::{Reason, RiskCommand, RiskLimits};
use rowlock_types::shifts::{Opening, Till};
use rowlock_types::terms::{
    Capacity, Channel, Day, Discount, Fee, FeeKind, Promotion, Tax, TicketType, TypePrice,
};
use rowlock_types::webhooks::{Delivery, Endpoint, Progress, Report};
use rowlock_types::{
    AccountCommand, Buyer, BuyerRules, Cart, Command, CommandKind, ConsumerCommand, EventPatch,
    EventPlace, EventSpec, LifeCommand, Listing, MapChange, MoneyCommand, OrganisationCommand,
    QueueCommand, RefundOrder, Tender, TermsCommand, Together, User, UserListCommand, UserPatch,
    Venue, WaitlistCommand, Wanted,
};

use super::samples::{
    Fill, Named, admission, booking_states, fee_kinds, limits, named, queue_rules, refund_policies,
    roles, tenders, variants, waitlist_rules, wishes,
};

/// Names begin with the command's code and name. That pins both: the feed stores one, and audit chains hash the other.
pub(crate) fn commands() -> Named<Command> {
    Fill::all(|f| {
        let command = |(form, by, kind): (String, _, CommandKind)| {
            let name = format!("{} {} {form}", kind.code().0, kind.code().name());
            (name.trim().to_owned(), Command { principal: f.at(60), by, key: f.at(61), kind })
        };
        let by_user =
            ("by-user".to_owned(), f.at(62), CommandKind::ReleaseHold { booking: f.at(1) });
        let kinds = kinds(f).into_iter().map(|(form, kind)| (form, None, kind));
        kinds.chain([by_user]).map(command).collect()
    })
}

fn holders(f: Fill) -> Named<Holder> {
    variants! { Holder:
        "event" => Event(f.at(1)),
        "venue" => Venue(f.at(1)),
        "organisation" => Organisation(f.at(1)),
        "booking" => Booking(f.at(1)),
        "name" => Name(f.at(1)),
    }
}

fn attribute_patch(f: Fill) -> Box<AttributePatch> {
    let [key, value, other, expected]: [String; 4] = [f.at(2), f.at(3), f.at(4), f.at(5)];
    Box::new(AttributePatch::default().set(&key, value).only_if(&other, Some(&expected)))
}

fn kinds(f: Fill) -> Named<CommandKind> {
    let user = User {
        email: f.at(10),
        password_hash: f.at(11),
        first_name: f.at(12),
        last_name: f.at(13),
        phone: f.at(14),
        created_ms: f.at(15),
    };
    let patch = UserPatch {
        first_name: f.at(10),
        last_name: f.at(11),
        phone: f.at(12),
        password_hash: f.at(13),
    };
    let buyer = Buyer { name: f.at(10), email: f.at(11), phone: f.at(12), address: f.at(13) };
    let corrections =
        named([("keep", Correction::KeepCodes), ("recall", Correction::RecallTickets)]);
    let friend = UserKind::Friend { sender: f.at(10), address: f.at(11) };
    let user_kinds = named([("guest", UserKind::Guest), ("friend", friend)]);
    let rules = BuyerRules { accounts_only: f.at(10), verified_only: f.at(11) };
    let refund = |seats| RefundOrder { places: f.at(10), seats, reason: f.at(11), block: f.at(12) };
    variants! { CommandKind:
        PutSeatMapPart { map: f.at(1), part: f.at(2), parts: f.at(3), data: f.at(4) },
        PutVenue { venue: f.at(1), doc } for doc in venues(f),
        CreateEvent { event: f.at(1), spec } for spec in event_specs(f),
        UpdateEvent { event: f.at(1), patch } for patch in event_patches(f),
        PublishEvent { event: f.at(1) },
        CancelEvent { event: f.at(1) },
        HoldSeats { event: f.at(1), seats: f.at(2) },
        ReleaseHold { booking: f.at(1) },
        BeginPayment { booking: f.at(1), amount: f.at(2) },
        AttachIntent { booking: f.at(1), attempt: f.at(2), intent: f.at(3) },
        ConfirmPayment { booking: f.at(1), attempt: f.at(2), intent: f.at(3) },
        FailPayment { booking: f.at(1), attempt: f.at(2), reason: f.at(3) },
        RegisterUser { user: f.at(1), doc: Box::new(user) },
        UpdateUser { user: f.at(1), patch: Box::new(patch) },
        ExpireDue { max: f.at(1) },
        Checksum { nonce: f.at(1) },
        HoldCart { event: f.at(1), cart: Box::new(cart) } for cart in carts(f),
        ExtendHold { booking: f.at(1) },
        ReleasePlaces { booking: f.at(1), places: f.at(2) },
        BlockSeats { event: f.at(1), seats: f.at(2), reason: f.at(3) },
        UnblockSeats { event: f.at(1), seats: f.at(2) },
        BlockPlaces { event: f.at(1), area: f.at(2), count: f.at(3), reason: f.at(4) },
        ReplaceMap { event: f.at(1), change: Box::new(MapChange { from: f.at(2), to: f.at(3), removed: f.at(4) }) },
        HoldForSeasonWith { event: f.at(1), hold: season_hold(f), options: season_options(f) },
        SetSeasonTypes { booking: f.at(1), types: vec![TypedPrice::new(f.at(2), f.at(3))] },
        HoldForSeason { event: f.at(1), hold: season_hold(f) },
        LinkSeason { booking: f.at(1), parts: vec![f.at(2)], cards: vec![[3; 16]] },
        AmendSeasonHold { booking: f.at(1), amendment: season_amendment(f) },
        ReservePlaces {
            booking: f.at(1),
            reservation: Reservation { id: 2, begun_ms: f.at(3) },
            wanted: Box::new(WantedPlaces {
                give: f.at(4),
                seats: f.at(5),
                standing: f.at(6),
                types: vec![f.at(7)],
                shared_channels: vec![f.at(8)],
            }),
        },
        EndReservation { booking: f.at(1), reservation: Reservation { id: 2, begun_ms: f.at(3) } },
        RefundPlaces { booking: f.at(1), refund: Box::new(refund(seats)) } for seats in seats(f),
        SettleRefund { booking: f.at(1), refund: f.at(2), reference: f.at(3) },
        TransferTicket { booking: f.at(1), place: f.at(2), version: f.at(3), to: f.at(4) },
        RedeemTicket { booking: f.at(1), place: f.at(2), version: f.at(3), door: f.at(4) },
        UnredeemTicket { booking: f.at(1), place: f.at(2) },
        CorrectBuyer { booking: f.at(1), buyer: Box::new(buyer.clone()), correction } for correction in corrections,
        AddUser { user: f.at(1), name: f.at(2), kind: Box::new(kind) } for kind in user_kinds,
        SetBuyer { booking: f.at(1), buyer: f.some(Box::new(buyer.clone())) },
        SetBuyerRules { event: f.at(1), rules },
        NoteAccountAddress { booking: f.at(1), email: f.at(2) },
        ImportOrders { event: f.at(1), orders: crate::goldens::payments::imports::sample(f) },
        SetAttributes { holder, patch: attribute_patch(f) } for holder in holders(f),
        FinishRequest { request: RequestId([1; 16]), outcome: vec![2, 3] },
        "step" => RequestStep {
            origin: StepOrigin { request: RequestId([1; 16]), attempt: f.at(2), is_replay: true },
            kind: Box::new(CommandKind::ExtendHold { booking: f.at(3) }),
        },
        "if held" => IfHeld {
            contents: Some(Box::new(rowlock_types::HoldContents { gone: vec![1, 2], buyer: Some(Box::new(buyer)) })),
            kind: Box::new(CommandKind::SetBuyer { booking: f.at(3), buyer: None }),
        },
        "shared seats" => WithSharedSeats {
            channels: vec![f.at(1)],
            kind: Box::new(CommandKind::Money(MoneyCommand::Exchange { booking: f.at(3), order: Box::default() })),
        },
        CollectAccounts { users: f.list([f.at(1), f.at(2)]) },
        SetClusterRecord { epoch: f.at(1), record: f.at(2) },
        RaiseVersion { version: f.at(1) },
        Queue(command) for command in waiting_room(f),
        Life(command) for command in lifecycle(f),
        Door(command) for command in door(f),
        Money(command) for command in money(f),
        Consumer(command) for command in consumer(f),
        Email(command) for command in email_queue(f),
        Operation(command) for command in operations(f),
        Waitlist(command) for command in waitlist(f),
        Terms(command) for command in terms(f),
        UserList(command) for command in user_list(f),
        Account(command) for command in account(f),
        Organisation(command) for command in organisation(f),
        Risk(command) for command in risk(f),
        Purchase(command) for command in purchase(f),
        Season(command) for command in season(f),
    }
}

/// A venue or an event has another form in the log with an organisation, and a third one with a time zone.
fn with_owner_and_zone<T>(
    f: Fill,
    sample: impl Fn(Option<OrganisationId>, String) -> T,
) -> Named<Box<T>> {
    let sample = |organisation, time_zone| Box::new(sample(organisation, time_zone));
    named([
        ("plain", sample(None, String::new())),
        ("organisation", sample(f.at(8), String::new())),
        ("time-zone", sample(None, f.at(9))),
        ("organisation time-zone", sample(f.at(8), f.at(9))),
    ])
}

fn venues(f: Fill) -> Named<Box<Venue>> {
    with_owner_and_zone(f, |organisation, time_zone| Venue {
        name: f.at(10),
        city: f.at(11),
        country: f.at(12),
        address: f.at(13),
        position_e6: f.at(14),
        map: f.at(15),
        capacity: f.at(16),
        time_zone,
        organisation,
    })
}

fn event_specs(f: Fill) -> Named<Box<EventSpec>> {
    with_owner_and_zone(f, |organisation, time_zone| EventSpec {
        name: f.at(10),
        description: f.at(11),
        category: f.at(12),
        venue: f.at(13),
        venue_name: f.at(14),
        city: f.at(15),
        country: f.at(16),
        position_e6: f.at(17),
        time_zone,
        date_ms: f.at(18),
        sale_start_ms: f.at(19),
        currency: f.at(20),
        prices: f.at(21),
        image_url: f.at(22),
        hold_ttl_ms: f.at(23),
        max_seats_per_user: f.at(24),
        map: f.at(25),
        organisation,
    })
}

fn event_patches(f: Fill) -> Named<Box<EventPatch>> {
    let place = |time_zone| {
        Some(EventPlace {
            venue_name: f.at(20),
            city: f.at(21),
            country: f.at(22),
            position_e6: f.at(23),
            time_zone,
        })
    };
    let patch = |place| {
        Box::new(EventPatch {
            name: f.at(10),
            description: f.at(11),
            category: f.at(12),
            date_ms: f.at(13),
            sale_start_ms: f.at(14),
            prices: f.at(15),
            image_url: f.at(16),
            hold_ttl_ms: f.at(17),
            max_seats_per_user: f.at(18),
            place,
        })
    };
    named([
        ("plain", patch(None)),
        ("place", patch(place(String::new()))),
        ("place time-zone", patch(place(f.at(24)))),
    ])
}

/// A cart has another form in the log with ticket types.
fn carts(f: Fill) -> Named<Cart> {
    let cart = |together, types| {
        let best = Wanted {
            quantity: f.at(30),
            categories: f.at(31),
            sections: f.at(32),
            price_max: f.at(33),
            together,
            accessible: f.at(34),
        };
        Cart { seats: f.at(35), best: f.some(best), areas: f.at(36), types }
    };
    let togethers = variants! { Together:
        "preferred" => Preferred, "same-row" => SameRow, "adjacent" => Adjacent,
    };
    let best = Wanted { quantity: f.at(30), ..Wanted::default() };
    let mut carts = named([
        ("typed", cart(Together::SameRow, f.at(37))),
        ("any-price", Cart { best: Some(best), ..Cart::default() }),
    ]);
    carts.extend(togethers.into_iter().map(|(name, together)| (name, cart(together, Vec::new()))));
    carts
}

/// A refund or a return has another form in the log if it names seats.
fn seats(f: Fill) -> Named<Vec<u32>> {
    named([("places", Vec::new()), ("seats", f.at(9))])
}

fn waiting_room(f: Fill) -> Named<QueueCommand> {
    variants! { QueueCommand:
        Open { event: f.at(1), rules: queue_rules(f) },
        SetAdmission { event: f.at(1), admission: admission(f) },
        Join { event: f.at(1) },
        Leave { event: f.at(1) },
        FixPublicValue { event: f.at(1), value: f.at(2) },
        Reveal { event: f.at(1), secret: f.at(2) },
        Step { event: f.at(1) },
        Close { event: f.at(1) },
    }
}

fn day_moves(f: Fill) -> Vec<DayMove> {
    let day = |at: u8| Day { from_ms: f.at(at), until_ms: f.at(at + 1) };
    let moved = DayMove { before: day(4), after: day(6) };
    if f == Fill::Unset { Vec::new() } else { vec![moved] }
}

fn lifecycle(f: Fill) -> Named<LifeCommand> {
    variants! { LifeCommand:
        Pause { event: f.at(1), reason: f.at(2) },
        Resume { event: f.at(1) },
        End { event: f.at(1) },
        SetEnd { event: f.at(1), ends_ms: f.at(2) },
        SetTimes { event: f.at(1), doors_before_ms: f.at(2), lasts_ms: f.at(3) },
        Tend { max: f.at(1) },
        Collect { event: f.at(1), max: f.at(2) },
        ScheduleCancellation { event: f.at(1), grace_ms: f.at(2) },
        RevokeCancellation { event: f.at(1) },
        SetDeskEnd { event: f.at(1), ends_ms: f.at(2) },
        Reschedule { event: f.at(1), from_ms: f.at(2), to_ms: f.at(3), days: day_moves(f) },
    }
}

fn door(f: Fill) -> Named<DoorCommand> {
    let scan = |n| Scan {
        key: f.at(n),
        booking: f.at(n + 1),
        place: f.at(n + 2),
        version: f.at(n + 3),
        door: f.at(n + 4),
        seen_ms: f.at(n + 5),
    };
    variants! { DoorCommand:
        Void { booking: f.at(1), place: f.at(2), reason: f.at(3) },
        Merge { event: f.at(1), scans: f.list([scan(10), scan(20)]) },
        CheckOut { booking: f.at(1), place: f.at(2), seen_ms: f.at(3) },
        Undo { booking: f.at(1), place: f.at(2), scan: f.at(3) },
    }
}

fn season_options(f: Fill) -> Box<SeasonOptions> {
    let mut options = SeasonOptions::default();
    options.types = vec![TypedPrice::new(f.at(15), f.at(16))];
    options.shared_channels = vec![f.at(17)];
    Box::new(options)
}

fn season_amendment(f: Fill) -> Box<SeasonAmendment> {
    let mut amendment = SeasonAmendment::default();
    (amendment.seen_seats, amendment.seen_standing) = (f.at(2), f.at(3));
    (amendment.seats, amendment.standing, amendment.held_seats) = (f.at(4), f.at(5), f.at(6));
    (amendment.prices, amendment.until_ms, amendment.cards) = (f.at(7), f.at(8), vec![[9; 16]]);
    amendment.types = vec![TypedPrice::new(f.at(10), f.at(11))];
    Box::new(amendment)
}

fn season_hold(f: Fill) -> Box<SeasonHold> {
    let mut date = SeasonDate::default();
    (date.season, date.lead, date.parts, date.renewal) = (f.at(2), f.at(3), vec![f.at(4)], f.at(5));
    (date.seats, date.standing, date.cards) = (f.at(6), f.at(7), vec![[8; 16]]);
    let mut hold = SeasonHold::new(f.at(9), f.at(10), f.at(11), date);
    (hold.desk, hold.until_ms) = (f.at(12), f.at(13));
    hold.buyer = f.some(Buyer { name: f.at(14), ..Buyer::default() });
    Box::new(hold)
}

/// Its fields have the 14 numbers from `n` on.
pub(super) fn season_facts(f: Fill, n: u8) -> Box<SeasonFacts> {
    Box::new(SeasonFacts {
        name: f.at(n),
        dates: f.at(n + 1),
        prices: f.at(n + 2),
        concessions: f.list([ConcessionPrice { name: f.at(n + 3), prices: f.at(n + 4) }]),
        common_seats: f.at(n + 5),
        common_areas: f.at(n + 6),
        opens_ms: f.at(n + 7),
        kept_until_ms: f.at(n + 8),
        is_paused: f.at(n + 9),
        is_being_deleted: false,
        renewal_date: f.at(n + 11),
        renew_until_ms: f.at(n + 12),
        request: f.at(n + 13),
    })
}

/// Its fields have the 13 numbers from `n` on.
pub(super) fn subscription(f: Fill, n: u8) -> Box<Subscription> {
    let concession = ConcessionPrice { name: f.at(n + 2), prices: f.at(n + 3) };
    let substitute = Substitute { date: f.at(n + 4), own_seat: f.at(n + 5), seat: f.at(n + 6) };
    let places = SubscribedPlaces {
        date: f.at(n + 9),
        seats: f.at(n + 10),
        areas: f.at(n + 11),
        types: f.at(n + 12),
    };
    Box::new(Subscription {
        reference: f.at(n),
        own_prices: f.some(OwnPrices { full: f.at(n + 1), concessions: f.list([concession]) }),
        substitutes: f.list([substitute]),
        is_declined: f.at(n + 7),
        is_withdrawn: false,
        next_date: f.at(n + 8),
        places: f.some(places),
    })
}

fn season(f: Fill) -> Named<SeasonCommand> {
    let of_date =
        DateSeason { season: f.at(2), channel: f.at(3), concessions: f.at(4), is_closed: f.at(5) };
    let channels = variants! { SeasonChannel:
        "unchanged" => Unchanged, "keep" => KeepUntil { closes_ms: f.at(6) }, "release" => Release,
    };
    variants! { SeasonCommand:
        Put { season: f.at(1), seen: f.some(season_facts(f, 10)), new: f.some(season_facts(f, 30)) },
        PutDate { event: f.at(1), season: Box::new(of_date.clone()), channel } for channel in channels,
        RemoveDate { event: f.at(1), season: f.at(2) },
        Hold { event: f.at(1), hold: season_hold(f), options: season_options(f), subscription: subscription(f, 30) },
        PutSubscription { booking: f.at(1), seen: f.some(subscription(f, 10)), new: subscription(f, 30) },
    }
}

fn money(f: Fill) -> Named<MoneyCommand> {
    let sale = |tender| {
        Box::new(DirectSale { tender, amount: f.at(10), reference: f.at(11), reason: f.at(12) })
    };
    let exchange = |take| ExchangeOrder {
        give: f.at(2),
        give_seats: f.at(3),
        take,
        paid: f.some(sale(Tender::Card)),
    };
    let back = |seats| ReturnOrder { places: f.at(10), seats, reason: f.at(11) };
    let chargeback =
        ChargebackOrder { reference: f.at(10), amount: f.at(11), reason: f.at(12), void: f.at(13) };
    let lost = LostRefund { places: f.at(2), amount: f.at(3), reason: f.at(4) };
    let paid = || DeskPayment { tender: Tender::Cash, reference: f.at(10) };
    let refund = BookingRefund {
        places: f.at(2),
        seats: f.at(3),
        reason: f.at(4),
        block: f.at(5),
        include_used: f.at(6),
        amount: f.at(7),
        paid: f.some(paid()),
    };
    let mut plan = Box::new(MovePlan::new(f.at(2), f.at(3), f.at(4), f.at(5)));
    (plan.places, plan.value, plan.carried, plan.reason) = (f.at(6), f.at(7), f.at(8), f.at(9));
    (plan.sale, plan.payout) = (f.some(*sale(Tender::Card)), f.some(paid()));
    let mut handover = Box::<Handover>::default();
    let funds = &mut handover.funds;
    (funds.provider, funds.cash, funds.card) = (f.at(3), f.at(4), f.at(5));
    (funds.invoice, funds.imported) = (f.at(6), f.at(7));
    (handover.intent, handover.charged_for, handover.owner) = (f.at(8), f.at(9), f.at(10));
    handover.buyer = f.some(Buyer { name: f.at(11), ..Buyer::default() });
    let mut payment = Box::<OrderPayment>::default();
    (payment.intent, payment.sale, payment.clerk) = (f.at(4), f.some(*sale(Tender::Card)), f.at(5));
    let mut shift = Box::new(ChargebackShift::new("", f.at(2), f.at(3), f.at(4)));
    (shift.reference, shift.is_reversed) = (f.at(1), f.at(5));
    let mut report = Box::new(RefundReport::new(f.at(2), "", f.at(4)));
    report.reference = f.at(3);
    variants! { MoneyCommand:
        ConfirmDirect { booking: f.at(1), sale: sale(tender) } for tender in tenders(),
        CommitAuthorized { booking: f.at(1), attempt: f.at(2), intent: f.at(3) },
        Exchange { booking: f.at(1), order: Box::new(exchange(cart)) } for cart in carts(f),
        ReturnPlaces { booking: f.at(1), order: Box::new(back(seats)) } for seats in seats(f),
        MarkChargeback { booking: f.at(1), order: Box::new(chargeback) },
        ReverseChargeback { booking: f.at(1), reference: f.at(2) },
        RecordRefund { booking: f.at(1), refund: Box::new(lost) },
        RefundBooking { booking: f.at(1), order: Box::new(refund) },
        SettleAtDesk { booking: f.at(1), refund: f.at(2), paid: Box::new(paid()) },
        KeepPaper { booking: f.at(1), paper: Box::new(Paper { place: f.at(2), content: f.at(3) }) },
        BeginMove { booking: plan.new, plan: plan.clone() },
        SettleMove { booking: f.at(1), attempt: f.at(2), handover: f.some(handover) },
        MoveOut { booking: plan.old, plan: plan.clone() },
        AbandonMove { booking: plan.old, plan: plan.clone() },
        RefundMove { booking: plan.old, plan: plan.clone() },
        SetOwner { booking: f.at(1), owner: f.at(2) },
        ReportUnresolved { booking: f.at(1), attempt: f.at(2) },
        BeginOrder { booking: f.at(1), shares: vec![OrderShare::new(f.at(1), f.at(2))] },
        JoinOrder { booking: f.at(1), lead: f.at(2), attempt: f.at(3), amount: f.at(4) },
        PrepareOrder { booking: f.at(1), attempt: f.at(2) },
        SellOrder { booking: f.at(1), attempt: f.at(2), sale: sale(Tender::Cash) },
        SettlePart { booking: f.at(1), lead: f.at(2), attempt: f.at(3), payment: f.some(payment) },
        RefundPart { booking: f.at(1), part: f.at(2) },
        ShiftChargeback { booking: shift.from, shift },
        BeginReducedMove { booking: plan.new, plan, reduction: f.at(10) },
        ReportRefund { booking: f.at(1), report },
    }
}

fn email_queue(f: Fill) -> Named<EmailCommand> {
    let mut email = Box::<QueuedEmail>::default();
    (email.recipient, email.id, email.priority, email.token) = (f.at(1), f.at(2), f.at(3), f.at(4));
    (email.queued_ms, email.due_ms, email.content) = (f.at(5), f.at(6), f.at(7));
    variants! { EmailCommand:
        Queue { email, bytes_max: f.at(8) },
        Postpone {
            recipient: f.at(1), id: f.at(2), expected: f.at(3), token: f.at(4), due_ms: f.at(5), content: f.at(6),
        },
        Remove { recipient: f.at(1), id: f.at(2), expected: f.at(3) },
        Erase { recipient: f.at(1) },
    }
}

fn operations(f: Fill) -> Named<OperationCommand> {
    let standing = Standing {
        token: f.at(1),
        holder: f.at(2),
        due_ms: f.at(3),
        progressed_ms: f.at(4),
        done: f.at(5),
        total: f.at(6),
        failure: f.at(7),
        is_finished: f.at(8),
        is_refused: false,
        state: f.at(9),
        frees_subject: f.at(21),
    };
    let id = rowlock_proto::OperationId::from_bytes(f.at(10));
    let operation = Operation {
        id,
        subject: u128::from_be_bytes(f.at(11)),
        key: f.at(12),
        nonce: u128::from_be_bytes(f.at(13)),
        kind: f.at(14),
        is_exclusive: f.at(15),
        by: f.at(16),
        organisation: f.some(f.at(17)),
        language: f.at(18),
        fingerprint: f.at(19),
        begun_ms: f.at(20),
        finished_ms: f.at(21),
        goal: f.at(22),
        standing: standing.clone(),
    };
    variants! { OperationCommand:
        Begin { operation: Box::new(operation) },
        Save { id, expected: f.at(11), standing: Box::new(standing) },
    }
}

fn consumer(f: Fill) -> Named<ConsumerCommand> {
    variants! { ConsumerCommand:
        Register { name: f.at(1), after: f.at(2) },
        Lease { name: f.at(1), holder: f.at(2), ttl_ms: f.at(3) },
        Acknowledge { name: f.at(1), holder: f.at(2), lease: f.at(3), revision: f.at(4) },
        Yield { name: f.at(1), holder: f.at(2), lease: f.at(3) },
        Unregister { name: f.at(1) },
    }
}

fn waitlist(f: Fill) -> Named<WaitlistCommand> {
    variants! { WaitlistCommand:
        Set { event: f.at(1), rules: waitlist_rules(f) },
        Join { event: f.at(1), wish } for wish in wishes(f),
        Leave { event: f.at(1), entry: f.at(2) },
        Accept { event: f.at(1), entry: f.at(2) },
    }
}

fn terms(f: Fill) -> Named<TermsCommand> {
    let fee = |kind| Fee { name: f.at(10), kind, categories: f.at(11) };
    let tax = Tax {
        name: f.at::<String>(10).into(),
        rate: f.at(11),
        included: f.at(12),
        categories: f.at(13),
        fees: f.at(14),
    };
    let prices = variants! { TypePrice: "fixed" => Fixed(f.at(20)), "share" => Share(f.at(21)), };
    let ticket_type = |price| TicketType {
        name: f.at(10),
        condition: f.at(11),
        price,
        per_booking_max: f.at(12),
        companion: f.at(13),
    };
    let capacity =
        |n, day| Capacity { name: f.at(n), places: f.at(n + 1), types: f.at(n + 2), day };
    let day = Day { from_ms: f.at(30), until_ms: f.at(31) };
    let capacities = f.list([capacity(10, Some(day)), capacity(20, None)]);
    let channel = Channel {
        name: f.at(10),
        opens_ms: f.at(11),
        closes_ms: f.at(12),
        places_max: f.at(13),
        quotas: f.at(14),
        released: f.at(15),
    };
    variants! { TermsCommand:
        SetLimits { event: f.at(1), limits: limits(f) },
        SetFees { event: f.at(1), fees: f.list([fee(kind)]) } for kind in fee_kinds(f),
        SetTaxes { event: f.at(1), taxes: f.list([tax.clone()]) },
        SetAdditionalTaxes { event: f.at(1), taxes: f.list([tax]), additional: f.at(2) },
        SetWaivableFees { event: f.at(1), fees: f.list([fee(FeeKind::PerPlace(f.at(20)))]), waived: f.at(2) },
        SetTicketTypes { event: f.at(1), types: f.list([ticket_type(price)]) } for price in prices,
        SetCapacities { event: f.at(1), capacities },
        SetRefundPolicy { event: f.at(1), policy } for policy in refund_policies(f),
        Reprice { event: f.at(1), prices: f.at(2) },
        PutChannel { event: f.at(1), channel: Box::new(channel) },
        KeepSeats { event: f.at(1), channel: f.at(2), seats: f.at(3) },
        FreeSeats { event: f.at(1), seats: f.at(2) },
        ReleaseChannel { event: f.at(1), channel: f.at(2) },
        AddCodes { event: f.at(1), channel: f.at(2), uses_max: f.at(3), codes: f.at(4) },
        RevokeCodes { event: f.at(1), codes: f.at(2) },
        AddPromotion { event: f.at(1), promotion } for promotion in promotions(f),
        ClosePromotion { event: f.at(1), code: f.at(2) },
        ApplyPromotion { booking: f.at(1), code: f.at(2) },
        WaiveFees { booking: f.at(1) },
        // An empty code is invalid here: with ticket types, the log would read it as `HoldCart`.
        Hold {
            event: f.at(1), cart: Box::new(cart), code: Fill::Distinct.at(2)
        } for cart in carts(f),
        HoldAtDesk {
            event: f.at(1), seller: f.at(2), cart: Box::new(cart), code: f.at(3)
        } for cart in carts(f),
    }
}

fn promotions(f: Fill) -> Named<Box<Promotion>> {
    let discounts = variants! { Discount:
        "share" => Share(f.at(20)),
        "rounded-share" => RoundedShare(f.at(21)),
        "per-place" => PerPlace(f.at(22)),
        "per-booking" => PerBooking(f.at(23)),
    };
    let promotion = |discount| Promotion {
        code: f.at(10),
        discount,
        categories: f.at(11),
        uses_max: f.at(12),
        uses_per_user_max: f.at(13),
        places_min: f.at(14),
        from_ms: f.at(15),
        until_ms: f.at(16),
        closed: f.at(17),
    };
    discounts.into_iter().map(|(name, discount)| (name, Box::new(promotion(discount)))).collect()
}

fn user_list(f: Fill) -> Named<UserListCommand> {
    let listing = |state| Listing {
        user: f.at(10),
        booking: f.at(11),
        event: f.at(12),
        revision: f.at(13),
        created_ms: f.at(14),
        state,
        buyer: f.at(15),
        places: f.at(16),
        total: f.at(17),
        currency: f.at(18),
        tickets: f.at(19),
    };
    variants! { UserListCommand:
        Apply { source: f.at(1), listings: f.list([listing(state)]) } for state in booking_states(),
        Forget { user: f.at(1) },
    }
}

fn api_key(f: Fill) -> Option<Box<ApiKey>> {
    f.some(Box::new(ApiKey {
        secret: f.at(10),
        name: f.at(11),
        role: f.at(12),
        scopes: f.at(13),
        until_ms: f.at(14),
    }))
}

fn account(f: Fill) -> Named<AccountCommand> {
    let proofs = variants! { Proof: "passwords" => Passwords(f.at(10)), "link" => Link(f.at(11)), };
    let purposes = variants! { Purpose: "verify" => Verify, "reset" => Reset, };
    variants! { AccountCommand:
        StartSession {
            user: f.at(1), session: f.at(2), secret: f.at(3), ttl_ms: f.at(4), passwords: f.at(5)
        },
        RotateSession {
            user: f.at(1), session: f.at(2), from: f.at(3), to: f.at(4), ttl_ms: f.at(5),
            keyed: f.at(6)
        },
        EndSessions { user: f.at(1), session: f.at(2) },
        SetPassword { user: f.at(1), password_hash: f.at(2), proof } for proof in proofs,
        IssueLink {
            user: f.at(1), purpose, secret: f.at(2), ttl_ms: f.at(3)
        } for purpose in purposes,
        VerifyEmail { user: f.at(1), secret: f.at(2) },
        DeleteUser { user: f.at(1) },
        SetApiKey { user: f.at(1), key: f.at(2), grant: api_key(f) },
        SetTexts { user: f.at(1), wanted: f.at(2) },
    }
}

fn organisation(f: Fill) -> Named<OrganisationCommand> {
    let invite = |role| Invite { email: f.at(10), role, secret: f.at(11), ttl_ms: f.at(12) };
    let endpoint = Endpoint {
        edition: f.at(10),
        url: f.at(11),
        kinds: f.at(12),
        enabled: f.at(13),
        secrets: f.at(14),
    };
    let legal = Legal {
        name: f.at(10),
        address: f.at(11),
        tax_id: f.at(12),
        email: f.at(13),
        terms_url: f.at(14),
    };
    let till = Till {
        sales: f.at(20),
        cash: f.at(21),
        card: f.at(22),
        invoice: f.at(23),
        cash_refunds: f.at(24),
        other_refunds: f.at(25),
    };
    let charge = Charge { counter: f.at(2), item: f.at(3), amount: f.at(4), limit: f.at(5) };
    let opening = Opening { clerk: f.at(10), currency: f.at(11), float: f.at(12), before: till };
    variants! { OrganisationCommand:
        Create { organisation: f.at(1), owner: f.at(2), name: f.at(3) },
        Rename { organisation: f.at(1), name: f.at(2) },
        Invite {
            organisation: f.at(1), invitation: f.at(2), invite: Box::new(invite(role))
        } for role in roles(),
        Withdraw { organisation: f.at(1), invitation: f.at(2) },
        Accept { organisation: f.at(1), invitation: f.at(2), secret: f.at(3), user: f.at(4) },
        SetRole { organisation: f.at(1), user: f.at(2), role } for role in roles(),
        Remove { organisation: f.at(1), user: f.at(2) },
        SetApiKey { organisation: f.at(1), key: f.at(2), grant: api_key(f) },
        SetWebhook {
            organisation: f.at(1), webhook: f.at(2), endpoint: f.some(Box::new(endpoint))
        },
        ReportWebhook { organisation: f.at(1), webhook: f.at(2), report } for report in reports(f),
        Note(Membership {
            user: f.at(1), organisation: f.at(2), revision: f.at(3), member: f.at(4)
        }),
        SetLegal { organisation: f.at(1), legal: Box::new(legal) },
        SetLanguage { organisation: f.at(1), language: f.at(2) },
        NumberPaper { organisation: f.at(1), booking: f.at(2), paper: f.at(3), year: f.at(4) },
        SpendBudget { organisation: f.at(1), charges: vec![charge] },
        OpenTill { organisation: f.at(1), clerk: f.at(2), currency: f.at(3) },
        OpenShift { organisation: f.at(1), opening: Box::new(opening) },
        CloseShift {
            organisation: f.at(1), shift: f.at(2), after: Box::new(till), counted: f.at(3)
        },
    }
}

fn reports(f: Fill) -> Named<Box<Report>> {
    let progresses = variants! { Progress:
        "taken" => Taken,
        "missed" => Missed { after: f.at(11), until: f.at(12) },
        "caught-up" => CaughtUp { to: f.at(13) },
    };
    let delivery = |n| Delivery {
        shard: f.at(n),
        revision: f.at(n + 1),
        kind: f.at(n + 2),
        at_ms: f.at(n + 3),
        status: f.at(n + 4),
    };
    let report = |progress| Report {
        shard: f.at(10),
        progress,
        deliveries: f.list([delivery(20), delivery(30)]),
    };
    progresses.into_iter().map(|(name, progress)| (name, Box::new(report(progress)))).collect()
}

fn risk(f: Fill) -> Named<RiskCommand> {
    let reason = |n| Reason { rule: f.at(n), points: f.at(n + 1) };
    let limits = RiskLimits { look_from: f.at(10), refuse_from: f.at(11) };
    variants! { RiskCommand:
        SetLimits { event: f.at(1), limits },
        Note { booking: f.at(1), reasons: f.list([reason(10), reason(20)]), look: f.at(2) },
        Judge { booking: f.at(1), fine: f.at(2) },
    }
}

fn purchase(f: Fill) -> Named<PurchaseCommand> {
    let buyer =
        |n| Buyer { name: f.at(n), email: f.at(n + 1), phone: f.at(n + 2), address: f.at(n + 3) };
    let card = |n| NewCard::new(f.at(n), f.at(n + 1), f.at(n + 2));
    let cards = || f.list([card(40), card(50)]);
    let actions = named([
        ("skip", ChangeAction::Skip),
        ("new-codes", ChangeAction::NewCodes),
        ("set-buyer", ChangeAction::SetBuyer),
        ("keep", ChangeAction::SetBuyerKeepingCodes),
        ("recall", ChangeAction::SetBuyerAndRecall),
        ("erase", ChangeAction::Erase),
    ]);

    let mut target = ChangeTarget::new(f.at(10), ChangeAction::SetBuyerAndRecall);
    target.recalled = f.at(11);
    let mut change = Box::new(PendingChange::new(f.at(3), f.at(4), f.at(5), f.at(6), f.at(7)));
    change.by_link = f.at(8);
    change.old_buyer = f.some(buyer(20));
    change.new_buyer = f.some(buyer(30));
    change.targets = f.list([target]);

    variants! { PurchaseCommand:
        BeginChange { booking: f.at(1), seen: f.at(2), change },
        FollowChange {
            booking: f.at(1), epoch: f.at(2), action, buyer: f.some(Box::new(buyer(20))), cards: cards(),
        } for action in actions,
        FinishChange { booking: f.at(1), epoch: f.at(2) },
        CarryCards { booking: f.at(1), cards: cards() },
    }
}
