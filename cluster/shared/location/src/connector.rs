//! HTTP connections of a bucket. They follow the proxy variables, except to loopback. The choice is made for each
//! request, because credentials may come from another host than the files.

use futures_util::future::BoxFuture;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use rowlock_proto::loopback::is_loopback;

#[derive(Debug)]
pub(crate) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // `object_store` ignores the variables only if it is given a proxy, so it gets one that excludes every host.
        let direct = options
            .clone()
            .with_proxy_url("http://localhost")
            .with_proxy_excludes("*,0.0.0.0/0,::/0");
        let connector = ReqwestConnector::default();
        Ok(HttpClient::new(Clients {
            remote: connector.connect(options)?,
            loopback: connector.connect(&direct)?,
        }))
    }
}

#[derive(Debug)]
struct Clients {
    remote: HttpClient,
    loopback: HttpClient,
}

impl HttpService for Clients {
    fn call<'a, 'call>(
        &'a self,
        request: HttpRequest,
    ) -> BoxFuture<'call, Result<HttpResponse, HttpError>>
    where
        'a: 'call,
        Self: 'call,
    {
        let is_local = request.uri().host().is_some_and(is_loopback);
        let client = if is_local { &self.loopback } else { &self.remote };
        Box::pin(client.execute(request))
    }
}
