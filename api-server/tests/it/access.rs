//! Access rights: every route by every role, by another user of the same role, and without a token.

use std::collections::BTreeSet;

use api_app::tokens::{Role, Tokens};
use axum::body::Body;
use axum::http::{Method, Request, header};
use ed25519_dalek::SigningKey;

use crate::harness::Reply;
use crate::route_cases::{Audience, RouteCase, route_cases};
use crate::schemas;
use crate::world::World;

/// The resources in the requests belong to Alice and organiser; the others have no part in them.
const CALLERS: [(&str, Role); 8] = [
    ("alice", Role::Customer),
    ("mallory", Role::Customer),
    ("founder", Role::Founder),
    ("organiser", Role::Organiser),
    ("another-organiser", Role::Organiser),
    ("door", Role::Door),
    ("another-door", Role::Door),
    ("admin", Role::Admin),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Passes,
    /// The resource is no secret, but the action is not allowed.
    Forbidden,
    /// Answered as if the resource did not exist.
    Hidden,
    /// Answered as if the secret of the email was wrong.
    Unknown,
}

fn verdict(audience: Audience, subject: &str, role: Role) -> Verdict {
    let owns = subject == "alice";
    let organises = matches!(role, Role::Organiser | Role::Admin);
    match audience {
        Audience::All | Audience::SignedIn => Verdict::Passes,
        Audience::Owner | Audience::Holder | Audience::Addressee if owns => Verdict::Passes,
        Audience::OwnerOrOrganiser if owns || organises => Verdict::Passes,
        Audience::Owner | Audience::OwnerOrOrganiser | Audience::Holder => Verdict::Hidden,
        Audience::Addressee => Verdict::Unknown,
        Audience::Organiser | Audience::Seller if organises => Verdict::Passes,
        Audience::Door if organises || role == Role::Door => Verdict::Passes,
        Audience::Founder if organises || role == Role::Founder => Verdict::Passes,
        Audience::Admin | Audience::Member | Audience::Leader | Audience::Manager
            if role == Role::Admin =>
        {
            Verdict::Passes
        }
        Audience::Organiser
        | Audience::Seller
        | Audience::Door
        | Audience::Founder
        | Audience::Shop
        | Audience::Admin => Verdict::Forbidden,
        Audience::Member | Audience::Leader | Audience::Manager => Verdict::Hidden,
    }
}

pub(crate) async fn send(world: &World, case: &RouteCase, authorization: Option<&str>) -> Reply {
    let path = format!("/api/v1{}", case.path_in(world));
    let mut request = Request::builder().method(case.method.clone()).uri(path);
    if let Some(value) = authorization {
        request = request.header(header::AUTHORIZATION, value);
    }
    let body = match case.body_in(world) {
        Some(body) => {
            request = request.header(header::CONTENT_TYPE, "application/json");
            Body::from(body.to_string())
        }
        None => Body::empty(),
    };
    world.server.raw(request.body(body).unwrap()).await
}

#[test]
fn every_endpoint_has_an_access_rule() {
    let document = api_routes::openapi();
    let mut served = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for method in item.as_object().unwrap().keys() {
            if ["get", "post", "patch", "delete", "put"].contains(&method.as_str()) {
                served.insert((method.to_uppercase(), path.clone()));
            }
        }
    }
    let cases = route_cases();
    let told: BTreeSet<_> =
        cases.iter().map(|case| (case.method.to_string(), case.path.to_owned())).collect();
    assert_eq!(served, told, "route_cases.rs needs one line for each route");
    assert_eq!(cases.len(), told.len(), "one line each");
    // Routes that need a token say so in the document.
    for case in &cases {
        let method = case.method.as_str().to_lowercase();
        let secured = document["paths"][case.path][&method].get("security").is_some();
        assert_eq!(secured, case.audience != Audience::All, "security of {method} {}", case.path);
    }
}

