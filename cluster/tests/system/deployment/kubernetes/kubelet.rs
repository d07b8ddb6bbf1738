//! Runs the pods of a rendered chart as processes on this machine.
//!
//! Commands, variables, files and probes are those of the manifests. Only three things are mapped: each pod's host name
//! to loopback, its ports to free ones, and its mount paths to folders.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rowlock_testing::{Deadline, PATIENCE, Process, Signal, eventually, ports, run};
use serde_json::Value;

use crate::support::shop::text;
use crate::support::{beside, http_client};

/// Pods that may listen, each on two ports.
const PODS: [&str; 5] =
    ["rowlock-node-1", "rowlock-node-2", "rowlock-node-3", "rowlock-node-4", "rowlock-api-1"];

pub(super) struct Kubelet {
    first_port: u16,
    objects: Vec<Value>,
    running: BTreeMap<String, Process>,
    sidecars: BTreeMap<String, Process>,
    /// Last, so that it is removed after the pods have ended.
    dir: tempfile::TempDir,
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn words(container: &Value) -> Vec<&str> {
    let words = items(&container["command"]).chain(items(&container["args"]));
    words.map(|word| word.as_str().unwrap()).collect()
}

impl Kubelet {
    pub(super) fn new() -> Self {
        let first_port = ports::reserve(2 * u16::try_from(PODS.len()).unwrap());
        let dir = tempfile::tempdir().unwrap();
        Self {
            dir,
            first_port,
            objects: Vec::new(),
            running: BTreeMap::new(),
            sidecars: BTreeMap::new(),
        }
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Renders the chart with an example and further values. Running pods are left alone.
    pub(super) fn apply(&mut self, example: &str, values: &str) {
        let example = format!("../deploy/helm/examples/{example}.yaml");
        let mut helm = Command::new("../.ci/tool");
        helm.args(["helm", "template", "rowlock", "../deploy/helm/rowlock", "--namespace", "shop"])
            .args(["--values", &example, "--set", values]);
        let convert = Process::start(&mut Command::new("../.ci/servers/yaml-to-json"));
        convert.write(&run(&mut helm).exits(0).stdout);
        self.objects = serde_json::from_value(convert.finish().json()).unwrap();
    }

    fn object(&self, kinds: &[&str], name: &str) -> &Value {
        let is_it =
            |it: &&Value| kinds.contains(&text(it, "/kind")) && it["metadata"]["name"] == name;
        self.objects.iter().find(is_it).unwrap_or_else(|| panic!("no {kinds:?} {name}"))
    }

    /// Returns the StatefulSet or Deployment of a pod.
    pub(super) fn owner(&self, pod: &str) -> &Value {
        self.object(&["StatefulSet", "Deployment"], pod.rsplit_once('-').unwrap().0)
    }

    fn container(&self, pod: &str) -> &Value {
        &self.owner(pod)["spec"]["template"]["spec"]["containers"][0]
    }

    /// Returns the port on this machine for a container's port with this name.
    pub(super) fn port(&self, pod: &str, name: &str) -> u16 {
        let place = items(&self.container(pod)["ports"]).position(|port| port["name"] == name);
        let offset = 2 * PODS.iter().position(|it| *it == pod).unwrap() + place.unwrap();
        self.first_port + u16::try_from(offset).unwrap()
    }

    /// Adds a file to a secret. As in Kubernetes, running pods see it.
    pub(super) fn put_secret(&self, secret: &str, key: &str, content: &str) {
        let folder = self.dir().join("secrets").join(secret);
        fs::create_dir_all(&folder).unwrap();
        let new = folder.join(".new");
        fs::write(&new, content).unwrap();
        fs::set_permissions(&new, fs::Permissions::from_mode(0o440)).unwrap();
        fs::rename(new, folder.join(key)).unwrap();
    }

    /// Returns the folder of one of the pod's volumes, with the files that Kubernetes would put there.
    fn volume(&self, pod: &str, name: &str) -> PathBuf {
        let folder = self.dir().join(pod).join(name);
        fs::create_dir_all(&folder).unwrap();
        let spec = &self.owner(pod)["spec"];
        let Some(volume) =
            items(&spec["template"]["spec"]["volumes"]).find(|it| it["name"] == name)
        else {
            assert!(items(&spec["volumeClaimTemplates"]).any(|it| it["metadata"]["name"] == name));
            return folder;
        };
        if let Some(map) = volume["configMap"]["name"].as_str() {
            for (key, content) in self.object(&["ConfigMap"], map)["data"].as_object().unwrap() {
                // A sidecar may be reading the file.
                fs::write(folder.join(".new"), content.as_str().unwrap()).unwrap();
                fs::rename(folder.join(".new"), folder.join(key)).unwrap();
            }
        }
        if let Some(secret) = volume["secret"]["secretName"].as_str() {
            let whole = self.dir().join("secrets").join(secret);
            if volume["secret"]["items"].is_null() {
                return whole;
            }
            for item in items(&volume["secret"]["items"]) {
                fs::copy(whole.join(text(item, "/key")), folder.join(text(item, "/path"))).unwrap();
            }
        }
        folder
    }

    /// Maps the host names, ports and mount paths in an argument or a variable of the pod.
    fn mapped(&self, pod: &str, container: &Value, original: &str) -> String {
        let mut mapped = original.to_owned();
        let mounts = items(&container["volumeMounts"]);
        // The folders that replace the other paths are in this machine's /tmp.
        for mount in mounts.filter(|mount| mount["mountPath"] != "/tmp") {
            let folder = self.volume(pod, text(mount, "/name"));
            mapped = mapped.replace(text(mount, "/mountPath"), folder.to_str().unwrap());
        }
        for port in items(&self.container(pod)["ports"]) {
            let here = format!("127.0.0.1:{}", self.port(pod, text(port, "/name")));
            mapped = mapped.replace(&format!("0.0.0.0:{}", port["containerPort"]), &here);
        }
        let service = text(self.owner(PODS[0]), "/spec/serviceName");
        let number = &self.object(&["Service"], service)["spec"]["ports"][0]["port"];
        for node in PODS.iter().filter(|pod| pod.starts_with("rowlock-node-")) {
            let address = format!("{node}.{service}.shop.svc.cluster.local:{number}");
            mapped = mapped.replace(&address, &format!("127.0.0.1:{}", self.port(node, "grpc")));
        }
        assert!(!mapped.contains("0.0.0.0:") && !mapped.contains(".svc."), "{mapped}");
        mapped
    }

    /// Returns a command as a container of the pod would run it, on a machine in `zone`.
    fn command(&self, pod: &str, container: &Value, zone: &str, words: &[&str]) -> Command {
        let mut command = Command::new(words[0]);
        command.args(words[1..].iter().map(|word| self.mapped(pod, container, word)));
        command.env_clear().env("PATH", format!("{}:/usr/bin:/bin", beside("").display()));
        command.envs(std::env::var("LD_LIBRARY_PATH").map(|path| ("LD_LIBRARY_PATH", path)));
        command.current_dir(self.volume(pod, "data"));
        for source in items(&container["envFrom"]) {
            let secret = self.dir().join("secrets").join(text(source, "/secretRef/name"));
            for file in fs::read_dir(secret).unwrap().map(Result::unwrap) {
                command.env(file.file_name(), fs::read_to_string(file.path()).unwrap());
            }
        }
        for variable in items(&container["env"]) {
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                None => self.mapped(pod, container, text(variable, "/value")),
                Some("metadata.name") => pod.to_owned(),
                Some("metadata.labels['topology.kubernetes.io/zone']") => zone.to_owned(),
                Some(field) => panic!("unknown field {field}"),
            };
            command.env(text(variable, "/name"), value);
        }
        command
    }

