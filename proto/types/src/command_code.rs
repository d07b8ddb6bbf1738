//! The table of commands: the code and the name by which a change names its command, and the layout in the log.
//!
//! A new command needs one line here, and nothing in the core's codec:
//!
//! ```text
//! code "name" tag => Variant { fields in stored order } since V3,
//! ```
//!
//! `since` names the cluster version that brought the command. Commands of version 1 have none.
//!
//! The log has the tag, then the fields. A command of a group has the group's tag first. Codes, names, tags and the
//! order of fields are formats: an existing line never changes, and no number is used twice.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rowlock_proto::version::ClusterVersion;

use crate::doors::DoorCommand;
use crate::risk::RiskCommand;
use crate::{
    AccountCommand, CommandKind, ConsumerCommand, LifeCommand, MoneyCommand, OrganisationCommand,
    QueueCommand, TermsCommand, UserListCommand, WaitlistCommand,
};

/// Numeric code of a command type. It is 0 in changes that were stored before the feed recorded commands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct CommandCode(pub u16);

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
            $(since $since:ident)?,)*
        $(group $group_tag:literal => $group:ident($enum:ident) {
            $($g_code:literal $g_name:literal $g_tag:literal => $g_variant:ident {
                $($g_field:ident $(as $g_form:ident)?),*
            } $(since $g_since:ident)?,)*
        })*
        legacy { $($l_code:literal $l_name:literal $l_tags:pat => $l_variant:pat,)* }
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

        impl CommandKind {
            pub const fn code(&self) -> CommandCode {
                CommandCode(match self {
                    $(Self::$variant { .. } => $code,)*
                    $($(Self::$group($enum::$g_variant { .. }) => $g_code,)*)*
                    $($l_variant => $l_code,)*
                })
            }

            /// Returns the cluster version that brought the command.
            pub const fn since(&self) -> ClusterVersion {
                match self {
                    $(Self::$variant { .. } => since!($($since)?),)*
                    $($(Self::$group($enum::$g_variant { .. }) => since!($($g_since)?),)*)*
                    $($l_variant)|* => ClusterVersion::V1,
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
                    $($l_variant)|* => legacy(self, encoder)?,
                }
                Ok(())
            }

            /// Decodes a command. `legacy` gets the tags of a command in the table's `legacy` section, and decodes its
            /// fields.
            #[expect(unused_parens, reason = "they belong to the optional form")]
            pub fn decode_with<D: Decoder>(
                decoder: &mut D,
                legacy: impl FnOnce((u32, u32), &mut D) -> Result<Self, DecodeError>,
            ) -> Result<Self, DecodeError> {
                let tag = u32::decode(decoder)?;
                let in_group = [$($group_tag),*].contains(&tag);
                let tags = (tag, if in_group { u32::decode(decoder)? } else { 0 });
                // A tag that is used twice makes an arm unreachable, which the compiler reports.
                match tags {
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

commands! {
    1 "hold-seats" 0 => HoldSeats { event, seats },
    2 "release-hold" 1 => ReleaseHold { booking },
    3 "begin-payment" 2 => BeginPayment { booking, amount },
    4 "attach-intent" 3 => AttachIntent { booking, attempt, intent },
    5 "confirm-payment" 4 => ConfirmPayment { booking, attempt, intent },
    6 "fail-payment" 5 => FailPayment { booking, attempt, reason },
    7 "expire-due" 6 => ExpireDue { max },
    8 "put-seat-map-part" 7 => PutSeatMapPart { map, part, parts, data },
    12 "publish-event" 11 => PublishEvent { event },
    13 "cancel-event" 12 => CancelEvent { event },
    14 "register-user" 13 => RegisterUser { user, doc },
    15 "update-user" 14 => UpdateUser { user, patch },
    16 "checksum" 15 => Checksum { nonce },
    18 "extend-hold" 17 => ExtendHold { booking },
    19 "release-places" 18 => ReleasePlaces { booking, places },
    20 "block-seats" 19 => BlockSeats { event, seats, reason },
    21 "unblock-seats" 20 => UnblockSeats { event, seats },
    23 "settle-refund" 22 => SettleRefund { booking, refund, reference },
    24 "transfer-ticket" 23 => TransferTicket { booking, place, version, to },
    25 "redeem-ticket" 24 => RedeemTicket { booking, place, version, door },
    26 "unredeem-ticket" 25 => UnredeemTicket { booking, place },
    27 "block-places" 38 => BlockPlaces { event, area, count, reason },
    28 "set-buyer" 45 => SetBuyer { booking, buyer },
    301 "set-buyer-rules" 56 => SetBuyerRules { event, rules } since V2,
    302 "note-account-address" 57 => NoteAccountAddress { booking, email } since V2,
    330 "import-orders" 66 => ImportOrders { event, orders } since V2,
    350 "set-attributes" 70 => SetAttributes { holder, patch } since V2,
    370 "collect-accounts" 80 => CollectAccounts { users } since V2,
    236 "set-cluster-record" 46 => SetClusterRecord { epoch, record },
    270 "raise-version" 48 => RaiseVersion { version } since V2,

    group 26 => Queue(QueueCommand) {
        100 "open-queue" 0 => Open { event, rules },
        101 "set-admission" 1 => SetAdmission { event, admission },
        102 "join-queue" 2 => Join { event },
        103 "leave-queue" 3 => Leave { event },
        104 "fix-public-value" 4 => FixPublicValue { event, value },
        105 "reveal-secret" 5 => Reveal { event, secret },
        106 "step-queue" 6 => Step { event },
        107 "close-queue" 7 => Close { event },
    }

    group 27 => Life(LifeCommand) {
        120 "pause-sales" 0 => Pause { event, reason },
        121 "resume-sales" 1 => Resume { event },
        122 "end-sales" 2 => End { event },
        123 "set-sale-end" 3 => SetEnd { event, ends_ms },
        124 "tend-events" 4 => Tend { max },
        125 "collect" 5 => Collect { event, max },
        207 "set-times" 6 => SetTimes { event, doors_before_ms, lasts_ms },
        280 "schedule-cancellation" 7 => ScheduleCancellation { event, grace_ms } since V2,
        281 "revoke-cancellation" 8 => RevokeCancellation { event } since V2,
        290 "reschedule-event" 20 => Reschedule { event, from_ms, to_ms, days } since V2,
        291 "set-desk-sale-end" 21 => SetDeskEnd { event, ends_ms } since V2,
    }

    group 28 => Door(DoorCommand) {
        140 "void-ticket" 0 => Void { booking, place, reason },
        141 "merge-scans" 1 => Merge { event, scans },
        320 "check-out-ticket" 36 => CheckOut { booking, place, seen_ms } since V2,
    }

    group 29 => Money(MoneyCommand) {
        150 "confirm-direct" 0 => ConfirmDirect { booking, sale },
        151 "commit-authorized" 1 => CommitAuthorized { booking, attempt, intent },
        152 "mark-chargeback" 2 => MarkChargeback { booking, order },
        153 "reverse-chargeback" 3 => ReverseChargeback { booking, reference },
        230 "keep-paper" 7 => KeepPaper { booking, paper },
        275 "record-refund" 9 => RecordRefund { booking, refund } since V2,
        310 "refund-booking" 30 => RefundBooking { booking, order } since V2,
        311 "settle-at-desk" 31 => SettleAtDesk { booking, refund, paid } since V2,
    }

    group 30 => Consumer(ConsumerCommand) {
        160 "register-consumer" 0 => Register { name, after },
        161 "lease-consumer" 1 => Lease { name, holder, ttl_ms },
        162 "acknowledge-changes" 2 => Acknowledge { name, holder, lease, revision },
        163 "yield-consumer" 3 => Yield { name, holder, lease },
        164 "unregister-consumer" 4 => Unregister { name },
    }

    group 31 => Waitlist(WaitlistCommand) {
        145 "set-waitlist" 0 => Set { event, rules },
        146 "join-waitlist" 1 => Join { event, wish },
        147 "leave-waitlist" 2 => Leave { event, entry },
        148 "accept-offer" 3 => Accept { event, entry },
    }

    group 32 => Terms(TermsCommand) {
        170 "set-limits" 0 => SetLimits { event, limits },
        171 "set-fees" 1 => SetFees { event, fees },
        172 "reprice" 2 => Reprice { event, prices },
        173 "put-channel" 3 => PutChannel { event, channel },
        174 "keep-seats" 4 => KeepSeats { event, channel, seats },
        175 "free-seats" 5 => FreeSeats { event, seats },
        176 "release-channel" 6 => ReleaseChannel { event, channel },
        177 "add-codes" 7 => AddCodes { event, channel, uses_max, codes },
        178 "revoke-codes" 8 => RevokeCodes { event, codes },
        179 "add-promotion" 9 => AddPromotion { event, promotion },
        180 "close-promotion" 10 => ClosePromotion { event, code },
        181 "apply-promotion" 11 => ApplyPromotion { booking, code },
        156 "set-refund-policy" 13 => SetRefundPolicy { event, policy },
        205 "set-ticket-types" 15 => SetTicketTypes { event, types },
        206 "set-taxes" 16 => SetTaxes { event, taxes },
        312 "set-additional-taxes" 30 => SetAdditionalTaxes { event, taxes, additional } since V2,
        313 "set-waivable-fees" 31 => SetWaivableFees { event, fees, waived } since V2,
        314 "waive-fees" 32 => WaiveFees { booking } since V2,
        208 "set-capacities" 17 => SetCapacities { event, capacities },
    }

    group 33 => UserList(UserListCommand) {
        184 "forget-user-list" 1 => Forget { user },
    }

    group 34 => Account(AccountCommand) {
        185 "start-session" 0 => StartSession { user, session as Raw, secret, ttl_ms, passwords },
        186 "rotate-session" 1 => RotateSession { user, session as Raw, from, to, ttl_ms, keyed },
        187 "end-sessions" 2 => EndSessions { user, session as Raw },
        188 "set-password" 3 => SetPassword { user, password_hash, proof },
        189 "issue-link" 4 => IssueLink { user, purpose, secret, ttl_ms },
        190 "verify-email" 5 => VerifyEmail { user, secret },
        191 "delete-user" 6 => DeleteUser { user },
        192 "set-api-key" 7 => SetApiKey { user, key as Raw, grant },
        157 "set-texts" 8 => SetTexts { user, wanted },
    }

    group 35 => Organisation(OrganisationCommand) {
        193 "create-organisation" 0 => Create { organisation, owner, name },
        194 "rename-organisation" 1 => Rename { organisation, name },
        195 "invite-member" 2 => Invite { organisation, invitation as Raw, invite },
        196 "withdraw-invitation" 3 => Withdraw { organisation, invitation as Raw },
        197 "accept-invitation" 4 => Accept { organisation, invitation as Raw, secret, user },
        198 "set-member-role" 5 => SetRole { organisation, user, role },
        199 "remove-member" 6 => Remove { organisation, user },
        200 "set-organisation-key" 7 => SetApiKey { organisation, key as Raw, grant },
        203 "report-webhook" 10 => ReportWebhook { organisation, webhook as Raw, report },
        232 "set-legal-details" 11 => SetLegal { organisation, legal },
        231 "number-paper" 12 => NumberPaper { organisation, booking, paper, year },
        340 "spend-budget" 44 => SpendBudget { organisation, charges } since V2,
        233 "open-till" 13 => OpenTill { organisation, clerk, currency },
        234 "open-shift" 14 => OpenShift { organisation, opening },
        235 "close-shift" 15 => CloseShift { organisation, shift, after, counted },
        237 "set-language" 16 => SetLanguage { organisation, language },
    }

    group 47 => Risk(RiskCommand) {
        260 "set-risk-limits" 0 => SetLimits { event, limits },
        261 "note-risk" 1 => Note { booking, reasons, look },
        262 "judge-order" 2 => Judge { booking, fine },
    }

    // The layouts of these commands are in the core's `codec/legacy`. Each line reserves a pair of tags: the tag of the
    // command or its group, and the tag within the group.
    legacy {
        9 "put-venue" (8 | 36 | 41, _) => Self::PutVenue { .. },
        10 "create-event" (9 | 37 | 42, _) => Self::CreateEvent { .. },
        11 "update-event" (10 | 39 | 43, _) => Self::UpdateEvent { .. },
        17 "hold-cart" (16 | 44, _) => Self::HoldCart { .. },
        22 "refund-places" (21 | 40, _) => Self::RefundPlaces { .. },
        154 "exchange-places" (29, 4 | 8) => Self::Money(MoneyCommand::Exchange { .. }),
        155 "return-places" (29, 5 | 6) => Self::Money(MoneyCommand::ReturnPlaces { .. }),
        182 "hold-with-code" (32, 12) => Self::Terms(TermsCommand::Hold { .. }),
        183 "apply-user-list" (33, 0) => Self::UserList(UserListCommand::Apply { .. }),
        201 "note-membership" (35, 8) => Self::Organisation(OrganisationCommand::Note { .. }),
        202 "set-webhook" (35, 9) => Self::Organisation(OrganisationCommand::SetWebhook { .. }),
        204 "hold-at-desk" (32, 14) => Self::Terms(TermsCommand::HoldAtDesk { .. }),
    }
}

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
