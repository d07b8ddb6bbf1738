//! The dimensions of the matrix, and the names of its cells.

use std::fmt;

use api_oracle::Night;

/// Declares an enum with a list of its variants, so that none can be left out of the matrix.
macro_rules! dimension {
    ($(#[$doc:meta])* enum $name:ident { $($(#[$variant_doc:meta])* $variant:ident,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum $name { $($(#[$variant_doc])* $variant,)+ }

        impl $name {
            pub(crate) const ALL: &[Self] = &[$(Self::$variant,)+];
        }
    };
}

dimension! {
    /// A product always has seats 1 and 2, on one night or on three.
    enum Product {
        Single,
        ThreeDates,
        Season,
        /// Bought after the first of four dates.
        LateSeason,
        OpenRenewal,
        PaidRenewal,
        /// An open renewal that holds only its first date, as stored data has them.
        OldRenewal,
    }
}

dimension! {
    enum Channel {
        Guest,
        Account,
        Desk,
        DeskNoEmail,
        OwnShop,
        Import,
    }
}

dimension! {
    enum Operation {
        CorrectAddress,
        /// Corrects the address while a chargeback voids the tickets, and then reverses the chargeback.
        CorrectWhileVoid,
        NewCodes,
        Resend,
        Erase,
        Export,
        RetainMidway,
        RetainToEnd,
        List,
        Statement,
        RefundDate,
        RefundRemaining,
        RefundSeatRemaining,
        Goodwill,
        GoodwillRemaining,
        Exchange,
        ExchangeRemaining,
        /// Reduces the subscription to one seat, and then ends it.
        SetSubscription,
        Move,
        CancelDate,
        /// Records a chargeback that voids all tickets, and then reverses it.
        Chargeback,
        /// Sends a ticket to a friend, and then takes it back.
        Send,
        Void,
        Renew,
        RenewOneSeat,
        /// Gives an offer seat 3 instead of seat 2 on the second night.
        Substitute,
        /// Halves the price of one offer.
        CorrectPrice,
        /// Halves the price of the season and its offers.
        Reprice,
        Extend,
        ExtendAll,
        /// Withdraws an offer, and makes it again.
        OfferAgain,
        /// Makes an offer again after it has lapsed.
        OfferLate,
        Decline,
        /// Changes the hall's plan in seats that nobody has.
        ChangePlan,
        /// Tries to remove a sold or offered seat from the plan of the hall, and from that of one date.
        RemoveSeat,
    }
}

dimension! {
    /// What happened before the operation, mostly on [`Cell::changed_night`].
    enum State {
        Fresh,
        /// Paid after a 3-D Secure challenge.
        Challenged,
        /// The first night's tickets were used; of a single date, only seat 2.
        Used,
        /// The visitor of seat 2 came in and was checked out, so their code admits again.
        SteppedOut,
        /// The visitor of seat 2 is inside during the operation, and is checked out afterwards.
        Inside,
        /// The first night was 38 days ago.
        Archived,
        Sent,
        /// A friend has both tickets of one night, and seat 1 of the next if there is one.
        AllSent,
        TakenBack,
        /// The buyer has asked for new codes before.
        Recoded,
        Exchanged,
        /// A night's tickets were moved to another; of a single date, only seat 2.
        Moved,
        SeatRefunded,
        /// The buyer got a goodwill refund.
        Compensated,
        /// One night's price was charged back, and the tickets stay valid.
        Disputed,
        HalfDisputed,
        /// Seat 1 of a season was bought or offered with a concession.
        Concession,
        /// The background work has held the other dates of a [`Product::OldRenewal`].
        Completed,
    }
}

dimension! {
    /// The booking that the operation's request names.
    #[expect(clippy::enum_variant_names, reason = "each part of a name must be unambiguous")]
    enum Entry {
        ViaFirst,
        ViaLater,
        ViaMoved,
    }
}

dimension! {
    /// What finishes an interrupted change.
    enum Recovery {
        /// The caller repeats the request with its `Idempotency-Key`.
        Repeat,
        /// Nobody repeats it. The server's background work finishes it.
        NoRepeat,
    }
}

/// The night to which [`State::Moved`] has moved tickets.
pub(crate) const MOVED_NIGHT: Night = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cell {
    pub(crate) product: Product,
    pub(crate) channel: Channel,
    pub(crate) operation: Operation,
    pub(crate) state: State,
    pub(crate) entry: Entry,
    /// `None` if the operation is not interrupted.
    pub(crate) recovery: Option<Recovery>,
}

impl Cell {
    pub(crate) fn is_single(self) -> bool {
        self.product == Product::Single
    }

    pub(crate) fn is_season(self) -> bool {
        !matches!(self.product, Product::Single | Product::ThreeDates)
    }

    pub(crate) fn is_renewal(self) -> bool {
        self.is_open_renewal() || self.product == Product::PaidRenewal
    }

    pub(crate) fn is_open_renewal(self) -> bool {
        matches!(self.product, Product::OpenRenewal | Product::OldRenewal)
    }

    pub(crate) fn has_concession(self) -> bool {
        self.state == State::Concession
    }

    pub(crate) fn changes_plan(self) -> bool {
        matches!(self.operation, Operation::ChangePlan | Operation::RemoveSeat)
    }

    pub(crate) fn is_paid_online(self) -> bool {
        matches!(self.channel, Channel::Guest | Channel::Account)
    }

    pub(crate) fn changed_night(self) -> Night {
        if self.is_single() { 0 } else { 1 }
    }

    pub(crate) fn entry_night(self) -> Night {
        match self.entry {
            Entry::ViaFirst => 0,
            Entry::ViaLater => 1,
            Entry::ViaMoved => MOVED_NIGHT,
        }
    }

    /// True if the name meets all conditions of a pattern such as `Season|LateSeason/NewCodes/!Account`, in any order.
    pub(crate) fn matches(self, pattern: &str) -> bool {
        let name = self.to_string();
        let parts: Vec<&str> = name.split('/').collect();
        let has_any = |choices: &str| choices.split('|').any(|choice| parts.contains(&choice));

        pattern.split('/').all(|condition| match condition.strip_prefix('!') {
            Some(choices) => !has_any(choices),
            None => has_any(condition),
        })
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { product, channel, operation, state, entry, recovery } = self;
        write!(formatter, "{product:?}/{channel:?}/{operation:?}/{state:?}/{entry:?}")?;
        recovery.map_or(Ok(()), |recovery| write!(formatter, "/{recovery:?}"))
    }
}
