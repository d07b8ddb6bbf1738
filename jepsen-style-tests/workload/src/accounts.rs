//! Users who register, change their profiles, sign in and out, use emailed links, and delete their accounts. Some also
//! have a seller with receipt numbers, a shift and attributes, which are read on demand like users.
//!
//! Owns: what they ask, and its record in `history.accounts.jsonl`. Must not: check answers.
//!
//! Invariants:
//! - One caller looks after an address. It repeats each request until it is decided, or gives the address up.
//! - A late copy of a request changes nothing: each field, link and key is set once, and others try to register only
//!   addresses that are never freed.
//! - A caller has several addresses and takes them at random, so a row is used both right after a change and after it was
//!   evicted.

use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rowlock_client::accounts::{ApiKey, LinkPurpose, PasswordProof, Rotation};
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_client::types::{BookingId, User, UserEntry, UserPatch};
use rowlock_client::{Answered, Client, Error, key};
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::accounts::{Account, Answer, Ask, CHANGED, Profile, REGISTERED, RESET};
use rowlock_proto::{OrganisationId, RequestKey, UserId};
use tokio::time::Instant;

use super::driver::{self, Driver, Failed, RunningWorkload, WorkloadEnv};
use super::retry::PAUSE;

const CALLERS: u8 = 4;
/// Addresses that one caller looks after at a time.
const ADDRESSES: usize = 3;
/// Users who may try to register one address.
const USERS: u8 = 3;
/// Addresses whose last reads are sent together.
const READ_AT_ONCE: usize = 16;
const PACE_MS: std::ops::Range<u64> = 0..160;
/// Longest time for which a request is repeated.
const DECIDED_MAX: Duration = Duration::from_secs(60);
/// No session or link expires within a run.
const TTL_MS: u64 = 24 * 60 * 60 * 1_000;
const SEED: u64 = 0x6163_636f_756e_7473;

/// Changes of a registered user. Each list keeps its order, and the lists are interleaved.
const CHANGES: &[&[Ask]] = &[
    &[Ask::SetFirstName, Ask::SetLastName],
    &[Ask::StartSession(0), Ask::RotateSession(0), Ask::EndSession(0), Ask::RotateSession(0)],
    &[Ask::StartSession(1), Ask::ChangePassword, Ask::RotateSession(1), Ask::StartSession(2)],
    &[Ask::IssueVerifyLink, Ask::VerifyEmail],
    &[Ask::IssueResetLink, Ask::ResetPassword],
    &[Ask::GrantKey, Ask::RevokeKey],
    &[Ask::Join(0), Ask::Join(1)],
];

/// Requests of the address's seller, in their order. One address in four has them.
const SELLER: [Ask; 9] = [
    Ask::NumberReceipt(0),
    Ask::OpenShift(0),
    Ask::SetAttribute,
    Ask::NumberReceipt(1),
    Ask::OpenShift(1),
    Ask::ConfirmAttribute,
    Ask::ReadReceipt(0),
    Ask::ReadReceipt(1),
    Ask::ReadReceipt(2),
];
const YEAR: u32 = 2030;

/// An email address, as its caller knows it.
#[derive(Clone, Debug)]
struct Address {
    email: String,
    /// The ids of its users follow this number.
    first_id: u128,
    /// The user who last registered it.
    holder: u8,
    /// Password changes of that user.
    passwords: u32,
    /// The requests of one step are sent at once. The next step comes last.
    steps: Vec<Vec<Ask>>,
}

/// Returns some of [`CHANGES`], in a random order.
fn changes(random: &mut StdRng) -> impl Iterator<Item = Vec<Ask>> + use<> {
    let mut lists = CHANGES.to_vec();
    let mut chosen = Vec::new();
    for _ in 0..random.random_range(0..20) {
        let list = &mut lists[random.random_range(0..CHANGES.len())];
        chosen.extend(list.split_off_first().copied());
    }
    chosen.into_iter().map(|ask| vec![ask])
}

impl Address {
    fn new(random: &mut StdRng) -> Self {
        let mut steps = Vec::new();
        if random.random_bool(0.5) {
            steps.push(vec![Ask::Race(0), Ask::Race(1)]);
        } else {
            steps.push(vec![Ask::Register(0)]);
            steps.extend(changes(random));
            steps.extend([Ask::Delete, Ask::Register(0), Ask::Register(1)].map(|ask| vec![ask]));
        }
        steps.extend(changes(random));
        steps.push(vec![Ask::Register(2)]);
        if random.random_bool(0.25) {
            let mut place = 0;
            for ask in SELLER {
                place = random.random_range(place..=steps.len().min(place + 3));
                steps.insert(place, vec![ask]);
                place += 1;
            }
        }
        steps.reverse();
        let first_id = random.random::<u64>();
        let email = format!("{first_id:016x}@example.com");
        Self { email, first_id: first_id.into(), holder: 0, passwords: 0, steps }
    }