#[tokio::test]
async fn protected_routes_refuse_missing_or_invalid_tokens() {
    let world = World::new().await;
    let before = world.server.cluster.records().await;
    let foreign = Tokens::new(&SigningKey::from_bytes(&[9; 32])).access_token("alice", Role::Admin);
    let good = world.server.token("alice", Role::Admin);
    let (head, signature) = good.rsplit_once('.').unwrap();
    let unsigned = format!("{head}.");
    let altered = format!("{head}x.{signature}");
    let wrong = [
        String::new(),
        "Bearer".to_owned(),
        "Bearer ".to_owned(),
        "Bearer x".to_owned(),
        "Basic YWxpY2U6YWxpY2U=".to_owned(),
        format!("Bearer {foreign}"),
        format!("Bearer {unsigned}"),
        format!("Bearer {altered}"),
        format!("Token {good}"),
    ];
    for case in route_cases().iter().filter(|case| case.audience != Audience::All) {
        let what = format!("{} {}", case.method, case.path);
        for authorization in std::iter::once(None).chain(wrong.iter().map(|it| Some(it.as_str()))) {
            let reply = send(&world, case, authorization).await;
            assert_eq!(reply.status, 401, "{what} with {authorization:?}: {}", reply.text);
            reply.problem(401, "not-signed-in");
            assert!(reply.headers.contains_key(header::WWW_AUTHENTICATE), "{what}");
        }
    }
    assert_eq!(
        world.server.cluster.changed_since(&before).await,
        Vec::new(),
        "a refused call left a trace"
    );
}

#[tokio::test]
async fn every_route_accepts_only_its_permitted_roles() {
    // Refusals and reads change nothing, so all of them share one world.
    let shared = World::new().await;
    let before = shared.server.cluster.records().await;
    for case in route_cases() {
        for (subject, role) in CALLERS {
            let what = format!("{} {} as {subject}", case.method, case.path);
            let expected = verdict(case.audience, subject, role);
            let fresh = match expected {
                Verdict::Passes if case.method != Method::GET || case.issues_receipts() => {
                    Some(World::new().await)
                }
                Verdict::Passes | Verdict::Forbidden | Verdict::Hidden | Verdict::Unknown => None,
            };
            let world = fresh.as_ref().unwrap_or(&shared);
            let token = world.server.token(subject, role);
            let reply = send(world, &case, Some(&format!("Bearer {token}"))).await;
            match expected {
                Verdict::Passes => {
                    let status = reply.status.as_u16();
                    assert!(case.ends.contains(&status), "{what}: {status} {}", reply.text);
                    schemas::check(&case, case.body_in(world).as_ref(), &reply);
                }
                Verdict::Forbidden => {
                    assert_eq!(reply.status, 403, "{what}: {}", reply.text);
                    reply.problem(403, "not-allowed");
                }
                Verdict::Hidden => assert_eq!(reply.status, 404, "{what}: {}", reply.text),
                Verdict::Unknown => reply.problem(422, "invitation-unknown"),
            }
        }
    }
    assert_eq!(
        shared.server.cluster.changed_since(&before).await,
        Vec::new(),
        "a call without effect left a trace"
    );
}

#[tokio::test]
async fn hidden_resource_is_indistinguishable_from_missing_one() {
    let world = World::new().await;
    let bearer = format!("Bearer {}", world.server.token("mallory", Role::Customer));
    let hidden = [
        Audience::Owner,
        Audience::OwnerOrOrganiser,
        Audience::Member,
        Audience::Leader,
        Audience::Manager,
    ];
    for case in route_cases().iter().filter(|case| hidden.contains(&case.audience)) {
        let path = case.path_in(&world);
        let hidden = send(&world, case, Some(&bearer)).await;
        let id = path.split('/').nth(2).unwrap();
        let mut chars: Vec<_> = id.chars().collect();
        let last = chars.last_mut().unwrap();
        *last = if *last == '0' { '1' } else { '0' };
        let absent = path.replace(id, &chars.into_iter().collect::<String>());
        let absent = world
            .server
            .call(case.method.clone(), &absent, "mallory", "", case.body_in(&world))
            .await;
        assert_eq!((hidden.status, &hidden.json), (absent.status, &absent.json), "{path}");
    }
}
