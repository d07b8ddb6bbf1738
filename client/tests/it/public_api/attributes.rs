//! Descriptive data.

use rowlock_client::attributes::{AttributePatch, Attributes, Holder};

use super::*;

implements! {
    Attributes: [Data, Default, FromIterator<(String, String)>];
    AttributePatch: [Data, Default];
}

enums! {
    Holder: [Data, Copy, Hash, From<EventId>, From<VenueId>, From<OrganisationId>, From<BookingId>] {
        Event(EventId), Venue(VenueId), Organisation(OrganisationId), Booking(BookingId),
        Name([u8; 16]),
    }
}

functions! { Holder:
    fn name(kind: &str, text: &str) -> Holder;
    const slot(it: Holder) -> Slot;
}

functions! { Attributes:
    fn get['a](it: &'a Attributes, key: &str) -> Option<&'a str>;
    fn parse(it: &Attributes, key: &str) -> Option<u32>;
    fn has(it: &Attributes, key: &str) -> bool;
    fn iter['a](it: &'a Attributes) -> impl Iterator<Item = (&'a str, &'a str)>;
    const is_empty(it: &Attributes) -> bool;
    fn bytes(it: &Attributes) -> usize;
}

functions! { AttributePatch:
    fn set(it: AttributePatch, key: &str, value: u32) -> AttributePatch;
    fn remove(it: AttributePatch, key: &str) -> AttributePatch;
    fn set_or_remove(it: AttributePatch, key: &str, value: Option<u32>) -> AttributePatch;
    fn only_if(it: AttributePatch, key: &str, expected: Option<&str>) -> AttributePatch;
    const is_empty(it: &AttributePatch) -> bool;
    fn from(all: &Attributes) -> AttributePatch;
}

functions! { Client:
    async attributes(it: &Client, holder: Holder) -> Result<Attributes, Error>;
    async set_attributes(
        it: &Client, holder: Holder, patch: AttributePatch, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<()>;
}