    fn id(&self, user: u8) -> UserId {
        UserId::new(key::email_slot(&self.email), self.first_id + u128::from(user))
    }

    /// Returns reads of all that belongs to one of its users.
    fn reads(user: u8) -> [Ask; 4] {
        [Ask::FindEmail, Ask::ReadUser(user), Ask::ReadAccount(user), Ask::ReadMemberships(user)]
    }

    fn profile(&self, UserEntry { id, user }: UserEntry) -> Answer {
        Answer::Profile(Profile {
            user: (0..USERS).find(|&number| self.id(number) == id).unwrap_or(USERS),
            has_first_name: !user.first_name.is_empty(),
            has_last_name: !user.last_name.is_empty(),
            password_hash: user.password_hash,
        })
    }

    /// Sends a request once.
    async fn send(&self, client: &Client, ask: Ask) -> Result<Answered<Answer>, Error> {
        let user = self.id(self.holder);
        // The seller and its bookings have ids that follow the user's, so the seller is in the same shard.
        let id = |number: u8| self.id(number).0;
        let (seller, name) = (OrganisationId(id(0)), Holder::name("host", &self.email));
        let (verify, reset) = ([1; 32], [2; 32]);
        let done = match ask {
            Ask::Register(number) | Ask::Race(number) => {
                let doc = User {
                    email: self.email.clone(),
                    password_hash: REGISTERED.to_owned(),
                    first_name: String::new(),
                    last_name: String::new(),
                    phone: String::new(),
                    created_ms: 0,
                };
                let user = self.id(number);
                client.register_user(user, doc, user, key::request_key()).await
            }
            Ask::SetFirstName | Ask::SetLastName => {
                let name = |of| (ask == of).then(|| "Anna".to_owned());
                let (first_name, last_name) = (name(Ask::SetFirstName), name(Ask::SetLastName));
                let patch = UserPatch { first_name, last_name, phone: None, password_hash: None };
                client.update_user(user, patch, user, key::request_key()).await
            }
            Ask::StartSession(session) => {
                client.start_session(user, id_of(session), [3; 32], TTL_MS, self.passwords).await
            }
            Ask::RotateSession(session) => {
                let rotation = Rotation { from: [3; 32], to: [4; 32], ttl_ms: TTL_MS, keyed: true };
                let rotated = client.rotate_session(user, id_of(session), rotation).await;
                return Ok(rotated?.map(Answer::Alive));
            }
            Ask::EndSession(session) => client.end_sessions(user, Some(id_of(session))).await,
            Ask::ChangePassword => {
                let proof = PasswordProof::Passwords(self.passwords);
                client.set_password(user, CHANGED.to_owned(), proof).await
            }
            Ask::IssueVerifyLink => {
                client.issue_link(user, LinkPurpose::Verify, verify, TTL_MS).await
            }
            Ask::VerifyEmail => client.verify_email(user, verify).await,
            Ask::IssueResetLink => client.issue_link(user, LinkPurpose::Reset, reset, TTL_MS).await,
            Ask::ResetPassword => {
                client.set_password(user, RESET.to_owned(), PasswordProof::Link(reset)).await
            }
            Ask::GrantKey => {
                let (name, role) = ("till".to_owned(), "seller".to_owned());
                let scopes = vec!["sell".to_owned()];
                let grant = ApiKey { secret: [5; 32], name, role, scopes, until_ms: 0 };
                client.set_api_key(user, 1, Some(grant)).await
            }
            Ask::RevokeKey => client.set_api_key(user, 1, None).await,
            Ask::Join(number) => {
                client.note_membership(user, OrganisationId(id_of(number)), 1, true).await
            }
            Ask::Delete => client.delete_user(user).await,
            Ask::NumberReceipt(number) => {
                client.number_paper(seller, (BookingId(id(number)), 0), YEAR).await
            }
            Ask::ReadReceipt(number) => {
                let found = client.paper_numbers(seller, BookingId(id(number))).await?;
                return Ok(found.map(|all| Answer::Number(all.first().map(|it| it.number))));
            }
            Ask::OpenShift(number) => {
                client.open_shift(seller, self.id(0), "EUR", 0, RequestKey(id(number))).await
            }
            Ask::SetAttribute => {
                let patch = AttributePatch::default().set("first", "yes");
                client.set_attributes(name, patch, user, key::request_key()).await
            }
            Ask::ConfirmAttribute => {
                let patch = AttributePatch::default().only_if("first", Some("yes"));
                client
                    .set_attributes(name, patch.set("second", "yes"), user, key::request_key())
                    .await
            }
            Ask::FindEmail => {
                return Ok(client.user_by_email(&self.email).await?.map(|it| self.profile(it)));
            }
            Ask::ReadUser(number) => {
                return Ok(client.user(self.id(number)).await?.map(|it| self.profile(it)));
            }
            Ask::ReadAccount(number) => {
                return Ok(client.account(self.id(number)).await?.map(|it| account(&it)));
            }
            Ask::ReadMemberships(number) => {
                let found = client.memberships(self.id(number)).await?;
                let numbers =
                    |all: Vec<OrganisationId>| all.iter().map(|it| number_of(it.0)).collect();
                return Ok(found.map(numbers).map(Answer::Memberships));
            }
        };
        Ok(done?.map(|()| Answer::Done))
    }
}

