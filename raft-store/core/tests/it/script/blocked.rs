//! Blocked seats and places, in scripts: `block camera 1 2` and `unblock 1 2` are about seats, `block stage area=0x3`
//! is about three places of area 0; `blocked?` lists all.

use rowlock_types::{ChangeKind, CommandKind, SYSTEM};

use super::{Script, list, numbers, small};

impl Script {
    pub(super) fn block(&mut self, verb: &str, words: &[&str], key: Option<&str>) {
        let event = self.event;
        let kind = match (verb, words) {
            ("blocked?", []) => return self.show_blocked(),
            ("unblock", seats) => CommandKind::UnblockSeats { event, seats: numbers(seats) },
            (_, [reason, rest @ ..]) => {
                let reason = (*reason).to_owned();
                let places = rest.first().and_then(|word| word.strip_prefix("area="));
                match places.and_then(|places| places.split_once('x')) {
                    Some((area, count)) => {
                        let (area, count) = (u16::try_from(small(area)).unwrap(), small(count));
                        CommandKind::BlockPlaces { event, area, count, reason }
                    }
                    None => CommandKind::BlockSeats { event, seats: numbers(rest), reason },
                }
            }
            _ => panic!("{verb} {words:?} is not understood"),
        };
        self.apply(SYSTEM, key, kind);
    }

    fn show_blocked(&mut self) {
        let blocked = self.world.state.blocked(self.event).unwrap();
        let seats = blocked.seats.iter().map(|(seat, reason)| format!("seat {seat}: {reason}"));
        let places = blocked.places.iter();
        let places = places.map(|((area, why), count)| format!("area {area} x{count}: {why}"));
        let lines: Vec<String> = seats.chain(places).collect();
        lines.iter().for_each(|line| self.print(line));
    }
}

pub(super) fn change(kind: &ChangeKind) -> String {
    match kind {
        ChangeKind::SeatsBlocked { seats, reason, .. } => {
            format!("seats {} blocked: {reason}", list(seats))
        }
        ChangeKind::SeatsUnblocked { seats, .. } => {
            format!("seats {} no longer blocked", list(seats))
        }
        ChangeKind::PlacesBlocked { area, count: 0, reason, .. } => {
            format!("area {area} no longer blocked: {reason}")
        }
        ChangeKind::PlacesBlocked { area, count, reason, .. } => {
            format!("area {area} x{count} blocked: {reason}")
        }
        other => panic!("{other:?} blocks nothing"),
    }
}
