//! Organisations: members, venues and permissions, across a restart of all nodes.

use bytes::Bytes;
use rowlock_proto::v1::{call, command, organisation_command, query, query_reply, reply};
use rowlock_proto::{ErrorCode, OrganisationId, UserId, VenueId, v1};

use crate::cluster::{Client, Cluster, Decided, user};

const HALL: OrganisationId = OrganisationId(70);
const ANNA: u128 = 5;
const BERT: u128 = 6;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

async fn send(
    client: &mut Client,
    principal: u128,
    kind: organisation_command::Kind,
) -> Result<reply::Kind, ErrorCode> {
    // Membership notes go to the user's shard, all other commands to the organisation's.
    let slot = match &kind {
        organisation_command::Kind::Note(_) => UserId(BERT).slot(),
        _ => HALL.slot(),
    };
    let inner = v1::OrganisationCommand { organisation: user(HALL.0), kind: Some(kind) };
    let command = v1::Command {
        principal: user(principal),
        by: Bytes::new(),
        key: client.key(),
        kind: Some(command::Kind::Organisation(inner)),
    };
    match client.execute(slot, call::Body::Command(command)).await.1 {
        Decided::Reply(reply) => Ok(reply),
        Decided::Refusal(refusal) => Err(ErrorCode::from_number(refusal.code).unwrap()),
        other => panic!("{other:?}"),
    }
}

async fn organisation(client: &mut Client) -> v1::Organisation {
    let get = query::Kind::GetOrganisation(v1::GetOrganisation { organisation: user(HALL.0) });
    match client.query(HALL.slot(), get).await {
        query_reply::Kind::Organisation(organisation) => organisation,
        other => panic!("{other:?}"),
    }
}

fn accept(secret: u8) -> organisation_command::Kind {
    let secret = Bytes::copy_from_slice(&[secret; 32]);
    let accept = v1::AcceptInvitation { invitation: user(8), secret, user: user(BERT) };
    organisation_command::Kind::Accept(accept)
}

fn member(id: u128, role: v1::MemberRole) -> v1::Member {
    v1::Member { user: user(id), role: role.into() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn organisation_members_and_venue_survive_a_full_restart() {
    let done = Ok(reply::Kind::Done(v1::Done {}));
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let rename = || organisation_command::Kind::Rename("Town hall".to_owned());
    let refused = send(&mut client, ANNA, rename()).await;
    assert_eq!(refused, Err(ErrorCode::OrganisationNotFound));
    let create = v1::CreateOrganisation { owner: user(ANNA), name: "Hall".to_owned() };
    let create = organisation_command::Kind::Create(create);
    assert_eq!(send(&mut client, ANNA, create).await, done);
    assert_eq!(send(&mut client, BERT, rename()).await, Err(ErrorCode::NotAllowed));
    assert_eq!(send(&mut client, ANNA, rename()).await, done);
    let invite = v1::InviteMember {
        invitation: user(8),
        email: "bert@example.org".to_owned(),
        role: v1::MemberRole::Seller.into(),
        secret: Bytes::from_static(&[1; 32]),
        ttl_ms: DAY_MS,
    };
    assert_eq!(send(&mut client, ANNA, organisation_command::Kind::Invite(invite)).await, done);
    let venue_slot = VenueId(9).slot();
    let map = client.hall(venue_slot).await;
    let venue = v1::Venue {
        name: "The hall".to_owned(),
        map,
        capacity: 100,
        organisation: user(HALL.0),
        ..v1::Venue::default()
    };
    let put = command::Kind::PutVenue(v1::PutVenue { venue: user(9), doc: Some(venue.clone()) });
    client.done(venue_slot, put).await;

    for id in cluster.running() {
        cluster.stop(id);
    }
    for id in 1..=3 {
        cluster.restart(id);
    }
    let mut client = cluster.client();
    let stored = organisation(&mut client).await;
    assert_eq!((stored.name.as_str(), stored.invitations.len()), ("Town hall", 1));
    assert_eq!(stored.members, [member(ANNA, v1::MemberRole::Owner)]);
    let get = query::Kind::GetVenue(v1::GetVenue { venue: user(9) });
    let query_reply::Kind::Venue(found) = client.query(venue_slot, get).await else {
        panic!("no venue")
    };
    assert_eq!(found.doc.unwrap(), venue);

    assert_eq!(send(&mut client, BERT, accept(2)).await, Err(ErrorCode::InvitationUnknown));
    assert_eq!(send(&mut client, BERT, accept(1)).await, done);
    let stored = organisation(&mut client).await;
    let both = [member(ANNA, v1::MemberRole::Owner), member(BERT, v1::MemberRole::Seller)];
    assert_eq!((stored.members.as_slice(), stored.invitations.len()), (both.as_slice(), 0));
    let leave = organisation_command::Kind::Remove(user(ANNA));
    assert_eq!(send(&mut client, ANNA, leave).await, Err(ErrorCode::LastOwner));

    let note = v1::MembershipNote { user: user(BERT), revision: 1, member: true };
    let note = organisation_command::Kind::Note(note);
    assert_eq!(send(&mut client, BERT, note.clone()).await, Err(ErrorCode::NotAllowed));
    assert_eq!(send(&mut client, 0, note).await, done);
    let get = query::Kind::GetMemberships(v1::GetMemberships { user: user(BERT) });
    let noted = client.query(UserId(BERT).slot(), get).await;
    let expected = v1::Memberships { organisations: vec![user(HALL.0)] };
    assert_eq!(noted, query_reply::Kind::Memberships(expected));
}
