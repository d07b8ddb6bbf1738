//! Facts by which access is withdrawn: the kinds of users, the versions of a booking's links and codes, and the authors
//! of an organisation's grants. They are stored from cluster version 3 on.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rowlock_proto::ids::{RequestKey, UserId};

use crate::limits::required;
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// The kind of a user. Only accounts can sign in.
#[derive(Clone, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = UserKind)]
#[non_exhaustive]
pub enum UserKind {
    Account,
    /// Stands for an email address, and lists the orders that guests made with it.
    Guest,
    /// Holds one ticket that was sent to an address without an account.
    Friend {
        sender: UserId,
        address: String,
    },
}

// Hides the address, which must not appear in logs.
impl std::fmt::Debug for UserKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Account => "Account",
            Self::Guest => "Guest",
            Self::Friend { .. } => "Friend { .. }",
        })
    }
}

impl UserKind {
    pub(crate) fn check_added(&self, name: &str) -> Result<(), Refusal> {
        required("name", name)?;
        if !name.contains(' ') {
            return Err(invalid("name must contain a space, so that it is no email address"));
        }
        match self {
            Self::Account => Err(invalid("add-user can't create an account; use register-user")),
            Self::Guest => Ok(()),
            Self::Friend { address, .. } => required("address", address),
        }
    }
}

/// What a seller's correction of a buyer does to the unused tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(enumeration = Correction)]
#[non_exhaustive]
pub enum Correction {
    /// The codes stay valid. Only for desk sales.
    KeepCodes,
    /// Tickets that others hold return to the buyer, and all get new codes.
    RecallTickets,
}

/// The reason for which a ticket's code was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(enumeration = ReplacementCause)]
#[non_exhaustive]
pub enum ReplacementCause {
    /// The ticket went to another holder.
    Transferred,
    /// New codes were requested.
    Renewed,
    /// The buyer's email address was changed.
    AddressChanged,
    /// The organiser returned the ticket to its buyer.
    Recalled,
    /// The cause is not recorded, or is one of a later release.
    #[wire(other)]
    Unspecified,
}

/// A code that is no longer valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Replacement)]
#[non_exhaustive]
pub struct Replacement {
    pub place: u32,
    /// The ticket's version in the code.
    pub version: u32,
    pub cause: ReplacementCause,
}

/// Replaced codes of one ticket whose causes are kept.
const REPLACEMENTS_MAX: usize = 4;

/// A replaced code whose visitor is still inside. It admits nobody, but they can leave with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = EntryCode)]
#[non_exhaustive]
pub struct EntryCode {
    pub place: u32,
    /// The ticket's version in the code.
    pub version: u32,
}

impl EntryCode {
    #[doc(hidden)]
    pub const fn new(place: u32, version: u32) -> Self {
        Self { place, version }
    }
}

/// The links and codes of a booking that have ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = BookingAccess, or_default)]
#[non_exhaustive]
pub struct BookingAccess {
    /// Secret links to the booking are valid only if they were made for this version.
    pub link_version: u32,
    /// Key of the request for new codes that raised `link_version`, if one did.
    pub link_key: Option<RequestKey>,
    /// The last four replaced codes of each ticket.
    pub replacements: Vec<Replacement>,
    /// True if the buyer's email address was deleted. It is derived for answers, and stored as false.
    pub address_deleted: bool,
    /// They are derived for answers, and stored with the records of the doors.
    pub entry_codes: Vec<EntryCode>,
}

impl Encode for BookingAccess {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self { link_version, link_key, replacements, address_deleted, entry_codes: _ } = self;
        (link_version, link_key, replacements, address_deleted).encode(encoder)
    }
}

impl<C> Decode<C> for BookingAccess {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (link_version, link_key, replacements, address_deleted) = Decode::decode(decoder)?;
        Ok(Self { link_version, link_key, replacements, address_deleted, entry_codes: Vec::new() })
    }
}

impl BookingAccess {
    /// Returns the version of the code with which a ticket's visitor came in, if it was replaced since.
    pub fn entry_version(&self, place: u32) -> Option<u32> {
        self.entry_codes.iter().find(|code| code.place == place).map(|code| code.version)
    }

    /// Returns why the code with this version of a ticket was replaced.
    pub fn cause(&self, place: u32, version: u32) -> ReplacementCause {
        let found = self.replacements.iter().find(|it| (it.place, it.version) == (place, version));
        found.map_or(ReplacementCause::Unspecified, |it| it.cause)
    }

    #[doc(hidden)]
    pub fn note_replacement(&mut self, place: u32, version: u32, cause: ReplacementCause) {
        // Versions skip ahead after a restore, so the entries are counted. The oldest comes first.
        let is_own = |replaced: &Replacement| replaced.place == place;
        let count = self.replacements.iter().filter(|replaced| is_own(replaced)).count();
        if count >= REPLACEMENTS_MAX
            && let Some(oldest) = self.replacements.iter().position(is_own)
        {
            self.replacements.remove(oldest);
        }

        self.replacements.push(Replacement { place, version, cause });
    }
}

/// A way into an organisation that a member can open for others.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, FromWire, IntoWire,
)]
#[wire(enumeration = GrantKind)]
#[non_exhaustive]
pub enum GrantKind {
    Invitation,
    ApiKey,
    Webhook,
    /// A kind of a later release.
    #[wire(other)]
    Unspecified,
}

/// The user who created an invitation, an API key or a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Grant)]
#[non_exhaustive]
pub struct Grant {
    pub kind: GrantKind,
    pub id: u128,
    pub author: UserId,
}

impl Grant {
    #[doc(hidden)]
    pub const fn new(kind: GrantKind, id: u128, author: UserId) -> Self {
        Self { kind, id, author }
    }
}
