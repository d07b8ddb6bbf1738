//! Script commands for an event's terms. Each follows `terms`.
//!
//! ```text
//! limits order=4 held=6 lapsed=2 singles           omitted limits are off
//! fees each=100 once=250 share=500                 `each=100/1` applies to category 1 only
//! types adult child=5000/2 carer=0,300//along      name=share or prices/most per booking/wheelchair companion
//! capacities friday=5/day,pass/10-20               5 tickets of these types, valid from 10 to 20
//! taxes 10000/0 20000/service +8875                thousandths of a percent/category or fee; + adds it to the price
//! returns 3600 each=100                            notice and fee; without them, returns are not allowed
//! prices 5000,2000
//! channel fans opens=5 closes=60 max=10 quota=0x4  its allocations end at 60
//! keep fans 1 2 3      free 1 2      release fans
//! codes fans 1 alpha beta                          each code allows one live booking
//! revoke alpha
//! promo spring share=1000 uses=2 own=1 least=2 cat=0 from=5 until=60
//! close spring
//! show
//! ```

use std::fmt::Write as _;

use rowlock_proto::ids::{BookingId, EventId};

use rowlock_types::terms::{
    Capacity, Channel, Day, Discount, Fee, FeeKind, Limits, Promotion, RefundPolicy, Tax, TaxLine,
    TicketType, TypePrice,
};
use rowlock_types::{BookingView, Cart, CommandKind, SYSTEM, TermsChange, TermsCommand};

use super::carts::cart;
use super::{Script, list, name, number, numbers, seconds, small};

pub(super) fn hold(event: EventId, code: &str, cart: Cart) -> CommandKind {
    let (cart, code) = (Box::new(cart), code.to_owned());
    CommandKind::Terms(TermsCommand::Hold { event, cart, code })
}

pub(super) fn apply_promotion(booking: BookingId, code: &[&str]) -> CommandKind {
    CommandKind::Terms(TermsCommand::ApplyPromotion { booking, code: code.concat() })
}

impl Script {
    /// `cluster serves tina 2 seat=4` holds places for a customer at tina's desk. `code=alpha` adds an access code.
    pub(super) fn hold_at_desk(
        &mut self,
        by: &str,
        seller: &str,
        wishes: &[&str],
        key: Option<&str>,
    ) {
        let (codes, wishes): (Vec<&str>, Vec<&str>) =
            wishes.iter().partition(|wish| wish.starts_with("code="));
        let code = codes.first().map_or("", |code| pair(code).1).to_owned();
        let (event, by, seller) = (self.event, self.user(by), self.user(seller));
        let cart = Box::new(cart(&wishes));
        let hold = TermsCommand::HoldAtDesk { event, seller, cart, code };
        self.apply(by, key, CommandKind::Terms(hold));
    }

    pub(super) fn terms(&mut self, words: &[&str]) {
        let event = self.event;
        let owned = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        let command = match words {
            ["limits", rest @ ..] => TermsCommand::SetLimits { event, limits: limits(rest) },
            ["fees", rest @ ..] => {
                TermsCommand::SetFees { event, fees: rest.iter().map(|it| fee(it)).collect() }
            }
            ["types", rest @ ..] => TermsCommand::SetTicketTypes {
                event,
                types: rest.iter().map(|it| ticket_type(it)).collect(),
            },
            ["capacities", rest @ ..] => TermsCommand::SetCapacities {
                event,
                capacities: rest.iter().map(|it| capacity(it)).collect(),
            },
            ["taxes", rest @ ..] => {
                TermsCommand::SetTaxes { event, taxes: rest.iter().map(|it| tax(it)).collect() }
            }
            ["returns", rest @ ..] => {
                TermsCommand::SetRefundPolicy { event, policy: refund_policy(rest) }
            }
            ["prices", prices] => {
                TermsCommand::Reprice { event, prices: prices.split(',').map(number).collect() }
            }
            ["channel", name, rest @ ..] => {
                TermsCommand::PutChannel { event, channel: Box::new(channel(name, rest)) }
            }
            ["keep", channel, seats @ ..] => {
                let channel = (*channel).to_owned();
                TermsCommand::KeepSeats { event, channel, seats: numbers(seats) }
            }
            ["free", seats @ ..] => TermsCommand::FreeSeats { event, seats: numbers(seats) },
            ["release", channel] => {
                TermsCommand::ReleaseChannel { event, channel: (*channel).to_owned() }
            }
            ["codes", channel, uses, codes @ ..] => {
                let (channel, uses_max) = ((*channel).to_owned(), small(uses));
                TermsCommand::AddCodes { event, channel, uses_max, codes: owned(codes) }
            }
            ["revoke", codes @ ..] => TermsCommand::RevokeCodes { event, codes: owned(codes) },
            ["promo", code, rest @ ..] => {
                let promotion = Box::new(promotion(code, rest));
                TermsCommand::AddPromotion { event, promotion }
            }
            ["close", code] => TermsCommand::ClosePromotion { event, code: (*code).to_owned() },
            ["show"] => return self.show_terms(),
            _ => panic!("terms {words:?} is not understood"),
        };
        self.apply(SYSTEM, None, CommandKind::Terms(command));
    }

