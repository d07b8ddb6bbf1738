//! Users and their accounts: no row is lost, stale or back from the dead, whether or not it was in memory.
//!
//! Owns: the record's format, and a model of all that belongs to one email address. Must not: talk to a cluster.
//!
//! One caller looks after an address, and repeats each request until it is decided. So the decided calls are a
//! sequential history, and the model knows the one right answer to each. This finds an address that is registered twice,
//! an ended session that is alive, a deleted user who comes back, and an acknowledged change that is gone.

use std::collections::BTreeSet;

use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::Violation;
use super::record::{self, End};

const CHECK: &str = "accounts";
/// The password hashes after registering, after a change, and after a reset.
pub const REGISTERED: &str = "registered";
pub const CHANGED: &str = "changed";
pub const RESET: &str = "reset";

/// A line of the record. Its subject is an email address.
pub type Line = record::Line<Ask, Answer, ()>;

/// A request. Users, sessions and organisations are numbered for each address. A request that names no user is for the
/// one who has the address.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ask {
    Register(u8),
    /// Registers at the same time as another user, who may be recorded later and have won.
    Race(u8),
    SetFirstName,
    SetLastName,
    StartSession(u8),
    /// Exchanges a session's first secret for its second. A repetition only tells if the session is alive.
    RotateSession(u8),
    EndSession(u8),
    ChangePassword,
    IssueVerifyLink,
    VerifyEmail,
    IssueResetLink,
    ResetPassword,
    GrantKey,
    RevokeKey,
    Join(u8),
    Delete,
    FindEmail,
    ReadUser(u8),
    ReadAccount(u8),
    ReadMemberships(u8),
    /// The rest is for the other rows that are read on demand. Each address has a seller and a name of its own.
    NumberReceipt(u8),
    ReadReceipt(u8),
    /// All shifts are those of one clerk, and stay open.
    OpenShift(u8),
    SetAttribute,
    /// Sets another attribute, on the condition that the first is there.
    ConfirmAttribute,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    Done,
    Alive(bool),
    Profile(Profile),
    Account(Account),
    Memberships(BTreeSet<u8>),
    /// The running number of a receipt, if it has one.
    Number(Option<u32>),
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Profile {
    pub user: u8,
    pub has_first_name: bool,
    pub has_last_name: bool,
    pub password_hash: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Account {
    pub passwords: u32,
    pub is_verified: bool,
    pub is_deleted: bool,
    pub sessions: BTreeSet<u8>,
    pub has_key: bool,
}

/// The user who has an address.
#[derive(Debug, Default)]
struct Holder {
    profile: Profile,
    account: Account,
    memberships: BTreeSet<u8>,
}

#[derive(Debug, Default)]
struct Address {
    holder: Option<Holder>,
    deleted: BTreeSet<u8>,
    /// In the order of their running numbers.
    receipts: Vec<u8>,
    has_shift: bool,
    has_attribute: bool,
}

pub fn refused(code: ErrorCode) -> End<Answer> {
    End::Refused(code.as_str().to_owned())
}

impl Address {
    fn learns_nothing_from(&self, ask: Ask, end: &End<Answer>) -> bool {
        match (ask, end) {
            (_, End::Undecided | End::Unknown) => true,
            (Ask::Race(_), _) => *end == refused(ErrorCode::EmailTaken),
            (Ask::ConfirmAttribute, _) => !self.has_attribute,
            _ => false,
        }
    }

    /// Carries a request out, and returns the right answer.
    fn answer(&mut self, ask: Ask) -> End<Answer> {
        let named = |user: u8| self.holder.as_ref().filter(|it| it.profile.user == user);
        let profile = |holder: Option<&Holder>| match holder {
            Some(holder) => End::Done(Answer::Profile(holder.profile.clone())),
            None => refused(ErrorCode::UserNotFound),
        };
        match ask {
            Ask::Register(user) | Ask::Race(user) => self.register(user),
            Ask::Delete => {
                self.deleted.extend(self.holder.take().map(|it| it.profile.user));
                End::Done(Answer::Done)
            }
            Ask::FindEmail => profile(self.holder.as_ref()),
            Ask::ReadUser(user) => profile(named(user)),
            Ask::ReadAccount(user) => {
                let empty =
                    Account { is_deleted: self.deleted.contains(&user), ..Account::default() };
                End::Done(Answer::Account(named(user).map_or(empty, |it| it.account.clone())))
            }
            Ask::ReadMemberships(user) => {
                let memberships = named(user).map(|it| it.memberships.clone());
                End::Done(Answer::Memberships(memberships.unwrap_or_default()))
            }
            Ask::NumberReceipt(receipt) => {
                self.receipts.push(receipt);
                End::Done(Answer::Done)
            }
            Ask::ReadReceipt(receipt) => {
                let found = (1..).zip(&self.receipts).find(|&(_, &it)| it == receipt);
                End::Done(Answer::Number(found.map(|(number, _)| number)))
            }
            Ask::OpenShift(_) if self.has_shift => refused(ErrorCode::ShiftOpen),
            Ask::OpenShift(_) => {
                self.has_shift = true;
                End::Done(Answer::Done)
            }
            Ask::SetAttribute | Ask::ConfirmAttribute => {
                self.has_attribute = true;
                End::Done(Answer::Done)
            }
            change => match &mut self.holder {
                Some(holder) => End::Done(holder.change(change)),
                None => refused(ErrorCode::UserNotFound),
            },
        }
    }

    fn register(&mut self, user: u8) -> End<Answer> {
        if self.holder.is_some() {
            return refused(ErrorCode::EmailTaken);
        }
        if self.deleted.contains(&user) {
            return refused(ErrorCode::IdempotencyKeyReused);
        }
        let profile = Profile { user, password_hash: REGISTERED.to_owned(), ..Profile::default() };
        self.holder = Some(Holder { profile, ..Holder::default() });
        End::Done(Answer::Done)
    }
}

impl Holder {
    fn change(&mut self, ask: Ask) -> Answer {
        let account = &mut self.account;
        match ask {
            Ask::SetFirstName => self.profile.has_first_name = true,
            Ask::SetLastName => self.profile.has_last_name = true,
            Ask::StartSession(session) => drop(account.sessions.insert(session)),
            Ask::RotateSession(session) => {
                return Answer::Alive(account.sessions.contains(&session));
            }
            Ask::EndSession(session) => drop(account.sessions.remove(&session)),
            Ask::ChangePassword => self.set_password(CHANGED),
            Ask::VerifyEmail => account.is_verified = true,
            Ask::ResetPassword => {
                (account.is_verified, account.has_key) = (true, false);
                self.set_password(RESET);
            }
            Ask::GrantKey => account.has_key = true,
            Ask::RevokeKey => account.has_key = false,
            Ask::Join(organisation) => drop(self.memberships.insert(organisation)),
            // A link shows only when it is used, and `Address` answers the rest.
            Ask::IssueVerifyLink
            | Ask::IssueResetLink
            | Ask::Register(_)
            | Ask::Race(_)
            | Ask::Delete
            | Ask::FindEmail
            | Ask::ReadUser(_)
            | Ask::ReadAccount(_)
            | Ask::ReadMemberships(_)
            | Ask::NumberReceipt(_)
            | Ask::ReadReceipt(_)
            | Ask::OpenShift(_)
            | Ask::SetAttribute
            | Ask::ConfirmAttribute => {}
        }
        Answer::Done
    }

    fn set_password(&mut self, hash: &str) {
        hash.clone_into(&mut self.profile.password_hash);
        self.account.passwords += 1;
        self.account.sessions.clear();
    }
}

/// Returns the first wrong answer about each address.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut found = Vec::new();
    for (email, record) in record::by_event(lines) {
        let mut address = Address::default();
        for call in record.calls {
            if address.learns_nothing_from(call.ask, &call.end) {
                continue;
            }
            let right = address.answer(call.ask);
            if call.end != right {
                let (ask, at, end) = (call.ask, call.end_ns, &call.end);
                let what = format!("{email}: {ask:?} at {at} ns gave {end:?}, expected {right:?}");
                found.push(
                    Violation::new(CHECK, what)
                        .at(at)
                        .with_state([(email, format!("{address:?}"))]),
                );
                break;
            }
        }
    }
    found
}
