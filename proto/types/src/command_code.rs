//! The columns of the table of commands in `command.rs`, and the code that follows from it.
//!
//! A new command needs one line there, and nothing in the core's codec or in the node:
//!
//! ```text
//! code "name" tag => Variant { fields in stored order } since V5, growth, event, rows;
//! ```
//!
//! - A change names its command by `code` and `name`.
//! - `since` names the cluster version that brought the command. Commands of version 1 have none.
//! - `growth` says whether a shard that is short of disk space refuses it: see [`Growth`].
//! - `event` is the event that must be in memory, and `rows` are all other rows that the rule may read, whatever the
//!   state is. A rule that uses more halts its replica.
//!
//! The last three have no default, and a command without a line does not compile.
//!
//! The log has the tag, then the fields. A command of a group has the group's tag first. Codes, names, tags and the
//! order of fields are formats: they never change, and no number is used twice.
//!
//! `RequestStep`, `IfHeld` and `WithSharedSeats` have no line, since they take their columns from the command inside
//! them. Their tags, `STEP_TAG`, `IF_HELD_TAG` and `SHARED_SEATS_TAG`, are reserved.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};

/// Numeric code of a command type. It is 0 in changes that were stored before the feed recorded commands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct CommandCode(pub u16);

/// Whether a shard that is short of disk space takes a command. Every command takes space in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Growth {
    /// Begins something new, which commits the shard to further writes: a booking, a payment, a position in a queue,
    /// something to sell, or an account.
    Grows,
    /// Finishes, undoes or administers what exists, and is worth the reserve. A payment that has begun must end, in
    /// seats or in a refund (P6); a desk has taken the money already; and much background work frees space.
    Upkeep,
}

/// Tag of a step, which its origin and the command inside it follow.
pub(crate) const STEP_TAG: u32 = 81;
/// Tag of `IfHeld`, which the contents and the command inside it follow. A step may contain it.
pub(crate) const IF_HELD_TAG: u32 = 83;
/// Tag of `WithSharedSeats`, which the channels and the command inside it follow. A step may contain it.
pub(crate) const SHARED_SEATS_TAG: u32 = 137;

macro_rules! since {
    () => {
        ClusterVersion::V1
    };
    ($version:ident) => {
        ClusterVersion::$version
    };
}