    fn show_terms(&mut self) {
        let view = self.world.state.terms_of(self.event, 0, 100).unwrap();
        for (it, tickets) in view.capacities {
            let types = it.types.join(" ");
            self.print(format!("{}: {tickets} of {} for {types}", it.name, it.places));
        }
        for it in view.channels {
            let kept = list(&it.kept);
            self.print(format!("{}: {} places, keeps {kept}", it.channel.name, it.places));
        }
        for it in view.codes {
            let revoked = if it.code.revoked { ", revoked" } else { "" };
            self.print(format!("{} of {}: {} uses{revoked}", it.code.code, it.channel, it.uses));
        }
        for it in view.promotions {
            let closed = if it.promotion.closed { ", closed" } else { "" };
            self.print(format!("{}: {} uses{closed}", it.promotion.code, it.uses));
        }
    }
}

fn pair(word: &str) -> (&str, &str) {
    word.split_once('=').unwrap_or((word, ""))
}

fn limits(words: &[&str]) -> Limits {
    let mut limits = Limits::default();
    for word in words {
        match pair(word) {
            ("order", max) => limits.places_per_order_max = small(max),
            ("held", max) => limits.held_places_max = small(max),
            ("lapsed", max) => limits.lapsed_holds_max = small(max),
            ("singles", "") => limits.no_single_seats = true,
            _ => panic!("there is no limit {word}"),
        }
    }
    limits
}

fn ticket_type(word: &str) -> TicketType {
    let mut parts = word.split('/');
    let (name, price) = pair(parts.next().unwrap_or(""));
    let price = match price {
        "" => TypePrice::Share(10_000),
        price if price.contains(',') => TypePrice::Fixed(price.split(',').map(number).collect()),
        share => TypePrice::Share(small(share)),
    };
    let max = parts.next().filter(|max| !max.is_empty()).map_or(0, small);
    let (name, condition, companion) = (name.to_owned(), String::new(), parts.next().is_some());
    TicketType { name, condition, price, per_booking_max: max, companion }
}

fn capacity(word: &str) -> Capacity<String> {
    let (name, rest) = pair(word);
    let mut parts = rest.split('/');
    let places = small(parts.next().unwrap_or(""));
    let types = parts.next().unwrap_or("").split(',').map(str::to_owned).collect();
    let day = parts.next().map(|day| {
        let (from, until) = day.split_once('-').expect("from-until");
        Day { from_ms: seconds(from), until_ms: seconds(until) }
    });
    Capacity { name: name.to_owned(), places, types, day }
}

fn tax(word: &str) -> Tax {
    let (rate, on) = word.split_once('/').unwrap_or((word, ""));
    let category = on.parse().ok();
    let fee = Some(on.to_owned()).filter(|fee| !fee.is_empty() && category.is_none());
    Tax {
        name: "VAT".into(),
        rate: small(rate.trim_start_matches('+')),
        included: !rate.starts_with('+'),
        categories: category.into_iter().collect(),
        fees: fee.into_iter().collect(),
    }
}

fn tax_line(TaxLine { name, rate, included, gross, tax }: &TaxLine) -> String {
    let (whole, part) = (rate / 1_000, rate % 1_000);
    let on_top = if *included { "" } else { " on top" };
    format!("{tax} of {gross} is {name} {whole}.{part:03}%{on_top}")
}

fn fee(word: &str) -> Fee {
    let (word, categories) = match word.split_once('/') {
        Some((word, category)) => (word, vec![u8::try_from(small(category)).unwrap()]),
        None => (word, Vec::new()),
    };
    Fee { name: "service".to_owned(), kind: fee_kind(word), categories }
}

fn fee_kind(word: &str) -> FeeKind {
    match pair(word) {
        ("each", fee) => FeeKind::PerPlace(number(fee)),
        ("once", fee) => FeeKind::PerBooking(number(fee)),
        ("share", part) => FeeKind::Share(small(part)),
        _ => panic!("there is no fee {word}"),
    }
}

