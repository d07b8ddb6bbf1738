//! Classifies commands by whether a shard that is short of disk space takes them.
#![deny(clippy::wildcard_enum_match_arm)]

use rowlock_types::doors::DoorCommand as Door;
use rowlock_types::risk::RiskCommand as Risk;
use rowlock_types::{
    AccountCommand as Account, CommandKind as Kind, ConsumerCommand as Consumer,
    LifeCommand as Life, MoneyCommand as Money, OrganisationCommand as Organisation,
    QueueCommand as Queue, TermsCommand as Terms, UserListCommand as UserList,
    WaitlistCommand as Waitlist,
};

/// Returns true if the command begins something new, which commits the shard to further writes. Every command takes
/// space in the log, but those that finish, undo or administer what exists are worth the reserve.
pub(super) const fn grows(command: &Kind) -> bool {
    match command {
        // New bookings and payments.
        Kind::HoldSeats { .. }
        | Kind::HoldCart { .. }
        | Kind::ImportOrders { .. }
        | Kind::BeginPayment { .. }
        | Kind::Terms(Terms::Hold { .. } | Terms::HoldAtDesk { .. })
        | Kind::Money(Money::Exchange { .. })
        // New people in line.
        | Kind::Queue(Queue::Open { .. } | Queue::Join { .. })
        | Kind::Waitlist(Waitlist::Join { .. })
        // New things to sell, and new accounts.
        | Kind::PutSeatMapPart { .. }
        | Kind::PutVenue { .. }
        | Kind::CreateEvent { .. }
        | Kind::Terms(Terms::AddCodes { .. } | Terms::AddPromotion { .. })
        | Kind::RegisterUser { .. }
        | Kind::Organisation(Organisation::Create { .. }) => true,

        // P6: a payment that has begun must end, in seats or in a refund. A desk has taken the money already.
        Kind::AttachIntent { .. }
        | Kind::ConfirmPayment { .. }
        | Kind::FailPayment { .. }
        | Kind::Money(
            Money::CommitAuthorized { .. } | Money::ConfirmDirect { .. } | Money::KeepPaper { .. },
        )
        | Kind::Risk(Risk::Note { .. } | Risk::Judge { .. } | Risk::SetLimits { .. })
        // Holds that exist.
        | Kind::ReleaseHold { .. }
        | Kind::ReleasePlaces { .. }
        | Kind::ExtendHold { .. }
        | Kind::SetBuyer { .. }
        | Kind::NoteAccountAddress { .. }
        | Kind::Terms(Terms::ApplyPromotion { .. } | Terms::WaiveFees { .. })
        | Kind::Waitlist(Waitlist::Accept { .. } | Waitlist::Leave { .. } | Waitlist::Set { .. })
        // Refunds.
        | Kind::RefundPlaces { .. }
        | Kind::SettleRefund { .. }
        | Kind::Money(
            Money::ReturnPlaces { .. }
            | Money::RecordRefund { .. }
            | Money::RefundBooking { .. }
            | Money::SettleAtDesk { .. }
            | Money::MarkChargeback { .. }
            | Money::ReverseChargeback { .. },
        )
        // Tickets and doors.
        | Kind::TransferTicket { .. }
        | Kind::RedeemTicket { .. }
        | Kind::UnredeemTicket { .. }
        | Kind::Door(Door::Void { .. } | Door::CheckOut { .. } | Door::Merge { .. })
        // Organisers' changes to events that exist.
        | Kind::UpdateEvent { .. }
        | Kind::PublishEvent { .. }
        | Kind::SetBuyerRules { .. }
        | Kind::SetAttributes { .. }
        | Kind::CancelEvent { .. }
        | Kind::BlockSeats { .. }
        | Kind::UnblockSeats { .. }
        | Kind::BlockPlaces { .. }
        | Kind::Life(
            Life::Pause { .. }
            | Life::Resume { .. }
            | Life::End { .. }
            | Life::ScheduleCancellation { .. }
            | Life::RevokeCancellation { .. }
            | Life::SetEnd { .. }
            | Life::SetDeskEnd { .. }
            | Life::Reschedule { .. }
            | Life::SetTimes { .. },
        )
        | Kind::Terms(
            Terms::SetLimits { .. }
            | Terms::SetFees { .. }
            | Terms::SetTaxes { .. }
            | Terms::SetAdditionalTaxes { .. }
            | Terms::SetWaivableFees { .. }
            | Terms::SetTicketTypes { .. }
            | Terms::SetCapacities { .. }
            | Terms::SetRefundPolicy { .. }
            | Terms::Reprice { .. }
            | Terms::PutChannel { .. }
            | Terms::KeepSeats { .. }
            | Terms::FreeSeats { .. }
            | Terms::ReleaseChannel { .. }
            | Terms::RevokeCodes { .. }
            | Terms::ClosePromotion { .. },
        )
        | Kind::Queue(
            Queue::SetAdmission { .. }
            | Queue::Leave { .. }
            | Queue::FixPublicValue { .. }
            | Queue::Reveal { .. }
            | Queue::Close { .. },
        )
        // Signing in, and the administration of accounts and organisations that exist.
        | Kind::UpdateUser { .. }
        | Kind::Account(
            Account::StartSession { .. }
            | Account::RotateSession { .. }
            | Account::EndSessions { .. }
            | Account::SetPassword { .. }
            | Account::IssueLink { .. }
            | Account::VerifyEmail { .. }
            | Account::DeleteUser { .. }
            | Account::SetApiKey { .. }
            | Account::SetTexts { .. },
        )
        | Kind::Organisation(
            Organisation::Rename { .. }
            | Organisation::Invite { .. }
            | Organisation::Withdraw { .. }
            | Organisation::Accept { .. }
            | Organisation::SetRole { .. }
            | Organisation::Remove { .. }
            | Organisation::SetApiKey { .. }
            | Organisation::SetWebhook { .. }
            | Organisation::ReportWebhook { .. }
            | Organisation::Note(_)
            | Organisation::SetLegal { .. }
            | Organisation::SetLanguage { .. }
            | Organisation::NumberPaper { .. }
            | Organisation::SpendBudget { .. }
            | Organisation::OpenTill { .. }
            | Organisation::OpenShift { .. }
            | Organisation::CloseShift { .. },
        )
        // Background work, much of which frees space.
        | Kind::ExpireDue { .. }
        | Kind::CollectAccounts { .. }
        | Kind::Life(Life::Tend { .. } | Life::Collect { .. })
        | Kind::Queue(Queue::Step { .. })
        | Kind::UserList(UserList::Apply { .. } | UserList::Forget { .. })
        | Kind::Consumer(
            Consumer::Register { .. }
            | Consumer::Lease { .. }
            | Consumer::Acknowledge { .. }
            | Consumer::Yield { .. }
            | Consumer::Unregister { .. },
        )
        // Operators.
        | Kind::Checksum { .. }
        | Kind::RaiseVersion { .. }
        | Kind::SetClusterRecord { .. } => false,
    }
}
