//! Runs the engine's saga for a shop that calls its provider itself, one request for each call.
//!
//! The server keeps nothing between two requests: the saga's progress travels with the answer, and comes back with the
//! provider's result. It is not signed, since a forged one allows nothing beyond the steps in [`super::payments`].
//!
//! If an answer is lost, or another server gets the next request, the same result can be given to the same state again.

use api_base::problem::Problem;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rowlock_client::checkout::{Call, CallResult, Checkout, Goal, LateCharges, Next, Progress};
use rowlock_client::combined::OrderShare;
use rowlock_client::engine::{Error, Order, Paid};
use rowlock_proto::ErrorCode;

use super::payments::{CustomerOrder, foreign_payment, problem_of, resume_reason};
use crate::access::find;
use crate::access::shop::{PROVIDER_PREFIX, ShopOrder, order_facts};
use crate::app::App;

/// The purpose of a shop's checkout.
#[derive(Debug)]
pub enum Purpose {
    Pay { amount: u64, others: Vec<String> },
    Resume { payment: String },
    Abandon,
    Recover,
    RecoverLate { payment: String },
    Refund,
}

#[derive(Debug)]
pub struct Request {
    pub purpose: Purpose,
    pub provider: String,
    pub can_describe: bool,
    /// The state from the previous answer, and the result of its call.
    pub previous: Option<(String, CallResult)>,
}

#[derive(Debug)]
pub enum Answer {
    Call { call: Call, state: String },
    End(Box<End>),
}

#[derive(Debug)]
pub struct End {
    pub outcome: Outcome,
    pub order: CustomerOrder,
    /// The other dates of the same payment.
    pub others: Vec<CustomerOrder>,
}

#[derive(Debug)]
pub enum Outcome {
    Sold,
    Declined,
    Action { url: String },
    Refunded,
    Open,
    Cancelled,
    Moved,
    Unfinished,
    Nothing,
}

/// Takes the saga to its next call of the provider, or to its end.
pub async fn advance(
    app: &App,
    purchase: CustomerOrder,
    request: Request,
) -> Result<Answer, Problem> {
    let Request { purpose, provider, can_describe, previous } = request;
    let (progress, mut result) = match previous {
        Some((state, result)) => (decode(&state)?, Some(result)),
        None => (Progress::default(), None),
    };
    let goal = Box::pin(goal_of(app, &purchase, purpose, result.is_none())).await?;

    let CustomerOrder { order, facts } = purchase;
    let provider = format!("{PROVIDER_PREFIX}{provider}");
    let organisation = find::organiser_of_event(app, order.event).await?;
    let late_charges = LateCharges::of_organisation(organisation.ok_or_else(foreign_payment)?);
    let mut checkout = Checkout { order, provider, late_charges, goal, progress };

    let outcome = loop {
        let next = checkout.advance(result.take()).await;
        let call = match next.map_err(|error| problem_of_step(error, &checkout.order))? {
            Next::Call(Call::Describe(_)) if !can_describe => {
                result = Some(CallResult::Unsupported);
                continue;
            }
            Next::Call(call) => call,
            Next::Done(paid) => break Outcome::of(*paid),
            Next::Unfinished => break Outcome::Unfinished,
            Next::Nothing => break Outcome::Nothing,
        };
        return Ok(Answer::Call { call, state: encode(&checkout.progress) });
    };

    let end = Box::pin(end(app, outcome, checkout.order, facts)).await;
    Ok(Answer::End(Box::new(end.map_err(Problem::after_side_effect)?)))
}

fn problem_of_step(error: Error, order: &Order) -> Problem {
    match error {
        // The saga has compared the sums itself, and says which differ.
        Error::Refused(refusal)
            if refusal.code == ErrorCode::AmountMismatch && !refusal.detail.is_empty() =>
        {
            Problem::new(refusal.code, refusal.detail)
        }
        // A step may take several commands.
        error => Problem::of_booking(error.into(), &order.details).after_side_effect(),
    }
}

async fn goal_of(
    app: &App,
    purchase: &CustomerOrder,
    purpose: Purpose,
    is_first_request: bool,
) -> Result<Goal, Problem> {
    let id = purchase.order.id;
    Ok(match purpose {
        Purpose::Pay { amount, others } if is_first_request && !others.is_empty() => {
            Goal::Pay(purchase.shares_with(app, &others, amount).await?)
        }
        // Once the attempt has begun, only the number of orders and their sum are compared with it. Reading the orders
        // again could refuse the request that reports a charge.
        Purpose::Pay { amount, others } => {
            let others = others.iter().filter_map(|other| other.parse().ok());
            let shares = others.map(|other| OrderShare::new(other, 0));
            Goal::Pay([OrderShare::new(id, amount)].into_iter().chain(shares).collect())
        }
        Purpose::Resume { payment } => Goal::Resume(payment),
        Purpose::Abandon => Goal::Abandon,
        Purpose::Recover => Goal::Recover(resume_reason(&purchase.order)),
        Purpose::RecoverLate { payment } => Goal::RecoverLate(payment),
        Purpose::Refund => Goal::Refund,
    })
}

async fn end(app: &App, outcome: Outcome, order: Order, facts: ShopOrder) -> Result<End, Problem> {
    let mut others = Vec::new();
    for other in Box::pin(order.others()).await.map_err(problem_of)? {
        if let Some(facts) = Box::pin(order_facts(app, &other.details)).await? {
            others.push(Box::pin(CustomerOrder::new(app, other, facts)).await?);
        }
    }

    let order = Box::pin(CustomerOrder::new(app, order, facts)).await?;
    Ok(End { outcome, order, others })
}

impl Outcome {
    fn of(paid: Paid) -> Self {
        match paid {
            Paid::Sold(_) => Self::Sold,
            Paid::Declined(_) => Self::Declined,
            Paid::Action(_, url) => Self::Action { url },
            Paid::Refunded(_) => Self::Refunded,
            Paid::Cancelled(_) => Self::Cancelled,
            Paid::Moved(_) => Self::Moved,
            _ => Self::Open,
        }
    }
}

fn encode(progress: &Progress) -> String {
    URL_SAFE_NO_PAD.encode(serde_json::to_vec(progress).expect("it has only texts and numbers"))
}

fn decode(state: &str) -> Result<Progress, Problem> {
    let bytes = URL_SAFE_NO_PAD.decode(state).ok();
    let progress = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
    progress.ok_or_else(|| Problem::field("state", "must be the state of the previous answer"))
}
