use std::collections::BTreeSet;
use std::fmt::Debug;

use rowlock_client::attributes::{self as stored, AttributePatch, Attributes};
use rowlock_client::shared_attributes as shared;
use rowlock_client::types::{ShardId, VenueId};
use rowlock_proto::{EventId, OrganisationId, SeatMapHash, UserId};

use super::values::Identity;
use super::{
    AttributesOf, Copying, Erasure, Family, Holder, Key, Patch, Restoring, Row, keys, names,
};

/// Returns the attributes with these pairs of the form `name=text`.
fn attributes<H: Holder>(pairs: &[&str]) -> AttributesOf<H> {
    let pairs = pairs.iter().map(|pair| pair.split_once('=').unwrap());
    let owned = pairs.map(|(name, text)| (name.to_owned(), text.to_owned()));
    AttributesOf::from_stored(Attributes::from_iter(owned))
}

impl<H: Holder, V: Clone + Debug + PartialEq> Key<H, V> {
    pub(super) fn check_golden(self, value: V, golden: &str) {
        let stored = attributes(&[golden]);
        assert_eq!(stored.get(self.clone()), Ok(Some(value.clone())), "{golden}");
        assert_eq!(Patch::default().set(self, value).stored, AttributePatch::from(&*stored.stored));
    }
}

impl<H: Holder, Id: Debug + PartialEq, V: Clone + Debug + PartialEq> Family<H, Id, V> {
    pub(super) fn check_golden(self, (id, value): (Id, V), golden: &str) {
        self.of(&id).check_golden(value.clone(), golden);
        assert_eq!(attributes(&[golden]).entries(self), Ok(vec![(id, value)]));
    }
}

#[test]
fn every_row_reads_and_writes_its_golden_text() {
    for row in keys::ALL.iter().flat_map(|(_, rows)| *rows) {
        (row.check_golden)();
    }
}

#[test]
fn rows_do_not_overlap_and_only_those_of_events_are_copied() {
    let holders = BTreeSet::from_iter(keys::ALL.iter().map(|(holder, _)| holder));
    assert_eq!(holders.len(), keys::ALL.len());

    for &(holder, rows) in keys::ALL {
        for row in rows {
            let name = (row.name)();
            let matching = rows.iter().filter(|other| (other.matches)(name.trim_matches('`')));
            assert_eq!(matching.count(), 1, "{holder} {name}");
            assert!(
                holder == EventId::KIND || row.copying == Copying::NotCopied,
                "{holder} {name}"
            );
        }
    }
}

#[test]
fn names_have_their_golden_kinds_and_texts() {
    #[track_caller]
    fn check(holder: impl Holder, kind: &str, text: &str) {
        assert_eq!(holder.stored(), stored::Holder::name(kind, text));
    }
    let user = "usr-00000000000000000000000007";
    let organisation = "org-00000000000000000000000007";
    let subject = "https://id.example#ann";

    check(names::BrandName::slug("quay"), "slug", "quay");
    check(names::BrandName::host("example.org"), "host", "example.org");
    check(names::EmailBacklog::of(0xab), "email-backlog", "ab");
    check(names::FormerFriend::of(UserId(7)), "former-friend", user);
    check(names::FriendIndex::of("a@example.org", UserId(27)), "friends", "11 a@example.org");
    check(names::HallRecord::of(VenueId(7)), "hall", "ven-00000000000000000000000007");
    check(names::IdentityLink::of(names::IdentityLink::id_of(subject)), "oidc", subject);
    check(names::IdentityList::of(UserId(7)), "oidc-links", user);
    check(names::KeyQuotas::of_user(UserId(7)), "key-quotas", user);
    check(names::KeyQuotas::of_organisation(OrganisationId(7)), "key-quotas", organisation);
    check(names::EditLock::of("ssn-0a1b"), "edit-lock", "ssn-0a1b");
    check(names::LostCharge::of("pi_1"), "lost-sale", "pi_1");
    check(names::LostSaleSearches::of_cluster(), "lost-sale-searches", "");
    check(names::MovesChecked::of(ShardId(12)), "moves-checked", "12");
    check(names::Notified::of("letters", ShardId(3), |_| ShardId(3)), "notified", "letters 3 0");
    check(names::Payments::of_cluster(), "payments", "");
    check(
        names::ReconcilerBacklog::of("api-reconciler", ShardId(64)),
        "reconciler-backlog",
        "api-reconciler 1",
    );
    check(names::Restores::of_cluster(), "restores", "");
    check(names::RunTimeClaim::of(EventId(7), 15), "run-time", "evt-00000000000000000000000007 15");
    check(names::RenewalRecord::of(UserId(7)), "renewal", user);
    check(names::SeasonList::of(None), "seasons", "");
    check(names::SeasonList::of(Some(OrganisationId(7))), "seasons", organisation);
    check(names::SeasonRecord::of("ssn-0a1b"), "season", "ssn-0a1b");
    check(names::SeasonsMigrated::of(ShardId(3), |_| ShardId(3)), "seasons-migrated", "3 0");
    check(names::ShopCustomer::of(UserId(7)), "shop-customer", user);
    check(
        names::ShopReference::of(OrganisationId(7), "o-42"),
        "shop-reference",
        &format!("{organisation}/o-42"),
    );
}

