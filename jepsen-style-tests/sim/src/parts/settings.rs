//! Scripts that change the settings of events and organisations, and the records of API servers, and read them back.

use std::time::Duration;

use futures_util::future::join;
use rowlock_client::accounts::ApiKey;
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_client::budgets::{Charge, DAY_MS};
use rowlock_client::buyers::BuyerRules;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::organisations::{Legal, MemberRole, OrganisationOrder as Order};
use rowlock_client::queue::{Admission, QueueRules};
use rowlock_client::returns::RefundPolicy;
use rowlock_client::risk::RiskLimits;
use rowlock_client::terms::{Channel, Limits, Sum};
use rowlock_client::transport::requests::Attempt;
use rowlock_client::types::{Cart, EventPatch, User, Venue};
use rowlock_client::waitlist::WaitlistRules;
use rowlock_client::webhooks::{Endpoint, Progress, Report};
use rowlock_client::{CLUSTER, Client, key};
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_jepsen_workload::stage;
use rowlock_proto::shard::hash64;
use rowlock_proto::{ErrorCode, EventId, OrganisationId, RequestKey, ShardId, UserId, VenueId};
use rowlock_types::email_queue::slot_of;

use super::Part;
use super::people::People;
use super::script::{self, Runner, STAFF, Stop, any_refusal, ask, expect, refusal, refused};

const HOUR_MS: u64 = 60 * 60 * 1_000;

pub(super) fn open(people: People) -> RunningWorkload {
    script::start(
        people,
        Part::Settings,
        0x7365_7474_0000_0000,
        &[
            |it, client| Box::pin(times(it, client)),
            |it, client| Box::pin(rules(it, client)),
            |it, client| Box::pin(waiting_room(it, client)),
            |it, client| Box::pin(organisation(it, client)),
            |it, client| Box::pin(documents(it, client)),
            |it, client| Box::pin(emails(it, client)),
            |it, client| Box::pin(consumer(it, client)),
            |it, client| Box::pin(request(it, client)),
            |it, client| Box::pin(presale(it, client)),
            |it, client| Box::pin(cancellation(it, client)),
            |it, client| Box::pin(unknown_event(it, client)),
            |it, client| Box::pin(plan(it, client)),
        ],
    )
}

async fn times(it: &Runner, client: &Client) -> Result<(), Stop> {
    let event = it.event(client).await?;
    let first = ask(|| client.event(event)).await?.value.spec.date_ms;
    // The event moves back, so the first request could apply again.
    let later = first + HOUR_MS;
    it.replace([(first, later), (later, first)], |dates, key| {
        client.reschedule_event(event, dates, Vec::new(), STAFF, key)
    })
    .await?;
    it.replace([2 * HOUR_MS, HOUR_MS], |ms, key| {
        client.set_event_times(event, (ms, ms), STAFF, key)
    })
    .await?;
    let ends = [first - 2 * HOUR_MS, first - HOUR_MS];
    it.replace(ends, |ms, key| client.set_sale_end(event, ms, STAFF, key)).await?;
    it.replace([ends[1], first], |ms, key| client.set_desk_sale_end(event, ms, STAFF, key)).await?;
    let found = ask(|| client.event(event)).await?.value;
    let (spec, life) = (found.spec, found.life);
    let found = [spec.date_ms, life.lasts_ms, life.sale_ends_ms, found.desk_ends_ms];
    expect("P4: date, length and ends of sale", found, [first, HOUR_MS, ends[1], first])
}