    /// Starts a pod on a machine in `zone`.
    pub(super) fn start(&mut self, pod: &str, zone: &str) {
        if let Some(sidecar) = self.owner(pod).pointer("/spec/template/spec/initContainers/0") {
            assert_eq!(sidecar["restartPolicy"], "Always");
            let command = |of: &Value| self.command(pod, sidecar, zone, &words(of));
            let process = Process::start(&mut command(sidecar));
            let mut probe = command(&sidecar["startupProbe"]["exec"]);
            eventually(|| run(&mut probe), rowlock_testing::Output::is_success);
            self.sidecars.insert(pod.to_owned(), process);
        }
        let container = self.container(pod);
        let log = self.dir().join(format!("{pod}.log"));
        fs::write(&log, "").unwrap();
        let process =
            Process::with_log(&mut self.command(pod, container, zone, &words(container)), &log);
        assert!(self.running.insert(pod.to_owned(), process).is_none());
    }

    /// Stops a pod with SIGTERM. It must exit cleanly within its grace period.
    pub(super) async fn stop(&mut self, pod: &str) {
        let grace = &self.owner(pod)["spec"]["template"]["spec"]["terminationGracePeriodSeconds"];
        let deadline = Deadline::after(Duration::from_secs(grace.as_u64().unwrap()));
        let process = self.running.remove(pod).unwrap();
        for process in std::iter::once(process).chain(self.sidecars.remove(pod)) {
            process.signal(Signal::SIGTERM);
            process.finish_by(deadline).await.exits(0);
        }
    }

