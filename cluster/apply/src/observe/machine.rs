//! Compares a machine's report with the folder.

use rowlock_cluster_admin::certs::revoked_serials;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_init::{History, MachineFiles, Service, Site, Startup, read_variables};
use rowlock_registry::Kind;

use super::trust;
use crate::difference::{self, Difference};
use crate::facts::{Found, Installation, Reason, Unit};
use crate::key_files;
use crate::session::report::{Report, UnitState};

const CA: &str = "tls/ca.crt";
const MARK: &str = "installed.mark";
const ENDPOINTS: &str = "ROWLOCK_ENDPOINTS";
/// The kernel adds this to the path of a program whose file was replaced.
const REPLACED: &str = " (deleted)";

/// The facts of the folder that are equal for all machines.
pub(super) struct Reference<'a> {
    pub(super) cluster: &'a str,
    pub(super) history: History,
    pub(super) ca: String,
}

/// Returns all that is known without the rendered files.
pub(super) fn describe(site: &Site, report: &Report, reference: &Reference<'_>) -> Found {
    let installation = installation(site, report, reference);
    let is_of_this_cluster = !matches!(installation, Installation::OtherCluster(_));
    let mark = report.file(MARK).map(str::trim).filter(|it| !it.is_empty());
    let data = report.data.as_ref().filter(|it| it.cluster == reference.cluster);

    let unit = |service: Service| {
        let state = report.unit(service);
        let unit = Unit {
            is_installed: state.is_ours(),
            is_running: state.is_running(),
            is_ready: state.is_ready(),
            is_silent: service == Service::Api && state.is_silent(),
            outdated: None,
        };
        (service, unit)
    };
    Found {
        installation,
        newer_state: newer_state(site, report, mark, reference).filter(|_| is_of_this_cluster),
        has_newest_mark: mark == reference.history.newest(),
        unknown_ca: unknown_ca(site, report, reference).filter(|_| is_of_this_cluster),
        is_revoked: trust::is_revoked(&site.folder, &reference.ca),
        data: data.map(|it| it.node),
        data_version: data.map_or(0, |it| it.format),
        may_bootstrap: report.may_bootstrap,
        program: report.program.as_deref().map(printable),
        architecture: report.architecture.as_deref().map(printable),
        package: report.package.clone(),
        has_other_ca: report.file(CA) != Some(reference.ca.as_str()),
        units: Service::ALL.map(unit).into(),
        installed_with: report
            .installed_with
            .iter()
            .map(|(setting, value)| (*setting, printable(value)))
            .collect(),
        ..Found::default()
    }
}

fn installation(site: &Site, report: &Report, reference: &Reference<'_>) -> Installation {
    let other_data = report.data.as_ref().filter(|it| it.cluster != reference.cluster);
    if let Some(data) = other_data.filter(|_| site.runs.contains(&Service::Node)) {
        return Installation::OtherCluster(format!(
            "the data of cluster {}",
            printable(&data.cluster)
        ));
    }

    let Some(installed) = report.file("installed").map(str::trim) else {
        let has_own_ca =
            report.file(CA).map(first_certificate) == Some(first_certificate(&reference.ca));
        return match (report.has_keys(), has_own_ca) {
            (false, _) => Installation::None,
            (true, true) => Installation::Unrecorded,
            (true, false) => Installation::OtherCluster("keys of another installation".to_owned()),
        };
    };

    let named = installed.strip_prefix("machine ").and_then(|it| it.split_once(" of cluster "));
    match named.filter(|(_, cluster)| *cluster == reference.cluster) {
        Some((machine, _)) if machine == site.name => Installation::Own,
        Some((machine, _)) => Installation::OtherMachine(printable(machine)),
        None => Installation::OtherCluster(printable(installed)),
    }
}

fn first_certificate(pem: &str) -> &str {
    pem.split_once(trust::END).map_or(pem, |(first, _)| first)
}

/// Returns the file that shows a newer state than the folder has ever had.
fn newer_state(
    site: &Site,
    report: &Report,
    mark: Option<&str>,
    reference: &Reference<'_>,
) -> Option<String> {
    if mark.is_some_and(|it| !reference.history.contains(it)) {
        return Some(format!("{}/{MARK}", site.config_dir));
    }

    // Revocations also reach machines by hand, without a new mark.
    let theirs =
        report.file(CA).filter(|it| first_certificate(it) == first_certificate(&reference.ca))?;
    let own = revoked_serials(&reference.ca);
    let has_more = revoked_serials(theirs).iter().any(|it| !own.contains(it));
    has_more.then(|| format!("{}/{CA}", site.config_dir))
}

/// Returns the machine's `ca.crt`, if it was given another CA by hand. The folder may drop one that it has installed.
fn unknown_ca(site: &Site, report: &Report, reference: &Reference<'_>) -> Option<String> {
    let theirs = report.file(CA).filter(|it| !site.runs.is_empty() && *it != reference.ca)?;
    let is_installed =
        report.installed_sums().get(CA).is_some_and(|it| *it == key_files::sha256(theirs));

    (!is_installed && trust::has_unknown_ca(theirs, &reference.ca))
        .then(|| format!("{}/{CA}", site.config_dir))
}