async fn rules(it: &Runner, client: &Client) -> Result<(), Stop> {
    let event = it.event(client).await?;
    let limits =
        [2, 3].map(|places_per_order_max| Limits { places_per_order_max, ..Limits::default() });
    it.replace(limits, |limits, key| client.set_limits(event, limits, STAFF, key)).await?;
    it.replace([1, 2], |fee, key| client.set_fees(event, stage::fees(fee), STAFF, key)).await?;
    let policies = [1, 2].map(|fee| Some(RefundPolicy { notice_ms: 0, fee: Sum::PerPlace(fee) }));
    it.replace(policies, |policy, key| client.set_refund_policy(event, policy, STAFF, key)).await?;
    let risks = [5, 7].map(|look_from| RiskLimits { look_from, refuse_from: 50 });
    it.replace(risks, |limits, key| client.set_risk_limits(event, limits, CLUSTER, key)).await?;
    let buyers =
        [true, false].map(|verified_only| BuyerRules { accounts_only: true, verified_only });
    it.replace(buyers, |rules, key| client.set_buyer_rules(event, rules, STAFF, key)).await?;
    let waits = [10_000, 20_000].map(|offer_ms| WaitlistRules { offer_ms, closed: false });
    it.replace(waits, |rules, key| client.set_waitlist(event, rules, STAFF, key)).await?;
    expect("P4: waitlist", ask(|| client.waitlist(event)).await?.value.rules, waits[1])?;
    let terms = ask(|| client.terms(event, 0, 1)).await?.value;
    expect(
        "P4: terms",
        (terms.limits, terms.fees, terms.refund_policy),
        (limits[1], stage::fees(2), policies[1]),
    )?;
    expect("P4: risk limits", ask(|| client.risk(event, 0, 1)).await?.value.limits, risks[1])?;
    expect("P4: buyer rules", ask(|| client.buyer_rules(event)).await?, buyers[1])
}

/// A hold needs a pass until the waiting room is closed. A late request to open it changes nothing.
async fn waiting_room(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, user, opening) = (it.event(client).await?, UserId(it.id()), RequestKey(it.id()));
    let now_ms = ask(|| client.event(event)).await?.at.log_time_ms;
    let rate = |rate_per_minute| Admission {
        rate_per_minute,
        shopping_max: 4,
        pass_ms: 10_000,
        paused: false,
    };
    let rules = QueueRules {
        draw_opens_ms: now_ms + HOUR_MS,
        opens_ms: now_ms + HOUR_MS + 5_000,
        reveal_by_ms: now_ms + HOUR_MS + 10_000,
        commitment: [1; 32],
        public_source: "a lottery".to_owned(),
        token_ms: 60_000,
        admission: rate(10),
    };
    let open = || client.open_queue(event, rules.clone(), STAFF, opening);
    ask(open).await?;
    let other = QueueRules { commitment: [2; 32], ..rules.clone() };
    refused(
        it.send(|key| client.open_queue(event, other.clone(), STAFF, key)).await,
        ErrorCode::QueueExists,
    )?;
    it.replace([20, 30], |to, key| client.set_queue_admission(event, rate(to), STAFF, key)).await?;
    expect("P4: admission", ask(|| client.queue(event)).await?.value.rules.admission, rate(30))?;
    let hold = |key| client.hold_cart(event, stage::best(1), user, key);
    any_refusal(it.send(hold).await)?;
    it.send(|key| client.close_queue(event, STAFF, key)).await?;
    ask(open).await?;
    it.send(hold).await?;
    Ok(())
}

