//! The progress of operations: changes of several records that the servers finish by themselves.

use api_app::access::operations::{self, Listed, status_of};
use api_app::app::{App, Call};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::status::OperationStatus;
use api_http::{Path, reply};
use api_search::EventScope;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::{StreamExt as _, stream};
use rowlock_client::operations::Operation;
use rowlock_client::types::OrganisationId;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::values;

endpoints! {
    mine: SignedIn, Scope(EventsRead), NoBody, Safe;
    of_organisation: OrganisationStaff, Scope(EventsRead), NoBody, Safe;
    show: SignedIn, Scope(EventsRead), NoBody, Safe;
}

/// Subjects that are looked up at once.
const CONCURRENT_READS_MAX: usize = 16;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = StoredOperation)]
struct OperationView {
    operation_id: String,
    /// The kind of change, such as `send-message`. Later releases may add kinds.
    kind: String,
    /// The id of the booking, event, venue, organisation or user that is changed. Missing for any other subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    organisation_id: Option<String>,
    #[schema(value_type = values::OperationStatus)]
    status: OperationStatus,
    progress: ProgressView,
    created_at: String,
    /// While it is WAITING, the time at which it goes on.
    #[serde(skip_serializing_if = "Option::is_none")]
    due_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    finished_at: Option<String>,
    /// The error code of the last attempt, if that has failed. The servers try again by themselves. An operation that is
    /// OVERDUE without a reason has not been taken up by any server. Once it is REFUSED, the code of its refusal. If it is
    /// FINISHED and has a reason, it has skipped a part, and this is the code of the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Once it is FINISHED, the result, for the kinds whose routes describe one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    outcome: Option<Value>,
}

/// Items that are done, such as dates or recipients, and all items. Both are 0 until they are counted.
#[derive(Serialize, ToSchema)]
#[schema(as = OperationProgress)]
struct ProgressView {
    done: u32,
    total: u32,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = OpenOperations)]
struct OperationsView {
    operations: Vec<OperationView>,
    /// False if a part of the cluster has not answered, so that operations may be missing.
    complete: bool,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

impl OperationView {
    async fn of(app: &App, operation: Operation) -> Self {
        let subject = Box::pin(operations::subject_of(app, &operation)).await;
        let status = status_of(&operation, time::now_ms());
        let is_open = operation.is_open();
        let standing = operation.standing;

        // An open operation's state is its own affair, and a refusal's may name a person.
        let stored = (status == OperationStatus::Finished).then_some(&standing.state);
        let outcome = stored.and_then(|stored| serde_json::from_slice(stored).ok());

        Self {
            operation_id: operation.id.to_string(),
            kind: operation.kind,
            subject,
            organisation_id: operation.organisation.map(|id| id.to_string()),
            status,
            progress: ProgressView { done: standing.done, total: standing.total },
            created_at: time::rfc3339(operation.begun_ms),
            due_at: (status == OperationStatus::Waiting).then(|| time::rfc3339(standing.due_ms)),
            finished_at: (!is_open).then(|| time::rfc3339(operation.finished_ms)),
            reason: Some(standing.failure).filter(|code| !code.is_empty()),
            outcome: outcome.filter(Value::is_object),
        }
    }
}

async fn list(
    Call { app, caller, .. }: &Call,
    organisation: Option<OrganisationId>,
    query: &Query,
) -> Result<Response, Problem> {
    let paging = Paging::of(query)?.bounded();
    let with_failed = query.flag("includeFailed")?;

    let Listed { operations, is_complete } =
        operations::list(app, caller, organisation, with_failed).await;
    let (page, next_cursor) = paging.page(operations, |operation| operation.id.to_string())?;

    let views = Vec::from_iter(page.into_iter().map(|it| Box::pin(OperationView::of(app, it))));
    let operations = stream::iter(views).buffered(CONCURRENT_READS_MAX).collect().await;

    let view = OperationsView { operations, complete: is_complete, next_cursor };
    Ok(reply::json(StatusCode::OK, &view))
}

/// List the open operations that I can see.
///
/// An operation is a change of several records, which the servers finish by themselves. Callers see those that they have
/// begun, and those of the organisations in which they may sell.
#[utoipa::path(get, path = "/operations", tag = "organisations",
    params(("includeFailed" = Option<bool>, Query, description = "true: then those of the last seven days that were refused or have skipped a part, the latest first"),
        Paging),
    responses((status = 200, description = "One page, the oldest first", body = OperationsView)))]
pub(crate) async fn mine(call: Call, query: Query) -> Result<Response, Problem> {
    list(&call, None, &query).await
}

/// List the open operations of an organisation.
///
/// Owners, managers and sellers see all of them, and door staff only their own.
#[utoipa::path(get, path = "/organisations/{organisationId}/operations", tag = "organisations",
    params(("includeFailed" = Option<bool>, Query, description = "true: then those of the last seven days that were refused or have skipped a part, the latest first"),
        Paging),
    responses((status = 200, description = "One page, the oldest first", body = OperationsView)))]
pub(crate) async fn of_organisation(
    call: Call,
    scope: EventScope,
    query: Query,
) -> Result<Response, Problem> {
    list(&call, scope.organisation, &query).await
}

/// Get an operation.
///
/// Its author can read it, and so can the owners, managers and sellers of its organisation. A finished one is kept for up
/// to 30 days.
#[utoipa::path(get, path = "/operations/{operationId}", tag = "organisations",
    responses((status = 200, description = "The operation", body = OperationView),
        (status = 404, description = "not-found")))]
pub(crate) async fn show(call: Call, Path(id): Path<String>) -> Result<Response, Problem> {
    let operation = operations::find(&call.app, &call.caller, &id).await?;
    Ok(reply::json(StatusCode::OK, &OperationView::of(&call.app, operation).await))
}
