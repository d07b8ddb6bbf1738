//! Exports spans by OTLP over HTTP. A thread of the library sends them in batches from a bounded queue: spans that do
//! not fit are dropped, and no request waits for them.

use std::fmt::Debug;
use std::pin::Pin;
use std::time::Duration;

use api_base::fault_log::{Fault, FaultLog};
use api_base::outbound::Outbound;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use opentelemetry_http::{HttpClient, HttpError};
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use tokio::runtime::Handle;

const SENDING: Fault = Fault::warning("traces can't be sent", "traces are sent again");

const SEND_TIME_MAX: Duration = Duration::from_secs(10);

/// The exporter could not be built, so no spans can be sent.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct BuildError(#[from] opentelemetry_otlp::ExporterBuildError);

pub(super) fn provider(
    url: &str,
    percent: u8,
    outbound: Outbound,
) -> Result<SdkTracerProvider, BuildError> {
    let exporter = SpanExporter::builder()
        .with_http()
        .with_http_client(OtlpClient {
            outbound,
            runtime: Handle::current(),
            faults: FaultLog::default(),
        })
        .with_endpoint(url)
        .with_protocol(Protocol::HttpBinary)
        .with_timeout(SEND_TIME_MAX)
        .build()?;
    let resource = Resource::builder().with_service_name("rowlock-api").build();
    let share = Sampler::TraceIdRatioBased(f64::from(percent) / 100.0);
    let provider = SdkTracerProvider::builder().with_batch_exporter(exporter);
    Ok(provider.with_sampler(share).with_resource(resource).build())
}

/// HTTP client of the exporter. The library's thread has no runtime, so calls are made on the server's runtime.
#[derive(Debug)]
struct OtlpClient {
    outbound: Outbound,
    runtime: Handle,
    faults: FaultLog,
}

type Sending<'a> = Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'a>>;

impl HttpClient for OtlpClient {
    fn send_bytes<'a, 'b>(&'a self, request: Request<Bytes>) -> Sending<'b>
    where
        'a: 'b,
        Self: 'b,
    {
        let (outbound, faults) = (self.outbound.clone(), self.faults.clone());
        let sending = self.runtime.spawn(async move {
            let answer = outbound.send(request.map(Full::new), SEND_TIME_MAX).await;
            match &answer {
                Ok((status, _)) if status.is_success() => faults.succeeded(SENDING, ""),
                Ok((status, _)) => {
                    faults.failed(SENDING, "", format_args!("the collector answered {status}"))
                }
                Err(error) => faults.failed(SENDING, "", error),
            }
            answer
        });
        Box::pin(async move {
            let (status, body) = sending.await??;
            Ok(Response::builder().status(status).body(body)?)
        })
    }
}