/// Each change is refused to a stranger, and then made by the owner.
async fn organisation(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (id, owner) = (OrganisationId(it.id()), UserId(it.id()));
    it.send(|key| client.create_organisation(id, "Playhouse", owner, owner, key)).await?;
    let legal = Legal { name: "Opera Ltd".to_owned(), ..Legal::default() };
    let (url, email) = ("https://example.com/hook".to_owned(), "bert@example.com".to_owned());
    let endpoint =
        Endpoint { edition: 1, url, kinds: Vec::new(), enabled: true, secrets: vec![(1, 0)] };
    let missed = Report {
        shard: 0,
        progress: Progress::Missed { after: 3, until: 5 },
        deliveries: Vec::new(),
    };
    let invite = Order::Invite {
        invitation: 1,
        email,
        role: MemberRole::Seller,
        secret: [1; 32],
        ttl_ms: HOUR_MS,
    };
    let (name, role, scopes) = ("till".to_owned(), "seller".to_owned(), vec!["sell".to_owned()]);
    let grant = ApiKey { secret: [2; 32], name, role, scopes, until_ms: 0 };
    for (order, by) in [
        (Order::SetApiKey(1, Some(grant)), owner),
        (Order::Rename("Opera".to_owned()), owner),
        (Order::SetLanguage("de".to_owned()), owner),
        (Order::SetLegal(Box::new(legal.clone())), owner),
        (Order::SetWebhook(1, Some(endpoint)), owner),
        (Order::ReportWebhook(1, missed), CLUSTER),
        (invite, owner),
        (Order::Withdraw(1), owner),
    ] {
        let change = |by, key| client.change_organisation(id, order.clone(), by, key);
        any_refusal(it.send(|key| change(STAFF, key)).await)?;
        it.send(|key| change(by, key)).await?;
    }
    // The last owner stays, and a withdrawn invitation is void.
    let accept = Order::Accept { invitation: 1, secret: [1; 32], user: STAFF };
    for (order, by) in [
        (Order::Remove(owner), owner),
        (Order::SetRole(owner, MemberRole::Seller), owner),
        (accept, STAFF),
    ] {
        any_refusal(it.send(|key| client.change_organisation(id, order.clone(), by, key)).await)?;
    }
    let found = ask(|| client.organisation(id)).await?.value;
    expect("details", (&*found.name, &*found.language, found.legal), ("Opera", "de", legal))?;
    expect("invitations and keys", [found.invitations.len(), found.api_keys.len()], [0, 1])?;
    let late = found.webhooks.iter().flat_map(|(_, webhook)| &webhook.late);
    expect(
        "undelivered revisions",
        late.map(|(_, late)| (late.after, late.until)).collect(),
        vec![(3, 5)],
    )
}

/// A venue and a user.
async fn documents(it: &Runner, client: &Client) -> Result<(), Stop> {
    let event = it.event(client).await?;
    // With the event's number, the venue is in the slot that has the seat map.
    let (id, spec) = (VenueId(event.0), ask(|| client.event(event)).await?.value.spec);
    let venue = Venue {
        name: spec.venue_name,
        city: spec.city,
        country: spec.country,
        address: "1 Main Street".to_owned(),
        position_e6: None,
        map: spec.map,
        capacity: 10,
        time_zone: String::new(),
        organisation: None,
    };
    it.send(|key| client.put_venue(id, venue.clone(), STAFF, key)).await?;
    expect("venue", ask(|| client.venue(id)).await?.value.venue, venue)?;

    let email = format!("{}@example.com", it.id());
    let user = UserId::new(key::email_slot(&email), it.id());
    let doc = User {
        email,
        password_hash: "first".to_owned(),
        first_name: "Anna".to_owned(),
        last_name: String::new(),
        phone: "+15555550100".to_owned(),
        created_ms: 0,
    };
    it.send(|key| client.register_user(user, doc.clone(), user, key)).await?;
    it.send(|_| client.set_texts(user, true)).await?;
    expect("consent to SMS", ask(|| client.account(user)).await?.value.texts, true)?;
    it.send(|_| client.delete_user(user)).await?;
    it.send(|_| client.forget_user_list(user)).await?;
    any_refusal(it.send(|_| client.set_texts(user, true)).await)
}

/// A budget counts each email once, and only the sender with the newest token gets an email from the queue.
async fn emails(it: &Runner, client: &Client) -> Result<(), Stop> {
    let seller = OrganisationId(it.id());
    let [first, second, third] =
        [1, 2, 3].map(|item| [Charge { counter: 1, item, amount: 1, limit: 2 }]);
    // Budgets begin anew at midnight.
    if ask(|| client.spend_budget(seller, &first)).await?.at.log_time_ms % DAY_MS > DAY_MS - HOUR_MS
    {
        return Ok(());
    }
    it.send(|_| client.spend_budget(seller, &first)).await?;
    it.send(|_| client.spend_budget(seller, &second)).await?;
    refused(it.send(|_| client.spend_budget(seller, &third)).await, ErrorCode::RateLimited)?;

    let mut email = QueuedEmail::default();
    (email.recipient, email.content) = (hash64(&it.id().to_be_bytes()), vec![1]);
    refused(ask(|| client.queue_email(&email, 1)).await, ErrorCode::RateLimited)?;
    ask(|| client.queue_email(&email, u64::MAX)).await?;
    let mut stale = email.clone();
    stale.token += 1;
    refused(ask(|| client.postpone_email(&stale, 1, None)).await, ErrorCode::ConsumerFenced)?;
    ask(|| client.remove_email(&stale)).await?;
    let shard = client.shard_of(slot_of(email.recipient));
    let mut due = ask(|| client.email_queue(shard, 1, 100)).await?.value.due;
    due.retain(|queued| queued.recipient == email.recipient);
    expect("queued emails", due, vec![email.clone()])?;
    // A late copy may queue the email again, so the results of these steps are only compared between replicas.
    email.token = client.postpone_email(&email, 1, None).await?.value;
    ask(|| client.remove_email(&email)).await?;
    ask(|| client.erase_emails(email.recipient)).await?;
    Ok(())
}

