//! Tests of `src/limits/rate_limit/policy.rs`.

use rowlock_api_server_app::limits::rate_limit::policy::{Policy, Quota, QuotaSetting, Quotas};

#[test]
fn each_setting_changes_only_its_own_quota() {
    for policy in Policy::SETTINGS {
        let quotas = Quotas::new(&[format!("{}=7/90s", policy.name()).parse().unwrap()]);
        for other in Policy::SETTINGS {
            let expected = if other == policy { Quota::new(7, 90) } else { other.default_quota() };
            assert_eq!(quotas.of(other), expected);
        }
    }
    assert_eq!(Policy::ApiKey as usize, Policy::SETTINGS.len(), "a policy has no setting");
}

#[test]
fn invalid_settings_are_refused() {
    let quotas =
        ["", "100", "0/1m", "-1/1m", "1000001/1m", "1/0s", "1/60", "1/2d", "1/99999999d", "1/1é"];
    for quota in quotas {
        assert!(format!("user={quota}").parse::<QuotaSetting>().is_err(), "{quota}");
    }
    for setting in ["user", "users=1/1m", "api-key=1/1m"] {
        assert!(setting.parse::<QuotaSetting>().is_err(), "{setting}");
    }
}

#[test]
fn manual_lists_every_quota_with_its_default() {
    let manual = std::fs::read_to_string("../../docs/operate/api-servers.md").unwrap();
    for policy in Policy::SETTINGS {
        let row = format!("| `{}` | `{}` |", policy.name(), policy.default_quota());
        assert!(manual.contains(&row), "{row}");
    }
}