#[test]
fn progress_of_notifications_lies_in_the_shard_of_its_feed() {
    let shard_of = |slot: rowlock_proto::Slot| ShardId(u32::from(slot.number()) % 16);
    for shard in (0..16).map(ShardId) {
        let holder = names::Notified::of("letters", shard, shard_of);
        assert_eq!(shard_of(holder.stored().slot()), shard);
    }
}

#[test]
fn unreadable_price_is_an_error_that_is_no_refusal() {
    let season = attributes(&["prices=18000 x 9000"]);

    let error = season.get(keys::season::PRICES).unwrap_err();
    assert_eq!(error.to_string(), "unavailable: the season attribute prices is unreadable");
    assert_eq!(error.code(), None);
    assert_eq!(season.get(keys::season::OPENS), Ok(None));
}

#[test]
fn client_crate_writes_what_the_table_does() {
    use keys::event::{ANNOUNCED_MAP, SOLD_BY_API};

    let flag = Patch::default().set_flag(SOLD_BY_API, true);
    assert_eq!(shared::set_flag(stored::SOLD_BY_API), flag.stored);

    let map = SeatMapHash([0x0a; 32]);
    let first = Patch::default().only_if(ANNOUNCED_MAP, None).set(ANNOUNCED_MAP, map);
    assert_eq!(shared::set_first_announced_map(map), first.stored);
}

#[test]
fn identity_of_an_earlier_release_is_read_and_a_damaged_one_is_still_listed() {
    use keys::identity_list::IDENTITIES;
    assert_eq!(attributes(&["ab=1"]).entries(IDENTITIES), Ok(vec![(0xab, Identity::default())]));

    let damaged = attributes(&["ab={"]);
    assert!(damaged.entries(IDENTITIES).is_err());
    assert_eq!(damaged.ids(IDENTITIES), Ok(vec![0xab]));
}

#[test]
fn copy_between_dates_follows_the_table() {
    let from = attributes(&["announced-map=a", "own=a", "run=a", "ssn-a=A", "transfers=off"]);
    let to = attributes::<EventId>(&["run=b", "sold-by-api=true", "ssn-b=B"]);
    let copy = |part| Patch::between(&to, &to.copied_from(&from, |copying| copying == part)).stored;

    assert_eq!(
        copy(Copying::WithDetails),
        AttributePatch::default().set("own", "a").remove("sold-by-api")
    );
    assert_eq!(copy(Copying::WithTransfers), AttributePatch::default().set("transfers", "off"));
    assert!(copy(Copying::NotCopied).is_empty());
}

/// Returns a row's last three cells in the manual.
fn treatment(row: &Row) -> [&'static str; 3] {
    let erasure = match row.erasure {
        Erasure::Kept => "no",
        Erasure::WithUser => "with the user",
        Erasure::WithBuyer => "with the buyer",
    };
    let copying = match row.copying {
        Copying::NotCopied => "no",
        Copying::WithDetails => "with `details`",
        Copying::WithTransfers => "with `transfers`",
    };
    let restoring = match row.restoring {
        Restoring::Unchanged => "unchanged",
        Restoring::Reconciled => "reconciled",
        Restoring::Updated => "updated",
    };
    [erasure, copying, restoring]
}

#[test]
fn manual_lists_the_rows_of_the_table() {
    let mut table =
        "| holder | keys | erased | copied | after a restore |\n|---|---|---|---|---|\n".to_owned();
    for (holder, rows) in keys::ALL {
        for cells in BTreeSet::from_iter(rows.iter().map(treatment)) {
            let alike = rows.iter().filter(|row| treatment(row) == cells);
            let names = Vec::from_iter(alike.map(|row| (row.name)()));
            table += &format!("| {holder} | {} | {} |\n", names.join(", "), cells.join(" | "));
        }
    }

    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/internals/formats.md");
    let page = std::fs::read_to_string(path).unwrap();
    let (before, rest) = page.split_once("| holder | keys |").unwrap();
    let (_, after) = rest.split_once("\n\n").unwrap();
    let expected = format!("{before}{table}\n{after}");

    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, expected).unwrap();
    } else {
        assert!(page == expected, "formats.md is out of date; run this test with UPDATE=1");
    }
}
