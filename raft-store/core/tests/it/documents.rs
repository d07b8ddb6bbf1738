//! Seat maps, venues and users: data that is stored, but not sold.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, OrganisationId, UserId, VenueId};
use rowlock_proto::seat_map::{SeatMap, Section};
use rowlock_types::terms::Limits;
use rowlock_types::{CommandKind, Reply, SYSTEM, TermsCommand, User, UserPatch, Venue};

use super::fixture::{World, arena_bytes, map_hash, spec};
use super::goldens::{user, venue};

#[test]
fn map_with_more_sections_and_areas_than_16_bits_count_is_sold_without_a_halt() {
    let (mut world, event) = (World::new(), EventId(1));
    let mut map = SeatMap::decode(&arena_bytes()).unwrap();
    let empty = Section { name: String::new(), rows: Vec::new() };
    map.sections = [vec![empty; 1 << 16], map.sections].concat();
    map.areas = vec![map.areas[0].clone(); 1 << 16];
    let spec = Box::new(spec(world.upload_bytes(map.encode().unwrap())));
    world.done(CommandKind::CreateEvent { event, spec });
    world.done(CommandKind::PublishEvent { event });
    // With terms, the audit after each command walks the areas.
    let limits = Limits { places_per_order_max: 4, ..Limits::default() };
    world.done(CommandKind::Terms(TermsCommand::SetLimits { event, limits }));
    world.held(1, event, &[29]);
    assert_eq!(world.reloaded().event(event).unwrap().counts.available, 29);
}

#[test]
fn seat_map_exists_once_all_parts_match_its_hash() {
    let (mut world, bytes) = (World::new(), arena_bytes());
    let map = map_hash(&bytes);
    let (first, second) = bytes.split_at(bytes.len() / 2);
    let put = |world: &mut World, part: u32, data: &[u8]| {
        let (key, data) = (world.index.into(), data.to_vec());
        world.answer(SYSTEM, key, CommandKind::PutSeatMapPart { map, part, parts: 2, data })
    };
    assert_eq!(put(&mut world, 1, second), Ok(Reply::Done));
    assert!(!world.state.has_seat_map(map));
    assert_eq!(put(&mut world, 0, second).unwrap_err().code, ErrorCode::SeatMapInvalid);
    // A hash mismatch discards all parts.
    assert_eq!(put(&mut world, 0, first), Ok(Reply::Done));
    assert!(!world.state.has_seat_map(map));
    // A restart loses no part.
    world.state = world.reloaded();
    assert_eq!(put(&mut world, 1, second), Ok(Reply::Done));
    assert!(world.state.has_seat_map(map) && world.reloaded().has_seat_map(map));
}

#[test]
fn venue_requires_an_existing_map_and_cannot_change_organisation() {
    let (mut world, id) = (World::new(), VenueId(5));
    let put = |world: &mut World, doc: &Venue| {
        let (key, doc) = (world.index.into(), Box::new(doc.clone()));
        world.answer(SYSTEM, key, CommandKind::PutVenue { venue: id, doc })
    };
    let ours = Venue { organisation: Some(OrganisationId(1)), ..venue() };
    assert_eq!(put(&mut world, &ours).unwrap_err().code, ErrorCode::SeatMapNotFound);
    let ours = Venue { map: world.upload(4), ..ours };
    assert_eq!(put(&mut world, &ours), Ok(Reply::Done));
    let theirs = Venue { organisation: Some(OrganisationId(2)), ..ours.clone() };
    assert_eq!(put(&mut world, &theirs).unwrap_err().code, ErrorCode::NotAllowed);
    assert_eq!(world.state.venue(id), Some(&ours));
    let moved = Venue { address: "2 Road".to_owned(), ..ours };
    assert_eq!(put(&mut world, &moved), Ok(Reply::Done));
    assert_eq!(world.state.venue(id), Some(&moved));
}

#[test]
fn user_patch_changes_only_the_given_fields() {
    let (mut world, id) = (World::new(), UserId(3));
    let phone = "+1".to_owned();
    let patch = |world: &mut World, key: u128| {
        let patch = Box::new(UserPatch { phone: Some(phone.clone()), ..UserPatch::default() });
        world.apply(SYSTEM, key, CommandKind::UpdateUser { user: id, patch })
    };
    assert_eq!(patch(&mut world, 1).answer.unwrap_err().code, ErrorCode::UserNotFound);
    world.done(CommandKind::RegisterUser { user: id, doc: Box::new(user()) });
    let before = world.state.user(id).unwrap().clone();
    let first = patch(&mut world, 2);
    assert_eq!(first.answer, Ok(Reply::Done));
    assert_eq!(world.state.user(id), Some(&User { phone: phone.clone(), ..before }));
    // The feed reports the change only once.
    assert_eq!(patch(&mut world, 3).revision, first.revision);
}
