"""`rowctl cluster apply` over real ssh: it finishes after an interruption, and its refusals change nothing."""

from collections.abc import Iterator
from contextlib import contextmanager

from harness.errors import Failure
from harness.timing import wait_for

from machines import host, snapshot
from machines.cluster_file import ClusterFile
from machines.job import Job
from machines.scenario import Scenario
from machines.shop import APPLY, UNITS, Shop, require

# A change of this flag restarts all nodes, and affects no sale.
NODE_FLAG, NODE_FLAG_DEFAULT = "check-interval-seconds", 60
KILLS = 2
# Any other status means that rowctl has crashed.
REFUSAL_STATUSES = (1, 2)
HOST_KEY = "/etc/ssh/ssh_host_ed25519_key"


def edit_nodes(shop: Shop, file: str = "cluster.toml") -> int:
    """Gives the nodes' flag another value, and returns that."""
    settings = shop.file.settings.setdefault("node", {})
    value: int = settings.get(NODE_FLAG, NODE_FLAG_DEFAULT) + 1
    settings[NODE_FLAG] = value
    shop.save_file(file)
    return value


@contextmanager
def edited_nodes(shop: Shop) -> Iterator[None]:
    """Takes the edit back at the end of the block."""
    working = shop.file.text()
    edit_nodes(shop)
    yield
    shop.file = ClusterFile.parse(working)
    shop.save_file()


def edit_api_servers(shop: Shop) -> None:
    settings = shop.file.settings["api"]
    settings["stop-delay"] = 3 if settings["stop-delay"] == 2 else 2
    shop.save_file()


def check_nodes_have(shop: Shop, value: int) -> None:
    for entry in shop.file.running("node"):
        process = f"/proc/$(systemctl show --value --property MainPID {UNITS['node']})"
        flags = shop.centre.machine(entry["name"]).run(f"tr '\\0' ' ' <{process}/cmdline").split()
        require(f"--{NODE_FLAG}={value}" in flags, f"the node on {entry['name']} runs as: {' '.join(flags)}")


def require_refusal(shop: Shop, command: str) -> None:
    done = shop.administrator.attempt(command)
    require(done.returncode in REFUSAL_STATUSES, f"this was not refused: {host.describe_exit(command, done)}")


def start_until_restart(shop: Shop, earlier: set[str]) -> tuple[Job, set[str]]:
    """Starts `apply`. Returns once it restarts a service on another machine than the `earlier` ones, with its name."""
    servers = [server for server in shop.servers() if server.name not in earlier]
    before = snapshot.runs(shop, servers)
    job = shop.administrator.start(APPLY)

    def find_restarted() -> set[str]:
        if not job.is_running():
            raise Failure(f"too few machines were restarted: {host.describe_exit(APPLY, job.wait())}")
        return {name for (name, unit), run in snapshot.runs(shop, servers).items() if run != before[name, unit]}

    try:
        return job, wait_for("apply to restart a service", find_restarted)
    except Failure:
        if job.is_running():
            job.kill()
        raise


def dry_run(shop: Shop) -> None:
    """It changes nothing, whatever the file and the flags ask for. Neither does a run that has nothing to do."""
    with snapshot.unchanged(shop, shop.servers()):
        with edited_nodes(shop):
            shop.administrator.run(f"{APPLY} --dry-run --renew-certificates --restart a")
        shop.administrator.run(APPLY)


def killed(shop: Shop) -> None:
    """It is killed in the restart of the first machine, and then in that of the second."""
    before = snapshot.runs(shop, shop.servers())
    value = edit_nodes(shop)
    edit_api_servers(shop)

    with shop.without_outage():
        restarted: set[str] = set()
        for _ in range(KILLS):
            job, machines = start_until_restart(shop, restarted)
            job.kill()
            restarted |= machines
        shop.administrator.run(APPLY)

    shop.wait_until_healthy()
    check_nodes_have(shop, value)
    for (name, unit), run in snapshot.runs(shop, shop.servers()).items():
        require(unit != UNITS["api"] or run != before[name, unit], f"the API server on {name} has its old settings")

    with snapshot.unchanged(shop, shop.servers()):
        shop.administrator.run(APPLY)


def second_apply(shop: Shop) -> None:
    """The second one has another file, so any effect of it would show."""
    edit_nodes(shop, "second.toml")
    value = edit_nodes(shop)

    with shop.without_outage():
        first, _ = start_until_restart(shop, set())
        try:
            require_refusal(shop, f"{APPLY} second.toml --dir shop")
            require(first.is_running(), "the second apply was refused only after the first had ended")
        finally:
            done = first.wait()
    require(done.returncode == 0, f"the first apply was disturbed: {host.describe_exit(APPLY, done)}")

    shop.wait_until_healthy()
    check_nodes_have(shop, value)


def stale_folder(shop: Shop) -> None:
    """A colleague's copy of the folder and the file would undo the latest change."""
    shop.administrator.run("rm -rf copy && mkdir copy && cp -a shop cluster.toml copy")
    edit_api_servers(shop)
    shop.administrator.run(f"{APPLY} cluster.toml --dir shop")

    with snapshot.unchanged(shop, shop.servers()):
        require_refusal(shop, f"{APPLY} copy/cluster.toml --dir copy/shop")
    shop.wait_until_healthy()


def changed_host_key(shop: Shop) -> None:
    """The last machine has another key, and not even those before it are changed."""
    server = shop.servers()[-1]
    server.run(f"rm {HOST_KEY}* && ssh-keygen -q -t ed25519 -N '' -f {HOST_KEY} && systemctl restart ssh")
    edit_api_servers(shop)

    with snapshot.unchanged(shop, shop.servers()):
        require_refusal(shop, APPLY)

    shop.administrator.learn_host_key(server)
    shop.administrator.run(APPLY)
    shop.wait_until_healthy()


def node_down(shop: Shop) -> None:
    """While c is lost, a restart of a second node would stop all sales. Its replacement needs none."""
    lost, others = shop.centre.machine("c"), [shop.centre.machine(name) for name in ("a", "b")]
    address = lost.address
    lost.destroy()

    with snapshot.unchanged(shop, others):
        require_refusal(shop, f"{APPLY} --restart a")
        with edited_nodes(shop):
            require_refusal(shop, APPLY)

    shop.add_server("c", address)
    shop.administrator.run(f"{APPLY} --replace c --yes")
    shop.wait_until_healthy()

    before = snapshot.runs(shop, others[:1])
    with shop.without_outage():
        shop.administrator.run(f"{APPLY} --restart a")
    require(not before.items() & snapshot.runs(shop, others[:1]).items(), "a service on a was not restarted")
    shop.wait_until_healthy()


SCENARIO = Scenario("apply", [dry_run, killed, second_apply, stale_folder, changed_host_key, node_down])
