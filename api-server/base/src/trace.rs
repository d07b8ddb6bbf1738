//! The current trace of a task: the task's logs have the trace's ids, and its calls to the cluster and others have
//! spans.

use std::borrow::Cow;
use std::future::Future;
use std::sync::Arc;
use std::time::SystemTime;

use axum::http::StatusCode;
use opentelemetry::trace::{Span as _, SpanKind, Status, TraceContextExt as _, Tracer as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::SdkTracer;
use rowlock_client::Error;
use rowlock_client::trace::{Called, Followed, Follower};
use tracing::Instrument as _;

tokio::task_local! {
    static TRACE: Arc<Trace>;
}

/// A request, or a part of it, that is traced.
#[derive(Debug)]
pub struct Trace {
    tracer: SdkTracer,
    /// Contains the parent span of everything that is done in this trace.
    context: Context,
    /// The request id, as in the response's header.
    request: Arc<str>,
}

impl Trace {
    pub fn new(tracer: SdkTracer, context: Context, request: &str) -> Self {
        Self { tracer, context, request: request.into() }
    }

    /// Returns the trace id, as in logs.
    pub fn id(&self) -> String {
        self.context.span().span_context().trace_id().to_string()
    }

    /// Ends the span of a request that was answered.
    pub fn end(&self, status: StatusCode) {
        let span = self.context.span();
        span.set_attribute(KeyValue::new("http.response.status_code", i64::from(status.as_u16())));
        if status.is_server_error() {
            span.set_status(Status::error(""));
        }
        span.end();
    }

    fn child(&self, name: Cow<'static, str>) -> Self {
        let span = self.tracer.span_builder(name).with_kind(SpanKind::Client);
        let span = self.tracer.build_with_context(span, &self.context);
        let context = Context::new().with_span(span);
        Self { tracer: self.tracer.clone(), context, request: Arc::clone(&self.request) }
    }

    /// Returns the W3C `traceparent` value for child spans.
    fn traceparent(&self) -> String {
        let span = self.context.span();
        let of = span.span_context();
        format!("00-{}-{}-{:02x}", of.trace_id(), of.span_id(), of.trace_flags())
    }
}

impl Follower for Trace {
    fn called(&self, call: &Called) {
        let ended = SystemTime::now();
        let began = ended.checked_sub(call.took).unwrap_or(ended);
        let outcome = match &call.error {
            None => "done",
            Some(Error::Refused(refusal)) => refusal.code.as_str(),
            Some(Error::Unknown) => "unknown",
            Some(Error::Unavailable { .. }) => "unavailable",
        };
        let attributes = [
            KeyValue::new("rowlock.outcome", outcome),
            KeyValue::new("rowlock.shard", i64::from(call.shard)),
            KeyValue::new("rowlock.attempts", i64::from(call.attempts)),
        ];
        let builder = self.tracer.span_builder(format!("cluster {}", call.what));
        let builder = builder.with_kind(SpanKind::Client).with_start_time(began);
        let span =
            self.tracer.build_with_context(builder.with_attributes(attributes), &self.context);
        let call_context = Context::new().with_span(span);
        if matches!(call.error, Some(Error::Unknown | Error::Unavailable { .. })) {
            call_context.span().set_status(Status::error(outcome));
        }
        if !call.applied.is_zero() {
            // The node reports durations, not times: the network delay is assumed to be equal in both directions.
            let inside = call.queued + call.applied;
            let queued = began + call.took.saturating_sub(inside) / 2;
            let proposed = queued + call.queued;
            for (name, from, to) in [
                ("queue wait", queued, proposed),
                ("apply wait", proposed, proposed + call.applied),
            ] {
                let builder = self.tracer.span_builder(name).with_start_time(from);
                self.tracer.build_with_context(builder, &call_context).end_with_timestamp(to);
            }
        }
        call_context.span().end_with_timestamp(ended);
    }
}

/// Returns the trace of the current task, if it has one.
pub fn current() -> Option<Arc<Trace>> {
    TRACE.try_with(Arc::clone).ok()
}

/// Runs `work` as a part of `trace`: its logs have the trace's ids, and its calls to the cluster and others have spans.
pub async fn within<T>(trace: Option<Arc<Trace>>, work: impl Future<Output = T>) -> T {
    let Some(trace) = trace else { return work.await };
    let span = tracing::info_span!("request", trace = %trace.id(), id = &*trace.request);
    let (parent, request) = (trace.traceparent(), String::from(&*trace.request));
    let followed = Followed::new(parent, request, Arc::clone(&trace) as _);
    // The future is boxed so that it does not enlarge the futures of untraced requests.
    let work = Box::pin(followed.scope(work));
    TRACE.scope(trace, work).instrument(span).await
}

/// Runs `work`, a call to another service, in a span of its own.
pub async fn client_span<T, E>(
    span_name: impl FnOnce() -> Cow<'static, str>,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let Some(trace) = current() else { return work.await };
    let child = Arc::new(trace.child(span_name()));
    let answer = TRACE.scope(Arc::clone(&child), Box::pin(work)).await;
    if answer.is_err() {
        child.context.span().set_status(Status::error(""));
    }
    child.context.span().end();
    answer
}
