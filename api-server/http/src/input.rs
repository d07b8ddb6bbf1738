//! The parts of a request that a handler can take as arguments.

use api_base::problem::Problem;
use api_base::query::Query;
use axum::extract::{FromRequestParts as _, WebSocketUpgrade};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Uri};
use serde::de::DeserializeOwned;

use crate::body::{Json, Upload};
use crate::incoming::Incoming;
use crate::path::{Item, Path};
use crate::repeats::Repeats;

pub trait Input: Sized + Send {
    fn read(incoming: &mut Incoming) -> impl Future<Output = Result<Self, Problem>> + Send;
}

macro_rules! inputs {
    ($incoming:ident; $($input:ty => $value:expr;)*) => {$(
        impl Input for $input {
            async fn read($incoming: &mut Incoming) -> Result<Self, Problem> {
                Ok($value)
            }
        }
    )*};
}

inputs! {
    incoming;
    Query => Self::parse(incoming.parts.uri.query().unwrap_or(""))?;
    Repeats => Self::of(incoming);
    Uri => incoming.parts.uri.clone();
    HeaderMap => incoming.parts.headers.clone();
    Parts => incoming.parts.clone();
    Item => Self(incoming.parameters.last().expect("the path names an item").1.clone());
    Upload => Self::take(incoming);
    Option<WebSocketUpgrade> => WebSocketUpgrade::from_request_parts(&mut incoming.parts, &()).await.ok();
}

impl<T: DeserializeOwned + Send> Input for Path<T> {
    async fn read(incoming: &mut Incoming) -> Result<Self, Problem> {
        let read = axum::extract::Path::from_request_parts(&mut incoming.parts, &()).await;
        Ok(Self(read.map_err(|_| Problem::malformed("a parameter of the path is not valid"))?.0))
    }
}

impl<T: DeserializeOwned + Send> Input for Json<T> {
    async fn read(incoming: &mut Incoming) -> Result<Self, Problem> {
        let mut body: Self = Upload::take(incoming).json().await?;
        // An edit may be merged into other fields when it is repeated, and is the same request all the same.
        body.fingerprint = incoming.sent_fingerprint.unwrap_or(body.fingerprint);
        incoming.fingerprint = Some(body.fingerprint);
        Ok(body)
    }
}

/// A body that may be left out.
impl<T: DeserializeOwned + Send> Input for Option<Json<T>> {
    async fn read(incoming: &mut Incoming) -> Result<Self, Problem> {
        let mut upload = Upload::take(incoming);
        let bytes = upload.bytes().await?;
        let body = (!bytes.is_empty()).then(|| upload.decode(&bytes)).transpose()?;
        incoming.fingerprint = Some(body.as_ref().map_or([0; 32], |it| it.fingerprint));
        Ok(body)
    }
}
