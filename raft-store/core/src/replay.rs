//! The rules that differ between cluster versions, each as a named predicate.
//!
//! Owns: every comparison with a particular cluster version in the core. `make tidy` refuses one in any other file.
//! Must not: read anything but the version.
//!
//! A log entry is applied under the version that was in force when it was written, also when a node replays its log
//! after an upgrade, or a restore replays an archive years later. The result must be the one that callers were told, and
//! that other replicas have stored. So the older side of each rule stays for ever, although no new cluster runs it. This
//! includes rules that were only relaxed: refused commands are in the log too, and must be refused again.
//!
//! Each predicate is true from the version that introduced its rule. Its comment states that rule, then the older one,
//! and what would go wrong if older entries were replayed under the newer rule.
//!
//! Invariant: once a version is released, no predicate changes its answer for it.

use rowlock_proto::version::ClusterVersion;

/// The version of a state that has no record of one. Every log begins under it, unless a snapshot says otherwise.
pub(crate) const FIRST_VERSION: ClusterVersion = ClusterVersion::V1;

/// The rules that are in force under one cluster version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules(ClusterVersion);

impl Rules {
    #[inline]
    pub(crate) const fn of(version: ClusterVersion) -> Self {
        Self(version)
    }
}

/// The rules that version 2 introduced.
impl Rules {
    /// The state has a record of its cluster version.
    ///
    /// Version 1 has none, because its programs don't know that record, and its stored states must keep their bytes.
    #[inline]
    pub(crate) fn stores_cluster_version(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// The key of the request that creates a venue or an event, or transfers a ticket, is stored.
    ///
    /// Version 1 stored none, so a replay under this rule would add records that other replicas lack.
    #[inline]
    pub(crate) fn stores_request_keys(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// The desk sells until its own end, whenever the online sale ends.
    ///
    /// Version 1 closed it with the online sale, so a replay under this rule would sell seats that were refused.
    #[inline]
    pub(crate) fn desk_has_own_end(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// An event's terms and plan can be changed after the clock has ended its online sale.
    ///
    /// Version 1 froze them at any end, so a replay under this rule would apply changes that were refused.
    #[inline]
    pub(crate) fn terms_outlast_online_sale(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// An ended sale records whether the clock or the organiser has ended it.
    ///
    /// Version 1 stored no cause. The desk of such an event stays closed under later versions, and a replay under this
    /// rule would open it.
    #[inline]
    pub(crate) fn records_how_sale_ended(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A later end reopens a sale that the clock has ended.
    ///
    /// Version 1 refused to move an end that had passed, so a replay under this rule would reopen sales that stayed
    /// closed.
    #[inline]
    pub(crate) fn ended_sale_can_reopen(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A new date moves the ends of the sale, the days of capacities, and late channels and promotions.
    ///
    /// Version 1 moved only the date, so a replay under this rule would judge later holds and scans by other times.
    #[inline]
    pub(crate) fn times_follow_date(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A ticket type whose days are over is not sold.
    ///
    /// Version 1 sold it, so a replay under this rule would lose those sales.
    #[inline]
    pub(crate) fn ticket_types_expire(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// The time until an event is archived counts from its end.
    ///
    /// Version 1 counted from its start, so a replay under this rule would archive a long event at another revision.
    #[inline]
    pub(crate) fn archiving_counts_from_event_end(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// The limits per user also apply to the bookings of one email address.
    ///
    /// Version 1 counted only by user, so a replay under this rule would refuse payments that were taken.
    #[inline]
    pub(crate) fn limits_apply_by_address(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A buyer's new address is checked against the limits and renews the codes, and a deleted one leaves its hash.
    ///
    /// Version 1 only stored the new buyer, so a replay under this rule would refuse accepted changes, and replace
    /// codes that visitors hold.
    #[inline]
    pub(crate) fn checks_changed_address(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// Cash may be rounded by the table in `proto/src/currency.rs`.
    ///
    /// Version 1 took only the exact amount, so a replay under this rule would record sales that were refused.
    #[inline]
    pub(crate) fn cash_may_be_rounded(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A sold place that is exchanged for one of the same category and ticket type keeps its price.
    ///
    /// Version 1 charged the current price, so a replay under this rule would compute other payments and refunds than
    /// were made.
    #[inline]
    pub(crate) fn exchange_keeps_price_paid(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A booking's records of sent messages have a limit of their own, at which the oldest is forgotten.
    ///
    /// Version 1 had one limit for messages and receipts, so a replay under this rule would store documents that were
    /// refused.
    #[inline]
    pub(crate) fn messages_have_own_limit(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// A restore that may have lost receipt numbers begins a new series.
    ///
    /// Version 1 continued the series, so a replay under this rule would give issued receipts other numbers.
    #[inline]
    pub(crate) fn restore_begins_receipt_series(self) -> bool {
        self.0 >= ClusterVersion::V2
    }

    /// An admission that ends leaves a visit, with which its ticket stays used.
    ///
    /// Version 1 left no trace, so a replay under this rule would refuse refunds and transfers that were made.
    #[inline]
    pub(crate) fn records_visits(self) -> bool {
        self.0 >= ClusterVersion::V2
    }
}

/// The rules that version 3 introduced.
impl Rules {
    /// The shard has a journal of requests with several steps.
    ///
    /// Earlier versions have none. Only a query asks, so that it can refuse instead of reporting that a request has
    /// taken no step. API servers of the previous release, which sell until the shard is raised, then send no steps.
    #[inline]
    pub(crate) fn has_request_journal(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// A copy of a consumer's registration or removal is recognised by its key, and skipped.
    ///
    /// Earlier versions applied every copy, so a replay under this rule would end with other consumers.
    #[inline]
    pub(crate) fn recognises_repeated_consumer_commands(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// Invitations, API keys and webhooks record their author, and a former owner's invitations end.
    ///
    /// Earlier versions kept those invitations, so a replay under this rule would refuse members who have joined.
    #[inline]
    pub(crate) fn records_authors_of_grants(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// Booking numbers skip ahead after a restore that may have lost some.
    ///
    /// Earlier versions took the next number, so a replay under this rule would give bookings other ids than later
    /// commands name.
    #[inline]
    pub(crate) fn restore_skips_booking_numbers(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// A booking records the version of its links, and why its codes were replaced.
    ///
    /// Earlier versions recorded neither, so a replay under this rule would end links that buyers still use.
    #[inline]
    pub(crate) fn records_links_and_replaced_codes(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// A seller can give a new buyer to an online order whose buyer was deleted.
    ///
    /// Earlier versions refused that, so a replay under this rule would hand the order to somebody who never got it.
    #[inline]
    pub(crate) fn deleted_buyer_can_be_replaced(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// A refund records its kind, its places and its counterpart.
    ///
    /// Earlier versions recorded none of them, so a replay under this rule would store other money records than other
    /// replicas have.
    #[inline]
    pub(crate) fn records_refund_causes(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// A chargeback may take all that the provider has not paid back, whatever the desk has paid out.
    ///
    /// Earlier versions deducted those payouts too, so a replay under this rule would record chargebacks that were
    /// refused.
    #[inline]
    pub(crate) fn chargeback_ignores_desk_payouts(self) -> bool {
        self.0 >= ClusterVersion::V3
    }

    /// A ticket remembers the undone and ended admissions of a busy day.
    ///
    /// Earlier versions remembered eight, and a retry of an older scan admitted again. A replay under this rule would
    /// drop that admission.
    #[inline]
    pub(crate) fn remembers_more_undone_scans(self) -> bool {
        self.0 >= ClusterVersion::V3
    }
}

/// The rules that version 4 introduced.
impl Rules {
    /// A ticket's next code skips the versions that a restore may have lost.
    ///
    /// Earlier cluster versions counted up by one, so a replay under this rule would invalidate codes that visitors
    /// hold.
    #[inline]
    pub(crate) fn restore_skips_ticket_versions(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// Only a change of the plan removes a seat, and blocking leaves a removed seat as it is.
    ///
    /// Earlier versions went by the text of the block's reason, so a replay under this rule would remove other seats.
    #[inline]
    pub(crate) fn only_plan_change_removes_seats(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A ticket that a chargeback or a review bars gets a new code with the others of its booking.
    ///
    /// Earlier versions left it out, so a replay under this rule would invalidate a code that admits once the bar is
    /// lifted.
    #[inline]
    pub(crate) fn renews_codes_of_barred_tickets(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A late payment that is being refunded takes a new address whatever its limits, so that it can follow its
    /// purchase.
    ///
    /// Earlier versions checked it like a hold, so a replay under this rule would apply changes that were refused.
    #[inline]
    pub(crate) fn late_payment_skips_address_limits(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// An unpaid renewal takes a new address whatever its limits.
    ///
    /// Earlier versions checked it like any hold, so a replay under this rule would apply changes that were refused.
    #[inline]
    pub(crate) fn renewal_skips_address_limits(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A recall or a changed address ends the links of a renewal before it is paid.
    ///
    /// Earlier versions ended only those of sold bookings, so a replay under this rule would end links that subscribers
    /// still use.
    #[inline]
    pub(crate) fn unpaid_renewal_can_end_links(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A repeated hold of a renewal finds its booking by the key alone, whatever places it names.
    ///
    /// Earlier versions refused other places as a reused key, so a replay under this rule would answer differently.
    #[inline]
    pub(crate) fn recognises_amended_renewal(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// The lead of a renewal that was declined or has expired stays until its event is over.
    ///
    /// Earlier versions collected it like any ended hold, so a replay under this rule would keep bookings that other
    /// replicas lack.
    #[inline]
    pub(crate) fn keeps_lapsed_renewals(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A season card is recorded with its place, and outlasts an exchange or a transfer.
    ///
    /// Under earlier versions it ended with its ticket's first code, so a replay under this rule would revive cards
    /// that had ended.
    #[inline]
    pub(crate) fn records_season_cards(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// The desk sells season tickets until its own end.
    ///
    /// Earlier versions went by the end of the online sale, so a replay under this rule would grant and refuse other
    /// holds.
    #[inline]
    pub(crate) fn desk_sells_seasons_until_own_end(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// Staff may exchange one date of a sold season ticket for a seat that is kept for the season.
    ///
    /// Earlier versions offered only public seats, so a replay under this rule would make exchanges that were refused.
    #[inline]
    pub(crate) fn staff_may_take_kept_seats(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A seat that a season ticket gives up stays in its channel, if that is another season's.
    ///
    /// Earlier versions took it out of any channel, so a replay under this rule would refuse the public sale of that
    /// seat.
    #[inline]
    pub(crate) fn shared_seats_stay_kept(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A sold place that keeps its price in an exchange may also keep a ticket type that is off sale.
    ///
    /// Earlier versions refused that type, so a replay under this rule would make exchanges that were refused.
    #[inline]
    pub(crate) fn exchange_keeps_type_off_sale(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// Places that move to another date take their part of the booking's price reduction with them.
    ///
    /// Earlier versions left all of it in the booking, so a replay under this rule would compute other amounts for a
    /// later exchange.
    #[inline]
    pub(crate) fn move_takes_its_reduction(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// An exchange can't use the part of a booking's discount that moved places have taken.
    ///
    /// Earlier versions granted it again, so a replay under this rule would refuse exchanges that were made.
    #[inline]
    pub(crate) fn moved_discount_is_spent(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// The verdict of a fraud review marks its refund as a rejection.
    ///
    /// Earlier versions went by the text of the refund's reason, so a replay under this rule would store other kinds of
    /// refunds.
    #[inline]
    pub(crate) fn verdict_marks_rejection(self) -> bool {
        self.0 >= ClusterVersion::V4
    }

    /// A check-out from before the visitor's present admission is refused, also within one day.
    ///
    /// Earlier versions ended the admission, so a replay under this rule would refuse the scan that followed.
    #[inline]
    pub(crate) fn refuses_stale_check_out(self) -> bool {
        self.0 >= ClusterVersion::V4
    }
}

/// The rules that version 5 introduced.
impl Rules {
    /// A direct sale whose text reads like that of a move is marked as none.
    ///
    /// Earlier versions stored only the text, so a replay under this rule would unlink the moves that have no other record.
    #[inline]
    pub(crate) fn sale_text_names_no_move(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// New codes also reach a ticket whose visitor is inside, and those that others hold. The admission stays.
    ///
    /// Earlier versions left those codes valid, so a replay under this rule would refuse visitors who came in.
    #[inline]
    pub(crate) fn renews_every_code(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// Only `FollowChange` changes or deletes the buyer, or renews the codes, of a sold booking whose purchase has others.
    ///
    /// Earlier versions changed such a booking alone, so a replay under this rule would bring back old codes and links.
    #[inline]
    pub(crate) fn purchase_changes_as_whole(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// A chargeback may take a provider's whole charge, even if a part of it was refunded.
    ///
    /// Earlier versions took only what the paid refunds had left, so a replay under this rule would record chargebacks
    /// that were refused.
    #[inline]
    pub(crate) fn chargeback_ignores_refunds(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// A renewal's hold takes over the places that its subscriber holds for an earlier lead of the same season.
    ///
    /// Earlier versions refused those seats as taken, so a replay under this rule would grant holds that were refused.
    #[inline]
    pub(crate) fn renewal_succeeds_earlier_hold(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// A sale's end and an event's start are not brought before the deadline of an open renewal.
    ///
    /// Earlier versions accepted that, so a replay under this rule would keep sales open that have ended.
    #[inline]
    pub(crate) fn sale_outlasts_renewals(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// Ordinary commands change neither a season's channel nor the ticket types that it or an open renewal needs.
    ///
    /// Earlier versions accepted them, so a replay under this rule would judge later holds by other terms.
    #[inline]
    pub(crate) fn seasons_keep_their_terms(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// No ticket is sent to somebody else while the event's attribute turns transfers off.
    ///
    /// Earlier versions did not read it, so a replay under this rule would invalidate codes that friends hold.
    #[inline]
    pub(crate) fn transfers_can_be_off(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// A date of a run moves only to the time that its attribute names as claimed.
    ///
    /// Earlier versions had no such attribute, so a replay under this rule would leave dates at their old times.
    #[inline]
    pub(crate) fn run_date_claims_its_time(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// A new lead of a season ticket gets a subscription, so only a lead without one can have terms in attributes.
    ///
    /// Earlier versions left its terms to attributes, so a replay under this rule would hide them behind an empty record.
    #[inline]
    pub(crate) fn new_lead_has_subscription(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// An event keeps the old and new values of its latest edits.
    ///
    /// Earlier versions kept none, so a replay under this rule would add a record that other replicas lack.
    #[inline]
    pub(crate) fn keeps_settings_history(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// A backup has the changes that named consumers have yet to acknowledge, and a division leaves them in the shard of
    /// the same number.
    ///
    /// Programs of earlier versions can't read a feed with a gap, so their consumers find none of those changes.
    #[inline]
    pub(crate) fn backup_has_feed(self) -> bool {
        self.0 >= ClusterVersion::V5
    }

    /// No ticket admits while chargebacks have taken its booking's whole price.
    ///
    /// Earlier versions admitted it unless a chargeback had voided it, so a replay under this rule would refuse
    /// visitors who came in.
    #[inline]
    pub(crate) fn whole_chargeback_bars_tickets(self) -> bool {
        self.0 >= ClusterVersion::V5
    }
}
