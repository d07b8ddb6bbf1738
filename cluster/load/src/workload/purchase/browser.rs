//! As much of a browser as the shop needs without scripts: cookies, and the fields of forms.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context as _;
use reqwest::header::{ACCEPT_ENCODING, COOKIE, LOCATION, RETRY_AFTER, SET_COOKIE};
use reqwest::{Method, RequestBuilder, Response, StatusCode};

/// Times that a request is repeated for an overloaded server, and the longest wait before each.
pub const REPEATS_MAX: usize = 10;
const PAUSE_S_MAX: u64 = 5;

/// Names and values, as a form sends them.
pub(super) type Fields = Vec<(String, String)>;

#[derive(Debug)]
pub(super) struct Browser {
    /// Must not follow redirects.
    http: reqwest::Client,
    origin: String,
    cookies: BTreeMap<String, String>,
    /// Bytes of all bodies so far, as they were sent.
    pub(super) received: usize,
}

impl Browser {
    pub(super) fn new(http: reqwest::Client, address: &str) -> Self {
        Self { http, origin: format!("http://{address}"), cookies: BTreeMap::new(), received: 0 }
    }

    pub(super) fn cookie(&self, name: &str) -> Option<&str> {
        self.cookies.get(name).map(String::as_str)
    }

    /// Begins a request without cookies.
    pub(super) fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("{}{path}", self.origin))
    }

    /// Sends a request with the cookies, and fails unless the answer has this status.
    async fn open(
        &mut self,
        request: RequestBuilder,
        status: StatusCode,
    ) -> anyhow::Result<Response> {
        let cookies =
            Vec::from_iter(self.cookies.iter().map(|(name, value)| format!("{name}={value}")));
        let response = answer_to(request.header(COOKIE, cookies.join("; "))).await?;
        anyhow::ensure!(response.status() == status, "the answer was {}", response.status());
        for cookie in response.headers().get_all(SET_COOKIE) {
            let pair = cookie.to_str()?.split(';').next().and_then(|pair| pair.split_once('='));
            match pair.context("a cookie has no name")? {
                (name, "") => self.cookies.remove(name),
                (name, value) => self.cookies.insert(name.to_owned(), value.to_owned()),
            };
        }
        Ok(response)
    }

    /// Returns the body of a successful answer.
    pub(super) async fn send(&mut self, request: RequestBuilder) -> anyhow::Result<bytes::Bytes> {
        let body = self.open(request, StatusCode::OK).await?.bytes().await?;
        self.received += body.len();
        Ok(body)
    }

    pub(super) async fn page(&mut self, path: &str) -> anyhow::Result<String> {
        let body = self.send(self.request(Method::GET, path)).await?;
        Ok(String::from_utf8(body.into())?)
    }

    /// Returns a file as it is sent, which may be compressed.
    pub(super) async fn file(&mut self, path: &str) -> anyhow::Result<bytes::Bytes> {
        self.send(self.request(Method::GET, path).header(ACCEPT_ENCODING, "gzip")).await
    }

    /// Follows a stream of server-sent events until the first one with data is complete.
    pub(super) async fn first_event(&mut self, path: &str) -> anyhow::Result<()> {
        let mut stream = self.open(self.request(Method::GET, path), StatusCode::OK).await?;
        let mut text = String::new();
        while !text.split_once("data:").is_some_and(|(_, rest)| rest.contains("\n\n")) {
            text += &String::from_utf8_lossy(&stream.chunk().await?.context("the stream ended")?);
        }
        self.received += text.len();
        Ok(())
    }

    /// Submits a form, and returns the path to which it leads.
    pub(super) async fn submit(&mut self, path: &str, fields: &Fields) -> anyhow::Result<String> {
        let request = self.request(Method::POST, path).form(fields);
        let response = self.open(request, StatusCode::SEE_OTHER).await?;
        let location = response.headers().get(LOCATION).context("the form leads nowhere")?;
        Ok(location.to_str()?.to_owned())
    }
}

/// Sends a request, and again whenever an overloaded server asks for that. The wait counts as its latency.
pub async fn answer_to(request: RequestBuilder) -> anyhow::Result<Response> {
    for _ in 0..REPEATS_MAX {
        let response = request.try_clone().context("copy the request")?.send().await?;
        let pause_s =
            response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse().ok());
        match pause_s.filter(|_| response.status() == StatusCode::SERVICE_UNAVAILABLE) {
            Some(pause_s) => {
                tokio::time::sleep(Duration::from_secs(PAUSE_S_MAX.min(pause_s))).await
            }
            None => return Ok(response),
        }
    }
    Ok(request.send().await?)
}

/// Returns the first value of an attribute. The shop writes all in double quotes, with these four escapes.
pub(super) fn attribute(html: &str, name: &str) -> Option<String> {
    let (value, _) = html.split_once(&format!(" {name}=\""))?.1.split_once('"')?;
    Some(
        value
            .replace("&quot;", "\"")
            .replace("&lt;", "<")
            .replace("&gt;", ">")
            .replace("&amp;", "&"),
    )
}

/// Returns the fields that the form with this action sends by itself: hidden ones, and those that are checked.
pub fn preset_fields(html: &str, action: &str) -> Option<Fields> {
    let (form, _) = html.split_once(&format!(" action=\"{action}\""))?.1.split_once("</form>")?;
    let inputs = form.split("<input").skip(1).filter_map(|rest| Some(rest.split_once('>')?.0));
    let preset = inputs.filter(|it| it.contains(" type=\"hidden\"") || it.ends_with(" checked"));
    preset.map(|input| attribute(input, "name").zip(attribute(input, "value"))).collect()
}