/// A consumer's lease is taken and given back.
async fn consumer(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (shard, name) = (ShardId(0), format!("c{:x}", it.id() >> 64));
    it.send(|_| client.register_consumer(shard, &name, None)).await?;
    let lease = it
        .send(|_| client.lease_consumer(shard, &name, "one", Duration::from_secs(60)))
        .await?
        .lease;
    ask(|| client.yield_consumer(shard, &name, "one", lease.as_ref().map_or(0, |it| it.number)))
        .await?;
    it.send(|_| client.unregister_consumer(shard, &name)).await?;
    Ok(())
}

/// A slow server goes on with a request that another has finished, and whose change was replaced since.
async fn request(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (holder, request) = (Holder::Event(it.event(client).await?), RequestKey(it.id()));
    let set = |value: u32, key| {
        client.set_attributes(holder, AttributePatch::default().set("logo", value), STAFF, key)
    };
    let begin = || Attempt::begin(client, holder.slot(), request);
    let (fast, slow) = (ask(begin).await?, ask(begin).await?);
    Attempt::scope(Some(fast.clone()), it.send(|key| set(1, key))).await?;
    ask(|| fast.finish(client, vec![7])).await?;
    it.replace([2, 3], set).await?;
    refusal(Attempt::scope(Some(slow), it.send(|key| set(1, key))).await)?;
    expect("stored outcome", ask(begin).await?.outcome(), Some(&[7][..]))?;
    expect("P4: attribute", ask(|| client.attributes(holder)).await?.get("logo"), Some("3"))
}

/// A channel's code and a promotion work until they are closed.
async fn presale(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, user) = (it.event(client).await?, UserId(it.id()));
    let channel = |name: &str| Channel { name: name.to_owned(), ..Channel::default() };
    let (names, codes) = (["fans", "press"], ["ANNA", "BERT"]);
    it.replace([1, 1_000], |price, key| client.reprice(event, vec![price], STAFF, key)).await?;
    it.replace(names, |name, key| client.put_channel(event, channel(name), STAFF, key)).await?;
    it.replace(codes, |code, key| {
        client.add_codes(event, "fans", 0, vec![code.to_owned()], STAFF, key)
    })
    .await?;
    let halves = ["HALF", "FIFTY"];
    it.replace(halves, |code, key| {
        client.add_promotion(event, stage::promotion(code, 5_000), STAFF, key)
    })
    .await?;
    let hold = |key| client.hold_with_code(event, stage::best(1), "BERT", user, key);
    let id = it.send(hold).await?.id;
    expect(
        "total",
        it.send(|key| client.apply_promotion(id, "HALF", user, key)).await?.total,
        500,
    )?;
    it.replace(halves, |code, key| client.close_promotion(event, code, STAFF, key)).await?;
    any_refusal(it.send(|key| client.apply_promotion(id, "FIFTY", user, key)).await)?;
    it.replace(codes, |code, key| client.revoke_codes(event, vec![code.to_owned()], STAFF, key))
        .await?;
    any_refusal(it.send(hold).await)?;
    it.replace(names, |name, key| client.release_channel(event, name, STAFF, key)).await
}

