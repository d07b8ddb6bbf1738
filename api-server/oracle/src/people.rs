//! People, and everything that they have received. Nobody ever throws anything away.

use std::collections::{BTreeMap, BTreeSet};

use crate::seat::Night;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Person {
    Buyer,
    Friend,
    /// Reads a mistyped address, or finds what the buyer has lost.
    Stranger,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Credential {
    OrderLink(String),
    TicketLink(String),
    /// Cards sort before codes, so that they are scanned first.
    Card(String),
    Code(Night, String),
}

#[derive(Debug, Default)]
pub struct People {
    readers: BTreeMap<String, Person>,
    /// Each person's credentials, oldest first.
    received: BTreeMap<Person, Vec<Credential>>,
}

impl People {
    pub fn set_reader(&mut self, address: &str, person: Person) {
        self.readers.insert(address.to_owned(), person);
    }

    pub fn reader_of(&self, address: &str) -> Person {
        self.readers.get(address).copied().unwrap_or(Person::Stranger)
    }

    pub(crate) fn buyer_has_address(&self) -> bool {
        self.readers.values().any(|reader| *reader == Person::Buyer)
    }

    pub fn receive(&mut self, person: Person, credential: Credential) {
        let own = self.received.entry(person).or_default();
        if !own.contains(&credential) {
            own.push(credential);
        }
    }

    pub fn credentials_of(&self, person: Person) -> &[Credential] {
        self.received.get(&person).map_or(&[], Vec::as_slice)
    }

    pub fn all_credentials(&self) -> BTreeSet<Credential> {
        self.received.values().flatten().cloned().collect()
    }

    pub(crate) fn owners_of(&self, credential: &Credential) -> impl Iterator<Item = Person> {
        let owners = self.received.iter().filter(|(_, own)| own.contains(credential));
        owners.map(|(person, _)| *person)
    }

    /// New codes end every code and link so far, so it must do no harm that the stranger gets them all.
    pub fn end_all_credentials(&mut self) {
        self.give_to_stranger(Person::Buyer);
        self.give_to_stranger(Person::Friend);
    }

    fn give_to_stranger(&mut self, loser: Person) {
        for credential in self.received.remove(&loser).unwrap_or_default() {
            self.receive(Person::Stranger, credential);
        }
    }

    /// The buyer's address, if there was one, turns out to be the stranger's.
    pub fn correct_address(&mut self, address: &str) {
        if self.buyer_has_address() {
            self.give_to_stranger(Person::Buyer);
        }

        self.readers.retain(|_, reader| *reader != Person::Buyer);
        self.set_reader(address, Person::Buyer);
    }
}
