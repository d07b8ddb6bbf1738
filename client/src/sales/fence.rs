//! The steps of the payment saga that are commands, for `engine` and the API server alike.

use rowlock_proto::saga::{NO_INTENT, Step, StepResult};
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::{BookingId, BookingState, RequestKey, UserId, v1};

use crate::model::error::Error;
use crate::model::types::Answered;
use crate::sales::buyers::Order;
use crate::sales::money::money;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, booking};

#[doc(hidden)]
impl Client {
    /// Sends the command of a step. Returns its result, and the order if the reply has it. Not part of the stable API.
    #[doc(hidden)]
    pub async fn send_payment_step<A, I>(
        &self,
        (id, attempt): (BookingId, u32),
        step: &Step<A>,
        user: UserId,
        key: RequestKey,
    ) -> Result<(StepResult<I>, Option<Answered<Order>>), Error> {
        let (result, kind) = match step {
            Step::Attach { .. } | Step::Close => {
                let intent = if let Step::Attach { intent } = step { intent } else { NO_INTENT };
                self.attach_and_verify((id, attempt), intent, user, key).await?;
                return Ok((StepResult::Attached, None));
            }
            Step::Commit { intent } => {
                let commit = v1::CommitAuthorized { attempt, intent: intent.clone() };
                (StepResult::Committed, money(id, Deed::CommitAuthorized(commit)))
            }
            Step::Record { intent } => {
                let confirm =
                    v1::ConfirmPayment { booking: id.into_wire(), attempt, intent: intent.clone() };
                (StepResult::Sold, Kind::ConfirmPayment(confirm))
            }
            Step::Fail { reason } => {
                let fail =
                    v1::FailPayment { booking: id.into_wire(), attempt, reason: reason.clone() };
                (StepResult::Failed, Kind::FailPayment(fail))
            }
            Step::Create
            | Step::Charge { .. }
            | Step::Capture { .. }
            | Step::Cancel { .. }
            | Step::Refund { .. }
            | Step::End(_) => return Ok((StepResult::NoCluster, None)),
        };

        let order: Answered<Order> = self.write(id.slot(), user, key, kind, booking).await?;

        // A charge that is recorded after the seats are gone is not refused: the booking owes a refund instead.
        let is_late =
            matches!(step, Step::Record { .. }) && order.value.state == BookingState::RefundDue;
        Ok((if is_late { StepResult::SeatsGone } else { result }, Some(order)))
    }

    /// Attaches an intent. If the response is lost, reads the booking to check whether the intent was attached.
    async fn attach_and_verify(
        &self,
        (id, attempt): (BookingId, u32),
        intent: &str,
        user: UserId,
        key: RequestKey,
    ) -> Result<(), Error> {
        match self.attach_intent(id, attempt, intent, user, key).await {
            Err(Error::Unknown) => {
                let found = self.booking(id).await.map_err(|_| Error::Unknown)?.value;
                let actual = (found.state, found.attempt, found.intent.as_str());
                (actual == (BookingState::Paying, attempt, intent))
                    .then_some(())
                    .ok_or(Error::Unknown)
            }
            attached => attached.map(|_| ()),
        }
    }
}