/// A plan grows twice while a seat is held. A buyer and the removal of a seat compete, and only one of them gets it.
async fn plan(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, user) = (it.event(client).await?, UserId(it.id()));
    let mut maps = vec![ask(|| client.event(event)).await?.value.spec.map];
    for rows in [2, 3] {
        let bytes = hall(rows, 10, 0).encode().expect("the hall is valid");
        maps.push(ask(|| client.put_seat_map(event.slot(), &bytes, STAFF)).await?);
    }
    let hold = |seat: u32| {
        let cart = Cart { seats: vec![seat], ..Cart::default() };
        it.send(move |key| client.hold_cart(event, cart.clone(), user, key))
    };
    hold(0).await?;
    it.replace([0, 1], |at: usize, key| {
        client.replace_map(event, maps[at], maps[at + 1], &[], STAFF, key)
    })
    .await?;
    let remove = |from, key| client.replace_map(event, from, maps[2], &[29], STAFF, key);
    refused(it.send(|key| remove(maps[0], key)).await, ErrorCode::SeatMapChanged)?;
    refused(hold(0).await, ErrorCode::SeatTaken)?;
    let (held, removed) = join(hold(29), it.send(|key| remove(maps[2], key))).await;
    let mut answers = [refusal(held)?, refusal(removed)?];
    let is_removed = answers[1].is_none();
    answers.sort_unstable();
    expect("P1: a hold and a removal", answers, [None, Some(ErrorCode::SeatTaken)])?;
    let removed = Vec::from_iter(ask(|| client.removed_seats(event)).await?);
    expect("removed seats", removed, Vec::from_iter(is_removed.then_some(29)))?;
    let counts = ask(|| client.event(event)).await?.value.counts;
    expect("seats", (counts.total, counts.available), (30, 28))
}

/// A cancellation is scheduled and revoked, and the event sells again until its sale is ended.
async fn cancellation(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, scheduling) = (it.event(client).await?, RequestKey(it.id()));
    let schedule = || client.schedule_cancellation(event, HOUR_MS / 2, STAFF, scheduling);
    let hold = |key| client.hold_cart(event, stage::best(1), STAFF, key);
    ask(schedule).await?;
    any_refusal(it.send(hold).await)?;
    it.send(|key| client.revoke_cancellation(event, STAFF, key)).await?;
    ask(schedule).await?;
    it.send(hold).await?;
    it.send(|key| client.end_sales(event, STAFF, key)).await?;
    any_refusal(it.send(hold).await)?;
    it.send(|key| client.cancel_event(event, STAFF, key)).await?;
    refused(
        it.send(|key| client.revoke_cancellation(event, STAFF, key)).await,
        ErrorCode::CancellationFinal,
    )
}

/// Commands that other callers only send with success are refused for an event that does not exist.
async fn unknown_event(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, code) = (EventId(it.id()), ErrorCode::EventNotFound);
    refused(it.send(|key| client.publish_event(event, STAFF, key)).await, code)?;
    refused(
        it.send(|key| client.update_event(event, EventPatch::default(), STAFF, key)).await,
        code,
    )?;
    refused(it.send(|key| client.pause_sales(event, "a fire drill", STAFF, key)).await, code)?;
    refused(it.send(|key| client.resume_sales(event, STAFF, key)).await, code)?;
    refused(it.send(|key| client.end_sales(event, STAFF, key)).await, code)?;
    refused(
        it.send(|key| client.schedule_cancellation(event, HOUR_MS / 2, STAFF, key)).await,
        code,
    )?;
    refused(it.send(|key| client.cancel_event(event, STAFF, key)).await, code)?;
    refused(it.send(|key| client.free_seats(event, &[0], STAFF, key)).await, code)?;
    refused(it.send(|key| client.unblock_seats(event, &[0], STAFF, key)).await, code)?;
    refused(it.send(|key| client.leave_queue(event, STAFF, key)).await, code)?;
    refused(it.send(|key| client.fix_public_value(event, &[1; 8], STAFF, key)).await, code)?;
    refused(it.send(|key| client.join_queue(event, STAFF, key)).await, code)?;
    refused(it.send(|key| client.close_queue(event, STAFF, key)).await, code)?;
    refused(it.send(|key| client.reveal_secret(event, [1; 32], STAFF, key)).await, code)?;
    refused(it.send(|key| client.leave_waitlist(event, 1, STAFF, key)).await, code)?;
    refused(it.send(|key| client.accept_offer(event, 1, STAFF, key)).await, code)
}