/// Returns the id of the session or organisation with this number.
fn id_of(number: u8) -> u128 {
    u128::from(number) + 1
}

fn number_of(id: u128) -> u8 {
    u8::try_from(id.wrapping_sub(1)).unwrap_or(u8::MAX)
}

fn account(found: &rowlock_client::accounts::Account) -> Answer {
    Answer::Account(Account {
        passwords: found.passwords,
        is_verified: found.verified_ms > 0,
        is_deleted: found.deleted,
        sessions: found.sessions.iter().map(|it| number_of(it.session)).collect(),
        has_key: !found.api_keys.is_empty(),
    })
}

/// Addresses that no caller changes any more.
type Finished = Mutex<Vec<Address>>;
type Shared = driver::Shared<Finished>;

impl Shared {
    /// Repeats a request until it is decided. Returns true if it was done, and false if it was refused.
    async fn decide(&self, client: &Client, address: &Address, ask: Ask) -> Result<bool, Error> {
        let deadline = Instant::now() + DECIDED_MAX;
        loop {
            let sent = Box::pin(address.send(client, ask));
            match self.record.call(&address.email, ask, sent, Answer::clone).await {
                Ok(_) => return Ok(true),
                Err(Error::Refused(_)) => return Ok(false),
                Err(error) if Instant::now() >= deadline => return Err(error),
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
        }
    }

    /// Takes the address's next step, or reads something of it.
    async fn visit(&self, address: &mut Address, random: &mut StdRng) -> Result<(), Error> {
        let user = if random.random_bool(0.8) { address.holder } else { 0 };
        let step = if random.random_bool(0.6) { address.steps.pop() } else { None };
        let step =
            step.unwrap_or_else(|| Vec::from_iter(Address::reads(user).choose(random).copied()));
        let sent = step.iter().map(|&ask| {
            let client = self.env.client(random.random_range(0..self.env.clients.len()));
            self.decide(client, address, ask)
        });
        let decided = join_all(sent.collect::<Vec<_>>()).await;
        for (ask, is_done) in step.into_iter().zip(decided) {
            match (ask, is_done?) {
                (Ask::Register(user) | Ask::Race(user), true) => {
                    (address.holder, address.passwords) = (user, 0);
                }
                (Ask::ChangePassword | Ask::ResetPassword, true) => address.passwords += 1,
                _ => {}
            }
        }
        Ok(())
    }
}

async fn look_after(mut caller: driver::Caller<Finished>) {
    let mut addresses: Vec<Address> = Vec::new();
    while !caller.is_over() {
        addresses.resize_with(ADDRESSES, || Address::new(&mut caller.random));
        let mut address = addresses.swap_remove(caller.random.random_range(0..ADDRESSES));
        match caller.shared.visit(&mut address, &mut caller.random).await {
            Ok(()) if address.steps.is_empty() => lock(&caller.shared.state).push(address),
            Ok(()) => addresses.push(address),
            // The request may still take effect, so no later answer about this address could be checked.
            Err(_) => {}
        }
        caller.rest(PACE_MS).await;
    }
    lock(&caller.shared.state).append(&mut addresses);
}

/// Starts the callers.
pub fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let record = env.record(Workload::Accounts.as_str())?;
    let mut driver = Driver::new(env, record, SEED, Finished::default());
    for number in 0..CALLERS {
        let mut caller = driver.caller(number.into(), ());
        caller.random = env.random(SEED ^ (u64::from(number) << 48));
        driver.callers.spawn(look_after(caller));
    }
    Ok(driver.ending_with(|shared, client, _| async move {
        let addresses = std::mem::take(&mut *lock(&shared.state));
        for some in addresses.chunks(READ_AT_ONCE) {
            let mut reads = Vec::new();
            for address in some {
                let asks = Address::reads(address.holder).into_iter();
                let former =
                    (address.holder > 0).then_some([Ask::ReadUser(0), Ask::ReadAccount(0)]);
                for ask in asks.chain(former.into_iter().flatten()) {
                    reads.push(shared.decide(&client, address, ask));
                }
            }
            join_all(reads).await.into_iter().try_for_each(|read| read.map(drop))?;
        }
        Ok(())
    }))
}
