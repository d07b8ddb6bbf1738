//! Organisations, called firms: their members and roles, and what users heard of them.

use rowlock_proto::error_code::ErrorCode;

use super::webhooks::{Lead, News, Ring, Wire, lay, ring};
use super::{Model, Said, no};

const PEOPLE: usize = 256;
const LETTERS: usize = 64;
const BADGES: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hat {
    Boss,
    Manager,
    Seller,
    Door,
}

/// Secrets are numbers here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    pub number: u8,
    pub secret: u8,
    pub hat: Hat,
    pub until_ms: u64,
    sealed: bool,
}

/// A program that works for a firm: its number, its secret, and until when.
pub type Badge = (u8, (u8, u64));

#[derive(Clone, Debug)]
pub struct Firm {
    pub number: u64,
    pub name: String,
    pub language: String,
    pub since_ms: u64,
    pub people: Vec<(u64, Hat)>,
    pub badges: Vec<Badge>,
    pub wires: Vec<Wire>,
    /// Numbers of revoked badges and of cut wires: neither is ever reused.
    lost: Vec<u8>,
    cut: Vec<u8>,
    letters: Vec<Letter>,
}

/// Membership of a user in a firm, at a revision of the firm's shard.
pub type Rumour = (u64, u64, u64);

#[derive(Clone, Debug)]
pub enum FirmDeed {
    Found { owner: u64, name: String },
    Rename { name: String },
    Speak(String),
    Write { number: u8, secret: u8, hat: Hat, ms: u64 },
    Burn { number: u8 },
    ComeIn { number: u8, secret: u8, user: u64 },
    Dress { user: u64, hat: Hat },
    SendOff { user: u64 },
    Pin { number: u8, to: Option<(u8, u64)> },
    Whisper { user: u64, at: u64, is_in: bool },
    Lay { number: u8, lead: Option<Lead> },
    Ring { number: u8, shard: u32, news: News, rings: Vec<Ring> },
}

#[derive(Clone, Debug)]
pub struct FirmAsk {
    pub firm: u64,
    /// The acting user; 0: the cluster itself.
    pub by: u64,
    pub deed: FirmDeed,
}

impl Firm {
    /// Returns the invitations that can still be accepted.
    pub fn good_letters(&self, now: u64) -> Vec<Letter> {
        let good = self.letters.iter().filter(|it| it.sealed && it.until_ms > now);
        let mut good: Vec<Letter> = good.cloned().collect();
        good.sort_by_key(|letter| letter.number);
        good
    }

    fn hat_of(&self, user: u64) -> Option<Hat> {
        self.people.iter().find(|(person, _)| *person == user).map(|(_, hat)| *hat)
    }

    fn is_only_boss(&self, user: u64) -> bool {
        let others = self.people.iter().filter(|(person, _)| *person != user);
        let mut other_hats = others.map(|(_, hat)| *hat);
        self.hat_of(user) == Some(Hat::Boss) && !other_hats.any(|hat| hat == Hat::Boss)
    }

    fn write(&mut self, now: u64, number: u8, secret: u8, hat: Hat, ms: u64) -> Said {
        self.letters.retain(|it| it.until_ms > now);
        if let Some(letter) = self.letters.iter().find(|it| it.number == number) {
            let same = letter.secret == secret;
            return if same { Said::Done } else { no(ErrorCode::IdempotencyKeyReused) };
        }
        if self.letters.iter().filter(|it| it.sealed).count() == LETTERS {
            return Said::Refused(ErrorCode::OrganisationFull, Vec::new(), 64);
        }
        self.letters.push(Letter { number, secret, hat, until_ms: now + ms, sealed: true });
        Said::Done
    }

    fn come_in(&mut self, now: u64, number: u8, secret: u8, user: u64) -> Said {
        let is_in = self.hat_of(user).is_some();
        let crowd = self.people.len();
        let its =
            |it: &&mut Letter| (it.number, it.secret) == (number, secret) && it.until_ms > now;
        match self.letters.iter_mut().find(its) {
            None => no(ErrorCode::InvitationUnknown),
            Some(letter) if !letter.sealed && is_in => Said::Done,
            Some(letter) if !letter.sealed => no(ErrorCode::InvitationUnknown),
            Some(_) if !is_in && crowd == PEOPLE => {
                Said::Refused(ErrorCode::OrganisationFull, Vec::new(), 256)
            }
            Some(letter) if crowd == 0 && letter.hat != Hat::Boss => no(ErrorCode::LastOwner),
            Some(letter) => {
                letter.sealed = false;
                if !is_in {
                    self.people.push((user, letter.hat));
                }
                Said::Done
            }
        }
    }

    fn dress(&mut self, user: u64, hat: Hat) -> Said {
        if self.hat_of(user).is_none() {
            return no(ErrorCode::MemberNotFound);
        }
        if self.is_only_boss(user) && hat != Hat::Boss {
            return no(ErrorCode::LastOwner);
        }
        self.people.retain(|(person, _)| *person != user);
        self.people.push((user, hat));
        Said::Done
    }

    fn send_off(&mut self, user: u64, by: u64) -> Said {
        let alone = self.people.len() == 1;
        if self.is_only_boss(user) && !(alone && by == 0) {
            return no(ErrorCode::LastOwner);
        }
        let goes = self.hat_of(user).is_some();
        self.people.retain(|(person, _)| *person != user);
        if goes && self.people.is_empty() {
            self.lost.extend(self.badges.drain(..).map(|(number, _)| number));
            self.cut.extend(self.wires.drain(..).map(|wire| wire.number));
        }
        Said::Done
    }