macro_rules! commands {
    (
        $($code:literal $name:literal $tag:literal => $variant:ident { $($field:ident $(as $form:ident)?),* }
            $(since $since:ident)?, $growth:ident, $subject:expr, $rows:expr;)*
        $(group $group_tag:literal => $group:ident($enum:ident) {
            $($g_code:literal $g_name:literal $g_tag:literal => $g_variant:ident {
                $($g_field:ident $(as $g_form:ident)?),*
            } $(since $g_since:ident)?, $g_growth:ident, $g_subject:expr, $g_rows:expr;)*
        })*
        legacy { $($l_code:literal $l_name:literal $l_tags:pat => $l_variant:pat,
            $l_growth:ident, $l_subject:expr, $l_rows:expr;)* }
    ) => {
        impl CommandCode {
            /// The codes of all commands.
            pub const ALL: &[Self] = &[$(Self($code),)* $($(Self($g_code),)*)* $(Self($l_code),)*];

            /// Returns the command's name, or an empty string for an unknown code.
            pub const fn name(self) -> &'static str {
                match self.0 {
                    $($code => $name,)*
                    $($($g_code => $g_name,)*)*
                    $($l_code => $l_name,)*
                    _ => "",
                }
            }
        }

        #[expect(unused_variables, reason = "a column uses only some fields")]
        impl CommandKind {
            pub const fn code(&self) -> CommandCode {
                CommandCode(match self {
                    $(Self::$variant { .. } => $code,)*
                    $($(Self::$group($enum::$g_variant { .. }) => $g_code,)*)*
                    $($l_variant => $l_code,)*
                    Self::RequestStep { kind, .. } | Self::IfHeld { kind, .. }
                    | Self::WithSharedSeats { kind, .. } => kind.code().0,
                })
            }

            /// Returns the cluster version that brought the command.
            pub const fn since(&self) -> ClusterVersion {
                match self {
                    $(Self::$variant { .. } => since!($($since)?),)*
                    $($(Self::$group($enum::$g_variant { .. }) => since!($($g_since)?),)*)*
                    $($l_variant => ClusterVersion::V1,)*
                    Self::RequestStep { kind, .. } | Self::IfHeld { kind, .. } => match kind.since() {
                        later if later.number() > ClusterVersion::V3.number() => later,
                        _ => ClusterVersion::V3,
                    },
                    Self::WithSharedSeats { .. } => ClusterVersion::V4,
                }
            }

            pub const fn growth(&self) -> Growth {
                match self {
                    $(Self::$variant { .. } => Growth::$growth,)*
                    $($(Self::$group($enum::$g_variant { .. }) => Growth::$g_growth,)*)*
                    $($l_variant => Growth::$l_growth,)*
                    Self::RequestStep { kind, .. } | Self::IfHeld { kind, .. }
                    | Self::WithSharedSeats { kind, .. } => kind.growth(),
                }
            }

            /// Returns the event that the command needs in memory. Returns `None` if it needs no event, or only events
            /// with live holds, which are always in memory.
            pub const fn subject(&self) -> Option<Subject> {
                match self {
                    $(Self::$variant { $($field),* } => $subject,)*
                    $($(Self::$group($enum::$g_variant { $($g_field),* }) => $g_subject,)*)*
                    $($l_variant => $l_subject,)*
                    Self::RequestStep { kind, .. } | Self::IfHeld { kind, .. }
                    | Self::WithSharedSeats { kind, .. } => kind.subject(),
                }
            }

            /// Calls `want` with all rows that the command may read, except the number of its event.
            pub fn for_each_row(&self, mut want: impl FnMut(Wanted)) {
                match self {
                    $(Self::$variant { $($field),* } => $rows.into_iter().for_each(want),)*
                    $($(Self::$group($enum::$g_variant { $($g_field),* }) => $g_rows.into_iter().for_each(want),)*)*
                    $($l_variant => $l_rows.into_iter().for_each(want),)*
                    Self::RequestStep { origin, kind } => {
                        want(Wanted::Journal(origin.request));
                        kind.for_each_row(want);
                    }
                    Self::IfHeld { kind, .. } | Self::WithSharedSeats { kind, .. } => kind.for_each_row(want),
                }
            }

            /// Encodes the command in its log format. `legacy` encodes the commands in the table's `legacy` section.
            pub fn encode_with<E: Encoder>(
                &self,
                encoder: &mut E,
                legacy: impl FnOnce(&Self, &mut E) -> Result<(), EncodeError>,
            ) -> Result<(), EncodeError> {
                match self {
                    $(Self::$variant { $($field),* } => {
                        u32::encode(&$tag, encoder)?;
                        $($($form)?($field).encode(encoder)?;)*
                    })*
                    $($(Self::$group($enum::$g_variant { $($g_field),* }) => {
                        <[u32; 2]>::encode(&[$group_tag, $g_tag], encoder)?;
                        $($($g_form)?($g_field).encode(encoder)?;)*
                    })*)*
                    $($l_variant => legacy(self, encoder)?,)*
                    Self::RequestStep { origin, kind } => {
                        (STEP_TAG, origin).encode(encoder)?;
                        kind.encode_with(encoder, legacy)?;
                    }
                    Self::IfHeld { contents, kind } => {
                        (IF_HELD_TAG, contents).encode(encoder)?;
                        kind.encode_with(encoder, legacy)?;
                    }
                    Self::WithSharedSeats { channels, kind } => {
                        (SHARED_SEATS_TAG, channels).encode(encoder)?;
                        kind.encode_with(encoder, legacy)?;
                    }
                }
                Ok(())
            }

            /// Decodes a command. `legacy` gets the tags of a command in the table's `legacy` section, and decodes its
            /// fields.
            pub fn decode_with<D: Decoder>(
                decoder: &mut D,
                legacy: impl FnOnce((u32, u32), &mut D) -> Result<Self, DecodeError>,
            ) -> Result<Self, DecodeError> {
                let tag = u32::decode(decoder)?;
                if tag != STEP_TAG {
                    return Self::decode_after(tag, decoder, legacy);
                }
                let (origin, tag) = Decode::decode(decoder)?;
                Ok(Self::RequestStep { origin, kind: Box::new(Self::decode_after(tag, decoder, legacy)?) })
            }

            #[expect(unused_parens, reason = "they belong to the optional form")]
            fn decode_after<D: Decoder>(
                tag: u32,
                decoder: &mut D,
                legacy: impl FnOnce((u32, u32), &mut D) -> Result<Self, DecodeError>,
            ) -> Result<Self, DecodeError> {
                let in_group = [$($group_tag),*].contains(&tag);
                let tags = (tag, if in_group { u32::decode(decoder)? } else { 0 });
                // A tag that is used twice makes an arm unreachable, which the compiler reports.
                match tags {
                    (STEP_TAG, _) => Err(DecodeError::Other("a step contains another step")),
                    (IF_HELD_TAG, _) => match Decode::decode(decoder)? {
                        (_, IF_HELD_TAG) => Err(DecodeError::Other("a condition contains another condition")),
                        (contents, tag) => {
                            Ok(Self::IfHeld { contents, kind: Box::new(Self::decode_after(tag, decoder, legacy)?) })
                        }
                    },
                    (SHARED_SEATS_TAG, _) => match Decode::decode(decoder)? {
                        (_, IF_HELD_TAG | SHARED_SEATS_TAG) => Err(DecodeError::Other("shared seats contain no exchange")),
                        (channels, tag) => {
                            Ok(Self::WithSharedSeats { channels, kind: Box::new(Self::decode_after(tag, decoder, legacy)?) })
                        }
                    },
                    $($l_tags)|* => legacy(tags, decoder),
                    $(($tag, _) => {
                        $(let $($form)?($field) = Decode::decode(decoder)?;)*
                        Ok(Self::$variant { $($field),* })
                    })*
                    $($(($group_tag, $g_tag) => {
                        $(let $($g_form)?($g_field) = Decode::decode(decoder)?;)*
                        Ok(Self::$group($enum::$g_variant { $($g_field),* }))
                    })*)*
                    _ => Err(DecodeError::OtherString(format!("unknown command type {tags:?}"))),
                }
            }
        }
    };
}

pub(crate) use {commands, since};

/// Stores a random 128-bit number as 16 bytes, like an id. bincode would write a variable-length integer.
#[derive(Debug)]
pub struct Raw<T>(pub T);

impl Encode for Raw<&u128> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.to_be_bytes().encode(encoder)
    }
}

impl<Context> Decode<Context> for Raw<u128> {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Decode::decode(decoder).map(u128::from_be_bytes).map(Self)
    }
}

impl Encode for Raw<&Option<u128>> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.as_ref().map(Raw).encode(encoder)
    }
}

impl<Context> Decode<Context> for Raw<Option<u128>> {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(Self(Option::<Raw<u128>>::decode(decoder)?.map(|Raw(number)| number)))
    }
}
