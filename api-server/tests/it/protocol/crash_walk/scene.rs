//! The data that a case begins with: the world of `route_cases.rs`, or a scene of `cases/scenes.txt` on three shards.

use std::collections::BTreeMap;

use api_app::auth::orders::booking_of_token;
use argon2::{Argon2, Params, PasswordHasher as _};
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::{EventId, ShardId};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Server, changed, event_body};
use crate::protocol::script::{Lines, Script, lines_of, retry_cases};
use crate::route_cases::route_cases;
use crate::support::seasons::in_days;
use crate::world::{PASSWORD, World, hall};

const SHARDS: u16 = 3;
/// The scene that all others grow from. `cases/scenes.txt` lists its variables.
const THEATRE: &str = "theatre";
const DATES: u32 = 4;
const DAYS: [u64; 7] = [5, 10, 15, 20, 25, 80, 87];

/// Data that is never changed, so that each run can begin with a copy of it.
#[derive(Clone)]
pub(super) struct Scene {
    cluster: Cluster,
    /// The ledger of the payment provider.
    ledger: String,
    pub(super) script: Script,
}

impl Scene {
    fn of(server: &Server, script: Script) -> Self {
        let ledger = std::fs::read_to_string(server.ledger()).unwrap();
        Self { cluster: server.cluster.copy(), ledger, script }
    }

    /// Returns a server on a copy of the data. All earlier emails count as sent.
    pub(super) async fn open(&self) -> Server {
        let server = Server::resumed(self.cluster.copy(), &self.ledger);
        server.skip_feeds().await;
        server.until_indexed().await;
        server
    }

    /// Returns the scene after the lines that prepare something. Their keys begin with `name`.
    async fn extended(&self, name: &str, lines: &Lines) -> Result<Self, String> {
        if lines_of(lines, "first").next().is_none() {
            return Ok(self.clone());
        }

        let (server, mut script) = (self.open().await, self.script.clone());
        let mut response = Value::Null;
        for (number, &(word, rest)) in lines.iter().enumerate() {
            match word {
                "first" => {
                    let (request, key) = (script.parse(rest), format!("{name}-{number:032}"));
                    response = script.succeed(&server, &request, &key).await?.json;
                    server.until_idle().await;
                    server.until_indexed().await;
                }
                "let" => {
                    let (variable, pointer) = rest.split_once(' ').expect(rest);
                    let value = response.pointer(pointer).and_then(Value::as_str);
                    script.set(variable, value.ok_or_else(|| format!("no {pointer}: {response}"))?);
                }
                "link" => {
                    Box::pin(server.recover()).await;
                    let token =
                        link_to(&server, rest).ok_or_else(|| format!("{rest} has no link"))?;
                    script.set(rest, &booking_of_token(&token).unwrap().to_string());
                    script.set(&format!("{rest}Link"), &token);
                }
                _ => {}
            }
        }

        Box::pin(server.recover()).await;
        Ok(Self::of(&server, script))
    }
}

/// Returns the token of the first link to an order in an email to somebody.
fn link_to(server: &Server, name: &str) -> Option<String> {
    let mut emails = server.emails().into_iter().map(|email| crate::mime::Part::parse(&email));
    let email = emails.find(|email| email.header("To").contains(&format!("{name}@")))?;

    let text = email.text("text/plain");
    Some(text.split_once("/orders/")?.1.split_whitespace().next()?.to_owned())
}

/// Builds each scene once, when it is first needed.
pub(super) struct Scenes {
    definitions: BTreeMap<&'static str, Lines>,
    built: BTreeMap<&'static str, Scene>,
}

