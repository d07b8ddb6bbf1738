//! Reads the seats that an embedded seat map has taken.

use crate::harness::Server;

pub(crate) async fn taken_seats(server: &Server, event: &str) -> usize {
    let state = server.get(&format!("/events/{event}/seats/state"), "").await;
    state.text_at("/seats").chars().filter(|letter| *letter != 'A').count()
}
