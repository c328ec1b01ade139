"""What health advises on a machine whose node is no longer a member."""

from lib.machines import form_cluster, stop
from lib.small_disks import needs_mounts

pytestmark = needs_mounts


def test_health_names_a_removal_and_missing_data(network):
    first, removed = form_cluster(network, 2)
    first.ok("member", "remove", removed.name)
    removed.wait_until_it_has_left()
    said = removed.ctl("--output=table", "health").stderr
    assert "was removed" in said and '"raftkvctl leave"' in said and "is running" not in said

    stop(first)
    (first.data / first.name).rename(first.directory / "unmounted")
    first.launch(first.name)
    result = first.ctl("health")
    assert "check that its data is mounted" in result.stdout + result.stderr