/// Completes `found`, and returns the differences that are worth showing.
pub(super) fn compare(
    found: &mut Found,
    site: &Site,
    report: &Report,
    files: &MachineFiles,
) -> Vec<Difference> {
    let differs = |name: &str| report.file(name) != files.config.get(name).map(String::as_str);
    let names: Vec<&str> = files.config.keys().map(String::as_str).collect();
    let leftovers: Vec<&str> =
        report.installed_sums().into_keys().filter(|it| !names.contains(it)).collect();

    let has_wrong_unit = |service: Service| {
        let state = report.unit(service);
        match files.units.get(&site.units[&service]) {
            Some(text) => state.text.as_ref() != Some(text) || !state.is_enabled(),
            None => state.is_ours(),
        }
    };
    found.has_other_certificates =
        names.iter().any(|it| it.starts_with("tls/") && *it != CA && differs(it));
    found.needs_install = found.installation != Installation::Own
        || !leftovers.is_empty()
        || names.iter().any(|it| differs(it))
        || Service::ALL.into_iter().any(has_wrong_unit);

    for (service, unit) in found.units.iter_mut().filter(|(_, it)| it.is_running) {
        unit.outdated = restart_reason(*service, site, report, files);
    }
    sort_out_keys(found, site, report, files);

    if found.installation == Installation::None {
        return Vec::new();
    }
    let mut differences = Vec::new();
    // A certificate stands for its key.
    for name in names
        .iter()
        .chain(&leftovers)
        .filter(|it| !(it.starts_with("tls/") && it.ends_with(".key")))
    {
        let wanted = files.config.get(*name).map(String::as_str);
        differences.extend(difference::between(&site.name, name, report.file(name), wanted));
    }
    for (service, name) in &site.units {
        let (state, wanted) = (report.unit(*service), files.units.get(name).map(String::as_str));
        if wanted.is_some() || state.is_ours() {
            differences.extend(difference::between(
                &site.name,
                name,
                state.text.as_deref(),
                wanted,
            ));
        }
    }
    differences
}

/// Compares what a running process has started with. Returns `None` for a service that the machine is not to run.
fn restart_reason(
    service: Service,
    site: &Site,
    report: &Report,
    files: &MachineFiles,
) -> Option<Reason> {
    let (state, startup) = (report.unit(service), files.startups.get(&service)?);
    if state.value("Program").is_some_and(|it| it.ends_with(REPLACED)) {
        return Some(Reason::Program);
    }
    if state.value(Startup::VARIABLE) != Some(startup.hash.as_str()) {
        return Some(Reason::Settings);
    }

    let sums = report.installed_sums();
    let is_changed_here = |name: &String| {
        let text = report.file(name);
        text != files.config.get(name).map(String::as_str)
            && text.map(key_files::sha256).as_deref() != sums.get(name.as_str()).copied()
    };
    let unit_name = &site.units[&service];
    let mut names = startup.files.iter().chain([unit_name]);
    if startup.files.iter().any(is_changed_here)
        || state.text.as_ref() != files.units.get(unit_name)
        || names.any(|name| report.was_repaired(name, state.run()))
    {
        return Some(Reason::LocalChange);
    }

    (service == Service::Backup && calls_former_node(&state, files)).then_some(Reason::Nodes)
}

/// The backup service asks the nodes of its settings for the map again and again. An API server asks those of its map.
fn calls_former_node(state: &UnitState, files: &MachineFiles) -> bool {
    let variables =
        files.config.get("backup.conf").map(|it| read_variables(it)).unwrap_or_default();
    let wanted: Vec<&str> =
        variables.get(ENDPOINTS).into_iter().flat_map(|it| it.split(',')).collect();
    state.value(ENDPOINTS).is_some_and(|own| own.split(',').any(|it| !wanted.contains(&it)))
}

/// Finds the key files that `install` would refuse to replace.
fn sort_out_keys(found: &mut Found, site: &Site, report: &Report, files: &MachineFiles) {
    let retired = key_files::retired_hashes(&site.folder);

    for name in Kind::ALL.map(|kind| format!("{kind}.key")) {
        let (Some(theirs), Some(ours)) = (report.file(&name), files.config.get(&name)) else {
            continue;
        };
        let ours = key_files::parse(ours);
        let (known, mut foreign): (Vec<String>, Vec<String>) =
            key_files::parse(theirs).into_iter().partition(|key| ours.contains(key));
        foreign.retain(|key| !retired.contains(&key_files::sha256(key)));

        // Somebody who puts a second key beside ours is rotating it by hand.
        if !known.is_empty() && foreign.iter().any(|key| key_files::id(key).is_some()) {
            found.unknown_keys = Some(name);
        } else if !foreign.is_empty() {
            found.wrong_keys.push(name);
        }
    }
}
