//! The part of the sample that needs an API server: posters, and the brand and terms of the sample's theatre.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use jiff::{SignedDuration, Timestamp};
use reqwest::{Method, RequestBuilder};
use rowlock_client::Client;
use rowlock_cluster_admin::token::{self, Role};
use rowlock_cluster_base::context::Directory;
use rowlock_cluster_import::draft::EventDraft;
use rowlock_cluster_import::load::Loaded;
use rowlock_cluster_import::sample::{self, Sample};
use serde_json::{Value, json};

use super::artwork::{Artwork, CONCERT_POSTERS};

/// One poster is drawn while the server converts another.
const UPLOADS_MAX: usize = 2;
const BUSY_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

struct Api {
    http: reqwest::Client,
    address: String,
    token: String,
}

impl Api {
    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let url = format!("http://{}/api/v1{path}", self.address);
        self.http.request(method, url).bearer_auth(&self.token)
    }

    async fn upload(&self, method: Method, path: &str, artwork: Artwork) -> anyhow::Result<Value> {
        let file = tokio::task::spawn_blocking(move || artwork.png()).await??;
        send(self.request(method, path).header("content-type", "image/png").body(file)).await
    }
}

/// Sends a request until a busy server takes it. All of the sample's requests can be repeated.
async fn send(request: RequestBuilder) -> anyhow::Result<Value> {
    let deadline = Instant::now() + BUSY_TIME_MAX;
    let response = loop {
        let sent = request.try_clone().context("copy the request")?.send().await;
        let is_answered =
            sent.as_ref().is_ok_and(|it| !matches!(it.status().as_u16(), 408 | 429 | 502..=504));
        if is_answered || Instant::now() >= deadline {
            break sent?;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    };
    let status = response.status();
    let body: Value = response.json().await?;
    ensure!(status.is_success(), "{status}: {}", body["detail"]);
    Ok(body)
}

/// Puts the sample in place, with pictures if there is an API server at `api`. Later starts keep what was changed.
pub async fn load(
    client: &Client,
    directory: &Directory,
    api: Option<&str>,
    progress: &ProgressBar,
) -> anyhow::Result<Loaded> {
    let mut sample = Sample::now()?;
    let is_new = !sample.is_there(client).await;
    sample::found_theatre(client).await?;
    let Some(address) = api.filter(|_| is_new) else { return sample.load(client, progress).await };
    let token = token::read_key(&directory.token_key())?.sign(Role::Organiser, sample::OWNER)?;
    let http = rowlock_cluster_base::socket::http().build()?;
    let api = Api { http, address: address.to_owned(), token };
    add_posters(&api, &mut sample).await.context("upload the sample's posters")?;
    add_brand(&api).await.context("set the sample's brand")?;
    let loaded = sample.load(client, progress).await?;
    let season = sample.events.iter().filter(|it| it.spec.organisation == Some(sample::THEATRE));
    let terms = try_join_all(season.map(|event| add_terms(&api, event)));
    terms.await.context("set the sample's terms")?;
    add_season(&api, client, &sample).await.context("set up the sample's season")?;
    Ok(loaded)
}

/// Sells the first date of each of the theatre's productions together, at a quarter off.
async fn add_season(api: &Api, client: &Client, sample: &Sample) -> anyhow::Result<()> {
    let mut dates = Vec::from_iter(
        sample.events.iter().filter(|it| it.spec.organisation == Some(sample::THEATRE)),
    );
    dates.dedup_by_key(|it| it.spec.name.clone());
    let first = client.event(dates.first().context("find the theatre's events")?.id).await?.value;
    let names = client.seat_map_of(&first).await?.categories.into_iter().map(|it| it.name);
    let pounds = first.spec.prices.iter().map(|pence| pence * dates.len() as u64 * 3 / 400);
    let ids = Vec::from_iter(dates.iter().map(|it| it.id.to_string()));
    let season = json!({"name": "Quay Season", "eventIds": ids, "prices": BTreeMap::from_iter(names.zip(pounds))});
    send(api.request(Method::POST, "/seasons").header("idempotency-key", "sample").json(&season))
        .await
        .map(drop)
}

/// Gives one of the theatre's events what its buyers would expect, so that the shop has all of it to show.
async fn add_terms(api: &Api, event: &EventDraft) -> anyhow::Result<()> {
    let begins = Timestamp::from_millisecond(event.spec.date_ms.try_into()?)?;
    let after = |minutes| begins.checked_add(SignedDuration::from_mins(minutes));
    let times = json!({"doorsDate": after(-30)?.to_string(), "endDate": after(150)?.to_string()});
    let concession =
        json!({"name": "Concession", "condition": "Students and over-65s", "percent": 50});
    for (part, terms) in [
        ("times", times),
        ("ticket-types", json!({"ticketTypes": [{"name": "Adult"}, concession]})),
        ("fees", json!({"fees": [{"name": "Booking fee", "perPlace": 1.5, "waivedIfFree": true}]})),
        ("taxes", json!({"taxes": [{"name": "VAT", "percent": 20}]})),
        ("refund-policy", json!({"hoursBefore": 24})),
    ] {
        let path = format!("/events/{}/{part}", event.id);
        send(api.request(Method::PUT, &path).json(&terms)).await?;
    }
    Ok(())
}

async fn add_posters(api: &Api, sample: &mut Sample) -> anyhow::Result<()> {
    let mut by_name = BTreeMap::new();
    for event in &sample.events {
        let artwork = match event.spec.category.as_str() {
            "sports" => Artwork::Game(by_name.len()),
            "theatre" => Artwork::Play,
            _ => Artwork::Concert(by_name.len() % CONCERT_POSTERS),
        };
        by_name.entry(event.spec.name.clone()).or_insert(artwork);
    }
    let mut artworks: Vec<Artwork> = by_name.values().copied().collect();
    artworks.sort();
    artworks.dedup();
    let uploads = stream::iter(artworks).map(|artwork| async move {
        anyhow::Ok((artwork, api.upload(Method::POST, "/pictures", artwork).await?))
    });
    let posters: BTreeMap<Artwork, Value> = uploads.buffered(UPLOADS_MAX).try_collect().await?;
    for event in &mut sample.events {
        let poster = by_name.get(&event.spec.name).and_then(|artwork| posters.get(artwork));
        event.spec.image_url = poster.and_then(|it| it["url"].as_str()).unwrap_or("").to_owned();
    }
    Ok(())
}

async fn add_brand(api: &Api) -> anyhow::Result<()> {
    let path = format!("/organisations/{}", sample::THEATRE);
    let details = json!({"legalName": "Quay Theatre Ltd", "address": "1 Harbour Street\nBristol",
        "email": "box-office@quay.example"});
    send(api.request(Method::PATCH, &path).json(&details)).await?;
    let brand = json!({"colour": "#7a1f3d", "headerColour": "#7a1f3d", "slug": "quay-theatre",
        "about": "An invented playhouse by the water. Its logo, colours and page are set at the desk."});
    send(api.request(Method::PATCH, &format!("{path}/brand")).json(&brand)).await?;
    api.upload(Method::PUT, &format!("{path}/logo"), Artwork::Logo).await.map(drop)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};

    use super::*;

    #[tokio::test]
    async fn request_is_repeated_after_503_but_not_after_422() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for status in [503, 422] {
                let (mut stream, _) = listener.accept().unwrap();
                BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
                write!(stream, "HTTP/1.1 {status} No\r\nconnection: close\r\n\r\n{{}}").unwrap();
            }
        });
        let error =
            send(rowlock_cluster_base::socket::http().build().unwrap().get(url)).await.unwrap_err();
        assert!(error.to_string().starts_with("422"), "{error}");
    }
}