    fn pin(&mut self, number: u8, to: Option<(u8, u64)>) -> Said {
        let known = self.badges.iter().find(|(of, _)| *of == number).map(|(_, to)| *to);
        match (known, to) {
            (None, Some(_)) if self.lost.contains(&number) => {
                return no(ErrorCode::IdempotencyKeyReused);
            }
            (None, Some(_)) if self.badges.len() == BADGES => {
                return Said::Refused(ErrorCode::ApiKeyLimitReached, Vec::new(), 16);
            }
            (None, Some(to)) => self.badges.push((number, to)),
            (Some(known), Some(to)) if known != to => return no(ErrorCode::IdempotencyKeyReused),
            (Some(_), None) => {
                self.badges.retain(|(of, _)| *of != number);
                self.lost.push(number);
            }
            (Some(_), Some(_)) | (None, None) => {}
        }
        Said::Done
    }

    fn lay(&mut self, now: u64, number: u8, lead: Option<Lead>) -> Said {
        if lead.is_some() && self.cut.contains(&number) {
            return no(ErrorCode::IdempotencyKeyReused);
        }
        if lead.is_none() && self.wires.iter().any(|wire| wire.number == number) {
            self.cut.push(number);
        }
        lay(&mut self.wires, now, number, lead)
    }
}

impl Model {
    fn found(&mut self, number: u64, by: u64, owner: u64, name: &str) -> Said {
        if by != owner && by != 0 {
            return no(ErrorCode::NotAllowed);
        }
        if let Some(firm) = self.firms.iter().find(|it| it.number == number) {
            let same = firm.name == name;
            return if same { Said::Done } else { no(ErrorCode::IdempotencyKeyReused) };
        }
        self.firms.push(Firm {
            number,
            name: name.to_owned(),
            language: String::new(),
            since_ms: self.clock_ms,
            people: vec![(owner, Hat::Boss)],
            badges: Vec::new(),
            wires: Vec::new(),
            lost: Vec::new(),
            cut: Vec::new(),
            letters: Vec::new(),
        });
        Said::Done
    }

    fn whisper(&mut self, by: u64, (user, firm, at): Rumour, is_in: bool) -> Said {
        if by != 0 {
            return no(ErrorCode::NotAllowed);
        }
        if self.tenants.iter().any(|it| it.user == user && it.gone) {
            return Said::Done;
        }
        let about = |it: &Rumour| (it.0, it.1) == (user, firm);
        if self.rumours.iter().any(|it| about(it) && it.2 >= at) {
            return Said::Done;
        }
        self.rumours.retain(|it| !about(it));
        if is_in {
            self.rumours.push((user, firm, at));
        }
        Said::Done
    }

    pub(super) fn firm(&mut self, ask: &FirmAsk) -> Said {
        let (now, by) = (self.clock_ms, ask.by);
        match &ask.deed {
            FirmDeed::Found { owner, name } => return self.found(ask.firm, by, *owner, name),
            FirmDeed::Whisper { user, at, is_in } => {
                return self.whisper(by, (*user, ask.firm, *at), *is_in);
            }
            _ => {}
        }
        let Some(firm) = self.firms.iter_mut().find(|it| it.number == ask.firm) else {
            return no(ErrorCode::OrganisationNotFound);
        };
        let own_business = match &ask.deed {
            FirmDeed::ComeIn { user, .. } => {
                if by != *user && by != 0 {
                    return no(ErrorCode::NotAllowed);
                }
                true
            }
            FirmDeed::SendOff { user } => by == *user,
            FirmDeed::Ring { .. } if by != 0 => return no(ErrorCode::NotAllowed),
            _ => false,
        };
        if !own_business && by != 0 && firm.hat_of(by) != Some(Hat::Boss) {
            return no(ErrorCode::NotAllowed);
        }
        match &ask.deed {
            FirmDeed::Found { .. } | FirmDeed::Whisper { .. } => unreachable!("answered above"),
            FirmDeed::Rename { name } => {
                name.clone_into(&mut firm.name);
                Said::Done
            }
            FirmDeed::Speak(language) => {
                language.clone_into(&mut firm.language);
                Said::Done
            }
            FirmDeed::Write { number, secret, hat, ms } => {
                firm.write(now, *number, *secret, *hat, *ms)
            }
            FirmDeed::Burn { number } => {
                let its = firm.letters.iter_mut().filter(|it| it.number == *number);
                its.for_each(|letter| letter.sealed = false);
                Said::Done
            }
            FirmDeed::ComeIn { number, secret, user } => firm.come_in(now, *number, *secret, *user),
            FirmDeed::Dress { user, hat } => firm.dress(*user, *hat),
            FirmDeed::SendOff { user } => firm.send_off(*user, by),
            FirmDeed::Pin { number, to } => firm.pin(*number, *to),
            FirmDeed::Lay { number, lead } => firm.lay(now, *number, *lead),
            FirmDeed::Ring { number, shard, news, rings } => {
                if let Some(wire) = firm.wires.iter_mut().find(|wire| wire.number == *number) {
                    ring(wire, now, *shard, *news, rings);
                }
                Said::Done
            }
        }
    }
}