fn refund_policy(words: &[&str]) -> Option<RefundPolicy> {
    match words {
        [] => None,
        [notice, fee] => Some(RefundPolicy { notice_ms: seconds(notice), fee: fee_kind(fee) }),
        _ => panic!("{words:?} is no refund policy"),
    }
}

fn channel(name: &str, words: &[&str]) -> Channel {
    let mut channel = Channel { name: name.to_owned(), ..Channel::default() };
    for word in words {
        match pair(word) {
            ("opens", at) => channel.opens_ms = seconds(at),
            ("closes", at) => channel.closes_ms = seconds(at),
            ("max", max) => channel.places_max = small(max),
            ("quota", quota) => {
                let (category, count) = quota.split_once('x').expect("quota=<category>x<count>");
                channel.quotas.push((u8::try_from(small(category)).unwrap(), small(count)));
            }
            _ => panic!("a channel has no {word}"),
        }
    }
    channel
}

fn promotion(code: &str, words: &[&str]) -> Promotion {
    let mut promotion = Promotion {
        code: code.to_owned(),
        discount: Discount::Share(0),
        categories: Vec::new(),
        uses_max: 0,
        uses_per_user_max: 0,
        places_min: 0,
        from_ms: 0,
        until_ms: 0,
        closed: false,
    };
    for word in words {
        match pair(word) {
            ("share", part) => promotion.discount = Discount::Share(small(part)),
            ("each", off) => promotion.discount = Discount::PerPlace(number(off)),
            ("once", off) => promotion.discount = Discount::PerBooking(number(off)),
            ("uses", max) => promotion.uses_max = small(max),
            ("own", max) => promotion.uses_per_user_max = small(max),
            ("least", least) => promotion.places_min = small(least),
            ("cat", category) => promotion.categories.push(u8::try_from(small(category)).unwrap()),
            ("from", at) => promotion.from_ms = seconds(at),
            ("until", at) => promotion.until_ms = seconds(at),
            _ => panic!("a promotion has no {word}"),
        }
    }
    promotion
}

pub(super) fn booking(text: &mut String, view: &BookingView) {
    if view.discount > 0 || !view.promotion.is_empty() {
        write!(text, "; {} off by {}", view.discount, view.promotion).unwrap();
    }
    if view.fees > 0 {
        write!(text, "; {} of fees", view.fees).unwrap();
    }
    if !view.types.is_empty() {
        write!(text, "; as {}", view.types.join(" ")).unwrap();
    }
    for line in &view.taxes {
        write!(text, "; {}", tax_line(line)).unwrap();
    }
    for (number, refund) in view.refunds.iter().enumerate() {
        for line in &refund.taxes {
            write!(text, "; of refund {number} {}", tax_line(line)).unwrap();
        }
    }
    if !view.channel.is_empty() {
        write!(text, "; through {}", view.channel).unwrap();
    }
}

pub(super) fn change(change: &TermsChange) -> String {
    match change {
        TermsChange::LimitsSet { limits } => format!("{limits:?}"),
        TermsChange::FeesSet { version } => format!("fees are version {version}"),
        TermsChange::DateMoved { from_ms, to_ms } => format!("moved from {from_ms} to {to_ms}"),
        TermsChange::RefundPolicySet { policy: None } => "nothing is taken back".to_owned(),
        TermsChange::RefundPolicySet { policy: Some(policy) } => format!("{policy:?}"),
        TermsChange::ChannelPut { channel } => format!("channel {channel}"),
        TermsChange::SeatsKept { channel, seats } => {
            format!("seats {} kept for {channel}", list(seats))
        }
        TermsChange::SeatsFreed { seats } => format!("seats {} kept no more", list(seats)),
        TermsChange::ChannelReleased { channel } => format!("{channel} gave all back"),
        TermsChange::CodesAdded { channel, count } => format!("{count} codes of {channel}"),
        TermsChange::CodesRevoked { count } => format!("{count} codes revoked"),
        TermsChange::PromotionAdded { code } => format!("promotion {code}"),
        TermsChange::PromotionClosed { code } => format!("promotion {code} closed"),
        TermsChange::PromotionApplied { booking, code } if code.is_empty() => {
            format!("{} has no promotion", name(*booking))
        }
        TermsChange::PromotionApplied { booking, code } => {
            format!("{} has promotion {code}", name(*booking))
        }
    }
}