impl Scenes {
    pub(super) fn new(definitions: Vec<(&'static str, Lines)>) -> Self {
        Self { definitions: definitions.into_iter().collect(), built: BTreeMap::new() }
    }

    /// Returns the scene of a case. One that names neither a scene nor a request gets the lines of its retry case.
    pub(super) async fn prepare(
        &mut self,
        route: &str,
        lines: &mut Lines,
    ) -> Result<Scene, String> {
        let named = lines_of(lines, "scene").next();
        if let Some(name) = named {
            let scene = Box::pin(self.named(name)).await?;
            return Box::pin(scene.extended("case", lines)).await;
        }

        if !lines.iter().any(|(word, _)| matches!(*word, "first" | "send")) {
            let retried = retry_cases().into_iter().filter(|(name, _)| *name == route);
            lines.extend(retried.flat_map(|(_, lines)| lines));
        }
        let routes = route_cases();
        let case = routes.iter().find(|case| format!("{} {}", case.method, case.path) == route);

        let world = Box::pin(World::new()).await;
        let script = Box::pin(Script::in_world(&world, case.expect(route), lines)).await;
        Box::pin(Scene::of(&world.server, script).extended("case", lines)).await
    }

    async fn named(&mut self, name: &'static str) -> Result<Scene, String> {
        if let Some(scene) = self.built.get(name) {
            return Ok(scene.clone());
        }

        let scene = if name == THEATRE {
            Box::pin(theatre()).await
        } else {
            let lines = self.definitions.get(name).expect(name).clone();
            let base = lines_of(&lines, "scene").next().unwrap_or(THEATRE);
            let base = Box::pin(self.named(base)).await?;
            Box::pin(base.extended(name, &lines)).await?
        };
        self.built.insert(name, scene.clone());
        Ok(scene)
    }
}

async fn theatre() -> Scene {
    let server = Server::resumed(Cluster::with_shards(SHARDS), "");
    let mut script = Script::default();

    // A hash carries its cost, so the server checks this one in microseconds.
    let cheapest = Argon2::from(Params::new(8, 1, 1, None).unwrap());
    let hash = cheapest.hash_password_with_salt(PASSWORD.as_bytes(), &[0; 16]).unwrap().to_string();
    server.cluster.add_user("alice", &hash).await;
    let olga = server.cluster.add_user("olga", &hash).await;
    let organisation = server.cluster.add_organisation(70, &[(olga, MemberRole::Owner)]).await;
    script.set("organisation", &organisation.to_string());

    // Olga has her rights once the background work has copied the membership to her shard.
    Box::pin(server.recover()).await;

    let owner = json!({"organisationId": organisation.to_string()});
    let venue = http!(server, "olga" POST "/venues" with changed(hall(), &owner) => 201).id();
    script.set("venue", &venue);

    for date in 1..=DATES {
        let details = json!({"date": in_days(&server, 23 + 7 * u64::from(date))});
        let body = changed(changed(event_body(&venue), &owner), &details);
        let event = Box::pin(publish_in(&server, ShardId(date % u32::from(SHARDS)), body)).await;

        for (number, seat) in (1..=4).zip(server.seats(&event).await) {
            script.set(&format!("date{date}Seat{number}"), &seat);
        }
        script.set(&format!("date{date}"), &event);
    }
    for days in DAYS {
        script.set(&format!("day{days}"), &in_days(&server, days));
    }

    Box::pin(server.recover()).await;
    Scene::of(&server, script)
}

/// A request's key decides the id of its event, and so its shard. Keys are tried on a copy, which keeps the failures.
async fn publish_in(server: &Server, shard: ShardId, body: Value) -> String {
    let trial = Server::resumed(server.cluster.copy(), "");
    let mut number = 0;
    loop {
        let key = format!("{}-{number}", body["date"].as_str().unwrap());
        let id = http!(trial, "olga" POST "/events" key key with &body => 201).id();

        if server.cluster.shard_of(id.parse::<EventId>().unwrap().slot()) == shard {
            http!(server, "olga" POST "/events" key key with &body => 201, .id == id);
            http!(server, "olga" POST "/events/{id}/publish" => 200);
            return id;
        }
        number += 1;
    }
}
