//! The reader of a response: their language, and their wish for pages instead of problem documents.
//!
//! This is also the one place that makes the answer to a form a redirect.

use api_app::app::App;
use api_app::brand;
use api_base::i18n::{Language, refusal, t};
use api_base::problem::MEDIA_TYPE;
use api_http::path::BASE;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::response::Response;
use rowlock_proto::ErrorCode;
use serde_json::Value;

use crate::layout::template;
use crate::session::flash::Flash;
use crate::session::redirects::safe_next_path;

const PROBLEM_BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Debug)]
pub struct Reader {
    /// The language of pages, emails and documents. The API's responses don't depend on it.
    language: Option<Language>,
    /// True if the request is outside the API, and its client accepts HTML.
    wants_page: bool,
    /// The `Host` header, if the reader wants pages.
    host: Option<HeaderValue>,
    /// The way back to the form's page, if the request sends a form of the shop.
    form_page: Option<String>,
    /// The outcome of a form that the requested page shows.
    flash: Option<Box<Flash>>,
}

impl Reader {
    pub fn of(app: &App, request: &Request, is_shop: bool) -> Self {
        let wants_page = !request.uri().path().starts_with(BASE)
            && request
                .headers()
                .get(header::ACCEPT)
                .and_then(|value| value.to_str().ok())
                .is_some_and(|accept| accept.contains("text/html"));
        let host = wants_page.then(|| request.headers().get(header::HOST).cloned()).flatten();
        let (headers, method) = (request.headers(), request.method());
        let form_page = (is_shop && method == Method::POST).then(|| page_of_form(request));
        let flash = (is_shop && method == Method::GET)
            .then(|| Flash::read(app, headers, request.uri().path()))
            .flatten();
        Self { language: Language::from_headers(headers), wants_page, host, form_page, flash }
    }

    /// Awaits a response in the reader's language. A problem becomes an error page if the reader wants pages.
    pub async fn serve(&self, app: &App, answering: impl Future<Output = Response>) -> Response {
        let response = Language::scope_of_request(self.language, answering).await;
        if !self.wants_page || self.form_page.is_some() || !is_problem(&response) {
            return response;
        }
        // Boxed, so that it does not enlarge the future of every request.
        Box::pin(problem_as_page(app, response, self)).await
    }

    /// Makes the answer to a form a redirect, whichever step gave it, and lets the next page show its outcome once.
    pub async fn finish(self, app: &App, mut response: Response) -> Response {
        let mut flash = response.extensions_mut().remove::<Flash>();
        let is_redirect = response.headers().contains_key(header::LOCATION);
        if let Some(page) = self.form_page.as_ref().filter(|_| self.wants_page && !is_redirect) {
            debug_assert!(
                is_problem(&response) || response.status() == StatusCode::NO_CONTENT,
                "a form was answered with a page"
            );
            let (mut parts, body) = response.into_parts();
            let (title, text) = self.explain(parts.status, body).await;
            let back = self.language.unwrap_or_default().sync_scope(|| t!("Go back"));
            response = Flash::new(parts.status, &text).on_own_page(&title, back, page);
            flash = response.extensions_mut().remove();
            for name in [header::CONTENT_TYPE, header::CONTENT_LENGTH, header::RETRY_AFTER] {
                parts.headers.remove(name);
            }
            response.headers_mut().extend(parts.headers);
        }
        let location = response.headers().get(header::LOCATION).and_then(|it| it.to_str().ok());
        // A page that redirects passes its outcome on. One that was refused for the load has not shown it.
        match (flash.or_else(|| self.flash.map(|it| *it)), location.map(str::to_owned)) {
            (Some(flash), Some(location)) => {
                *response.status_mut() = StatusCode::SEE_OTHER;
                flash.store(app, &location, &mut response);
            }
            (Some(_), None) if !is_problem(&response) => Flash::clear(app, &mut response),
            _ => {}
        }
        response
    }

    /// Returns the title and the text for a problem document.
    async fn explain(&self, status: StatusCode, body: Body) -> (String, String) {
        let language = self.language.unwrap_or_default();
        let read = axum::body::to_bytes(body, PROBLEM_BYTES_MAX).await.unwrap_or_default();
        let problem: Value = serde_json::from_slice(&read).unwrap_or_default();
        let member =
            |name: &str| problem.get(name).and_then(Value::as_str).unwrap_or("").to_owned();
        let code = ErrorCode::ALL.iter().find(|code| code.as_str() == member("code"));
        language.sync_scope(|| {
            let is_about_ticket = problem.get("ticketStatus").is_some();
            if status == StatusCode::NOT_FOUND && !is_about_ticket {
                return (
                    t!("Page not found").to_owned(),
                    t!("The link may be old or incomplete.").to_owned(),
                );
            }
            let detail =
                code.map_or_else(|| member("detail"), |code| refusal(*code, &member("detail")));
            let title = if is_about_ticket {
                t!("No valid ticket").to_owned()
            } else if language == Language::English {
                member("title")
            } else {
                t!("Sorry").to_owned()
            };
            (title, detail)
        })
    }
}

/// Returns the page from which a form was sent; or else its target, for which a GET leads to that page.
fn page_of_form(request: &Request) -> String {
    let referrer =
        request.headers().get(header::REFERER).and_then(|it| Uri::try_from(it.as_bytes()).ok());
    let page = referrer.as_ref().and_then(Uri::path_and_query);
    safe_next_path(page.map_or(request.uri().path(), |it| it.as_str())).to_owned()
}

fn is_problem(response: &Response) -> bool {
    let kind = response.headers().get(header::CONTENT_TYPE);
    kind.is_some_and(|kind| kind.as_bytes() == MEDIA_TYPE.as_bytes())
}

async fn problem_as_page(app: &App, response: Response, reader: &Reader) -> Response {
    let (mut parts, body) = response.into_parts();
    let language = reader.language.unwrap_or_default();
    // A request that was refused for the load must not cause reads.
    let is_shed =
        [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&parts.status);
    let organisation = match reader.host.as_ref().and_then(|host| host.to_str().ok()) {
        Some(host) if !is_shed => brand::organisation_at_host(app, host).await,
        _ => None,
    };
    let brand = app.brand(organisation).await;
    let (title, mut text) = reader.explain(parts.status, body).await;
    // The outcome of a form matters more than why its page failed: it says whether anything was changed.
    if let Some(flash) = reader.flash.as_ref().filter(|it| !it.text.is_empty()) {
        text.clone_from(&flash.text);
    }
    let page = language.sync_scope(|| template::error_page(&brand, &title, &text));
    let kind = HeaderValue::from_static("text/html; charset=utf-8");
    parts.headers.insert(header::CONTENT_TYPE, kind);
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(page.into_string()))
}
