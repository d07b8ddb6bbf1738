//! Finds out whose shop a request is for: by its host name, or by the organisation, event or order in its path.
//!
//! The answer changes only the looks of a page and the events that it lists, so a failed read counts as "nobody's".

use api_app::access::find;
use api_app::app::App;
use api_app::brand::{self, READ_TIME_MAX};
use api_app::seasons::Season;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use rowlock_client::types::OrganisationId;
use tokio::time::timeout;

/// Returns the organisation whose own host name the request was sent to.
pub(crate) async fn at_host(app: &App, parts: &Parts) -> Option<OrganisationId> {
    let header = parts.headers.get(header::HOST).and_then(|host| host.to_str().ok());
    brand::organisation_at_host(app, header.or(parts.uri.host())?).await
}

/// Returns the first two segments of a path, which may have a query.
fn segments(path: &str) -> Option<(&str, &str)> {
    let mut segments = path.split('?').next()?.split('/').skip(1);
    segments.next().zip(segments.next())
}

/// Returns the organisation that a link to one of the buyer's own pages names (`Visitor::in_shop`).
pub(crate) async fn in_query(app: &App, path: &str) -> Option<OrganisationId> {
    let ("/bookings" | "/account" | "/find-booking", shop) = path.split_once("?shop=")? else {
        return None;
    };
    timeout(READ_TIME_MAX, Box::pin(brand::organisation_with_slug(app, shop))).await.ok()?
}

/// Returns the organisation of the page at `path`; `Some(None)` for an event or order that belongs to none. The path's
/// order is read into `order`, unless it is there already.
pub(crate) async fn at_path(
    app: &App,
    path: &str,
    order: &mut find::ReadOrder,
) -> Option<Option<OrganisationId>> {
    let read = async {
        match segments(path)? {
            ("o", slug) => brand::organisation_with_slug(app, slug).await.map(Some),
            ("events", id) => find::organiser_of_event(app, id.parse().ok()?).await.ok(),
            ("seasons", id) => Some(Season::cached(app, id).await.ok()??.next().spec.organisation),
            ("bookings", id) => {
                let id = id.parse().ok()?;
                if order.as_ref().is_none_or(|known| known.value.id != id) {
                    *order = Some(Box::new(find::order_at_replica(app, id).await.ok()?));
                }
                find::organiser_of_event(app, order.as_ref()?.value.event).await.ok()
            }
            _ => None,
        }
    };
    timeout(READ_TIME_MAX, Box::pin(read)).await.ok()?
}

/// Returns a redirect to the installation if an organisation's host name is asked for another's page or event.
pub async fn redirect_of_stranger(app: &App, parts: &Parts) -> Option<Response> {
    let path = parts.uri.path_and_query()?.as_str();
    let is_public = matches!(segments(path), Some(("o" | "events" | "seasons", _)));
    if !is_public || parts.method != Method::GET {
        return None;
    }
    let owner = at_host(app, parts).await?;
    if at_path(app, path, &mut None).await? == Some(owner) {
        return None;
    }
    redirect_to(&format!("{}{path}", app.public_url))
}

/// Returns a redirect to the same page on the host name of the order's organiser, unless the request was sent there.
/// Payment providers send buyers back to the installation, which doesn't get the cookies of that host.
pub(crate) async fn redirect_to_host_of_order(
    app: &App,
    (booking, path): (&str, &str),
    at_host: Option<OrganisationId>,
) -> Option<Response> {
    let organisation = at_path(app, &format!("/bookings/{booking}"), &mut None).await?;
    let brand = app.brand(organisation).await;
    if brand.host.is_empty() || at_host.is_some() {
        return None;
    }
    redirect_to(&format!("{}{path}", brand.base_url))
}

fn redirect_to(url: &str) -> Option<Response> {
    let location = [(header::LOCATION, HeaderValue::from_str(url).ok()?)];
    Some((StatusCode::SEE_OTHER, location).into_response())
}
