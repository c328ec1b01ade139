"""A pull starts before the network is up, and so perhaps before its machine has its name."""

from lib.cluster import RAFTKVCTL, environment, run
from lib.processes import start_child
from lib.pulling import Site
from lib.rights import needs_namespaces
from lib.waiting import wait_until


@needs_namespaces
def test_a_pull_reports_under_the_name_that_its_machine_has_once_it_reaches_the_cluster(
    make_cluster, directory
):
    site = Site(make_cluster(1), directory)
    [node], said = site.cluster.nodes, directory / "said"
    site.push({"file": "1"})
    node.stop()
    pull = [RAFTKVCTL, *site.ctl.where, "pull", site.prefix, site.target, "--follow", "--timeout=1"]
    command = ["unshare", "--uts", "sh", "-c", 'hostname localhost; exec "$@"', "sh", *pull]
    with said.open("w") as output, start_child(command, env=environment(), stderr=output) as process:
        try:
            wait_until("it has tried", said.read_text)
            run("nsenter", f"--target={process.pid}", "--uts", "hostname", "web-7", check=True)
            node.start()
            rollout = [RAFTKVCTL, *site.ctl.where, "rollout", site.prefix]
            wait_until("it has reported", lambda: "web-7" in run(*rollout).stdout)
            assert "localhost" not in run(*rollout).stdout
        finally:
            process.kill()
