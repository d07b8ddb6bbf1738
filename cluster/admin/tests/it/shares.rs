//! Tests of `src/shares.rs`.

use rowlock_cluster_admin::verify::shares::differences;
use rowlock_proto::v1::{self, ChargeShare};

fn share(from: u8, to: u8, amount: u64) -> ChargeShare {
    let [from, to, charged_for] = [from, to, 1].map(|it| vec![it; 16].into());
    ChargeShare { from, to, total: amount, provider: amount, charged_for, ..ChargeShare::default() }
}

fn count(given: Vec<ChargeShare>, received: Vec<ChargeShare>) -> usize {
    let none = v1::SharesReply::default;
    differences(&[v1::SharesReply { given, ..none() }, v1::SharesReply { received, ..none() }])
        .len()
}

#[test]
fn shares_of_finished_and_running_moves_add_up() {
    let chain = || vec![share(1, 2, 50), share(1, 3, 20), share(2, 4, 30)];
    assert_eq!(count(chain(), chain()), 0);
    let pending = || vec![ChargeShare { is_pending: true, provider: 0, ..share(1, 2, 50) }];
    assert_eq!(count(Vec::new(), pending()), 0);
    assert_eq!(count(vec![share(1, 2, 50)], pending()), 0);
    assert_eq!(count(Vec::new(), vec![ChargeShare { is_refunded: true, ..share(1, 2, 50) }]), 0);
}

#[test]
fn share_that_is_lost_doubled_or_changed_is_reported() {
    let one = || share(1, 2, 50);
    assert_eq!(count(vec![one()], Vec::new()), 1);
    assert_eq!(count(Vec::new(), vec![one()]), 1);
    assert_eq!(count(vec![one(), one()], vec![one()]), 1);
    let other_charge = ChargeShare { charged_for: vec![9; 16].into(), ..one() };
    for changed in
        [share(1, 2, 51), share(3, 2, 50), ChargeShare { provider: 49, ..one() }, other_charge]
    {
        assert_eq!(count(vec![one()], vec![changed]), 2);
    }
}