    /// Stops a pod, and deletes its volumes.
    pub(super) async fn lose_volume(&mut self, pod: &str) {
        self.stop(pod).await;
        fs::remove_dir_all(self.dir().join(pod)).unwrap();
    }

    /// Runs `rowctl` in the operators' pod, and returns its result.
    pub(super) fn rowctl(&self, arguments: &str) -> Value {
        let line = format!("rowctl --output json {arguments}");
        let words: Vec<&str> = line.split(' ').collect();
        let pod = "rowlock-rowctl-1";
        run(&mut self.command(pod, self.container(pod), "", &words)).exits(0).json()
    }

    /// Returns the names of the key files in the volumes of the pod's main container.
    pub(super) fn readable_keys(&self, pod: &str) -> Vec<String> {
        let mounts = items(&self.container(pod)["volumeMounts"]);
        let files =
            mounts.flat_map(|it| fs::read_dir(self.volume(pod, text(it, "/name"))).unwrap());
        let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.ends_with(".key")).collect()
    }

    pub(super) fn log(&self, pod: &str) -> String {
        fs::read_to_string(self.dir().join(format!("{pod}.log"))).unwrap()
    }

    /// Returns true if the probe succeeds now.
    pub(super) async fn probe(&self, pod: &str, probe: &str) -> bool {
        let get = &self.container(pod)[probe]["httpGet"];
        let port = self.port(pod, text(get, "/port"));
        let url = format!("http://127.0.0.1:{port}{}", text(get, "/path"));
        let reply = http_client().get(url).timeout(PATIENCE).send().await;
        reply.is_ok_and(|reply| reply.status().is_success())
    }

    /// Waits until the condition holds. The pod must not exit meanwhile.
    pub(super) async fn wait(&mut self, pod: &str, condition: impl AsyncFn(&Self) -> bool) {
        let deadline = Deadline::default();
        while !condition(self).await {
            deadline.pause(self.running.get_mut(pod).unwrap().running()).await;
        }
    }

    pub(super) async fn wait_until_alive(&mut self, pod: &str) {
        self.wait(pod, async |it| it.probe(pod, "startupProbe").await).await;
        assert!(self.probe(pod, "livenessProbe").await);
    }

    pub(super) async fn wait_until_ready(&mut self, pod: &str) {
        self.wait_until_alive(pod).await;
        self.wait(pod, async |it| it.probe(pod, "readinessProbe").await).await;
    }
}
