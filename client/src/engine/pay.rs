//! The calls that take a customer's money: `pay`, `resume` and `abandon`. [`Checkout`] decides their steps.

use super::checkout::{Checkout, Goal};
use super::connect::Engine;
use super::error::Error;
use super::identity::Customer;
use super::order::Order;
use super::provider::{Provider, check_name};
use crate::model::error::Error as CallError;
use crate::model::types::{BookingId, BookingState, ErrorCode};
use crate::sales::combined::OrderShare;

/// The outcome of [`Order::pay`], [`Engine::resume`] or [`Order::abandon`], with the order as it was last seen.
#[derive(Clone, Debug)]
#[must_use = "the seats are sold only if it is `Sold`"]
#[non_exhaustive]
pub enum Paid {
    /// The order is paid, and has its seats.
    Sold(Order),
    /// Nothing was charged; the order's `attempt` has the reason. If it is still `Held`, another card can be tried.
    Declined(Order),
    /// The customer must act at this URL. Call [`Engine::resume`] when they return, and [`Order::abandon`] if they give
    /// up.
    Action(Order, String),
    /// The order was charged, and has no seats. The money has gone back, except for what is in [`Order::owed`].
    Refunded(Order),
    /// The provider or the cluster has not answered, and the customer may have been charged. Don't refund or report a
    /// failure: call `pay` again, or leave it to [`Engine::recover`].
    Open(Order),
    /// The order was charged, but its event is cancelled, so its tickets are void. [`Engine::recover`] pays the refund.
    Cancelled(Order),
    /// The order was paid, and the box office has moved it to [another one](Order::moved_to), which has the seats.
    Moved(Order),
}

impl Order {
    /// Charges the order's total and sells its seats. They are kept for as long as the payment is open, also beyond the
    /// hold's end. A free order is sold without the provider.
    ///
    /// It is safe to call again, or twice at once: an open payment is continued, and a paid order is not charged again.
    /// After a decline it makes a new payment, so return pages and webhooks call [`Engine::resume`] instead. If it is
    /// dropped or crashes, [`Engine::recover`] finishes it.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// match order.pay(&provider).await? {
    ///     Paid::Sold(order) => println!("your reference is {}", order.id.reference()),
    ///     Paid::Declined(_) => println!("please try another card"),
    ///     Paid::Action(_, url) => println!("please continue at {url}"),
    ///     Paid::Refunded(_) => println!("this order was refunded"),
    ///     _ => println!("we are waiting for your bank"),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// After an error, this call has charged nothing. A doubt is [`Paid::Open`], and never an error.
    ///
    /// - Refused with `booking-expired`; `booking-state-conflict` after a release; `amount-mismatch` if the total has
    ///   changed since this order was read; `payment-in-progress` during an attempt of another provider or for other
    ///   orders; or `sale-closed`.
    /// - [`Error::NotDone`] if the cluster does not answer before the payment begins.
    pub async fn pay(&self, provider: &impl Provider) -> Result<Paid, Error> {
        self.pay_with(&[], provider).await
    }

    /// Like [`Self::pay`], with one charge for this order and up to 31 `others` of its customer, in any events. All are
    /// sold, or none (P11). Each is refunded on its own.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(friday: Order, saturday: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// if let Paid::Sold(_) = friday.pay_with(&[saturday], &provider).await? {
    ///     println!("see you on both days");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Self::pay`], for each of the orders. Also refused with `invalid` if their customers or currencies differ,
    /// and with `booking-state-conflict` if one was paid without the others.
    pub async fn pay_with(&self, others: &[Self], provider: &impl Provider) -> Result<Paid, Error> {
        check_name(provider.name())?;
        if others.iter().any(|other| {
            (other.details.user, &other.currency) != (self.details.user, &self.currency)
        }) {
            return Err(Error::refused(
                ErrorCode::Invalid,
                "the orders have different customers or currencies",
            ));
        }

        let orders = [self].into_iter().chain(others);
        let shares = orders.map(|order| OrderShare::new(order.id, order.total)).collect();
        Box::pin(self.check_out(provider, Goal::Pay(shares))).await
    }

