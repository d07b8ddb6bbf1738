//! Tests of `src/base/cores.rs`.

use rowlock_node::base::cores::client_threads;

#[test]
fn small_machines_get_no_client_threads_and_large_ones_at_most_eight() {
    let cores = [1, 2, 3, 4, 7, 16, 192, usize::MAX];
    assert_eq!(cores.map(client_threads), [0, 0, 0, 2, 3, 8, 8, 8]);
}