    /// Cancels the open payment, so that the customer can choose another card, or you can release the hold. After
    /// [`Self::pay_with`], call it on the same order.
    ///
    /// | outcome | meaning |
    /// |---|---|
    /// | `Declined` | nothing was charged, and no payment is open |
    /// | `Sold` | it was too late: the customer has paid |
    /// | `Open` | the bank is deciding, or does not answer |
    /// | `Action` | the provider can't cancel this payment, and lacks [`Provider::describe_payment`] |
    ///
    /// With that method, the attempt ends even if its payment can't be cancelled. Your webhook must then call
    /// [`Engine::resume`], which sells or refunds the payment if the customer completes it after all.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// if let Paid::Declined(order) = order.abandon(&provider).await? {
    ///     order.release().await?;
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `payment-in-progress` if the payment is another provider's, or was begun for another order.
    /// - [`Error::NotDone`] if the cluster does not answer before the provider is called.
    pub async fn abandon(&self, provider: &impl Provider) -> Result<Paid, Error> {
        check_name(provider.name())?;
        Box::pin(self.check_out(provider, Goal::Abandon)).await
    }

    async fn check_out(&self, provider: &impl Provider, goal: Goal) -> Result<Paid, Error> {
        let engine = &self.scope.engine;
        let key = self.key_for("pay");

        let run = async {
            Checkout::new(self.reload().await?, provider, goal).run_or_leave_open(provider).await
        };
        let paid = match run.await {
            Err(Error::InDoubt(_)) => Paid::Open(self.clone()),
            Err(Error::NotDone(cause)) => match engine.keep_doubt(key, cause) {
                CallError::Unknown => Paid::Open(self.clone()),
                cause => return Err(Error::NotDone(cause)),
            },
            decided => decided?,
        };

        // The engine remembers the open payment. A later call that can't reach the cluster then returns `Open`, and not
        // an error, which would suggest that nothing was charged.
        if let Paid::Open(_) | Paid::Action(..) = paid {
            engine.keep_doubt(key, CallError::Unknown);
        }
        Ok(paid)
    }
}

impl Engine {
    /// Finishes the payment that a return page or a webhook names. It never begins a payment. Needs
    /// [`Provider::describe_payment`].
    ///
    /// A charge of the right sum buys the order if it still can. Any other is refunded, however late it comes.
    /// Refunds that have failed are paid again. So call it for every webhook about a payment or a refund, in any order and
    /// as often as they come. Both ids may come from the customer: the provider must confirm that they belong together.
    ///
    /// The outcome is `Sold` whenever the order has its seats, and `Open` while the bank is deciding.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, order: &str, payment: &str, provider: impl Provider) -> Result<(), BoxError> {
    /// if let Paid::Sold(order) = engine.resume(order.parse()?, payment, &provider).await? {
    ///     println!("you have {} seats", order.seats.len());
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `booking-not-found`, or with `payment-not-found` for an unknown payment or another order's.
    /// - [`Error::Unfinished`], [`Error::NotDone`] or [`Error::InDoubt`] if the provider or the cluster has failed.
    ///   Answer the webhook with an error, so that it comes again: nothing else may know of the charge.
    pub async fn resume(
        &self,
        order: BookingId,
        payment: &str,
        provider: &impl Provider,
    ) -> Result<Paid, Error> {
        check_name(provider.name())?;
        let order = self.order(Customer::ANY, order).await?;

        let mut checkout = Checkout::new(order, provider, Goal::Resume(payment.to_owned()));
        Box::pin(checkout.run(provider)).await
    }
}

impl Paid {
    /// Returns the order of any outcome.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(paid: Paid) {
    /// println!("{}", paid.order().id);
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub const fn order(&self) -> &Order {
        match self {
            Self::Sold(order)
            | Self::Declined(order)
            | Self::Action(order, _)
            | Self::Refunded(order)
            | Self::Open(order)
            | Self::Cancelled(order)
            | Self::Moved(order) => order,
        }
    }

    pub(super) fn of(order: Order) -> Self {
        match order.state {
            BookingState::Confirmed => Self::Sold(order),
            BookingState::Refunded if order.was_moved() => Self::Moved(order),
            BookingState::RefundDue | BookingState::Refunded => Self::Refunded(order),
            BookingState::Paying | BookingState::Capturing => Self::Open(order),
            BookingState::Held | BookingState::Released | BookingState::Expired => {
                Self::Declined(order)
            }
        }
    }
}
