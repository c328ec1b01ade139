"""pull in a container, where overlayfs cannot rename a directory that comes from the image."""

import pytest

from lib.pulling import Site
from lib.rights import needs_namespaces

pytestmark = needs_namespaces

START_CONTAINER = """
    mkdir upper work root
    mount -t overlay -o lowerdir=image,upperdir=upper,workdir=work,redirect_dir=off overlay root || exit 77
"""
# Prints what the command sees with a version that fails, and after the rollback.
FAIL_ONCE = """
    put a bad
    "$0" $WHERE pull $PREFIX root/shop --follow --one-at-a-time -- \
        sh -c 'echo "[$(cat root/shop/a)]" >> seen; ! grep -q bad root/shop/a' > log 2>&1 &
    timeout 60 sh -c 'until grep -qs "has stopped" log; do sleep 0.1; done'
    kill $!; wait
    cat seen; cat log >&2
"""
UPDATE_TWICE = "for value in 2 3; do put a $value; pull root/shop; echo $(cat root/shop/a); done"


@pytest.fixture
def container(cluster, directory):
    site = Site(cluster, directory)
    site.push({"a": "1"})

    def build_and_run(build, script):
        whole = f"mkdir -m 750 image image/shop; {build}\n{START_CONTAINER}{script}; stat -c %a root/shop"
        result = site.in_memory(whole, WHERE=site.ctl.where[0], PREFIX=site.prefix)
        if result.returncode == 77:
            pytest.skip(f"needs overlayfs: {result.stderr}")
        print(result.stderr)
        return result.stdout.split()

    return build_and_run


@pytest.mark.parametrize(
    "build", [":", "pull image/shop; rm image/shop/a", "pull image/shop; rm -r image/shop"]
)
def test_an_empty_directory_gets_a_rollback_a_first_copy_and_updates(container, build):
    assert container(build, FAIL_ONCE + UPDATE_TWICE) == ["[bad]", "[]", "2", "3", "750"]


def test_a_directory_with_files_is_refused_with_a_remedy_that_works(container):
    obey = """
        put a new
        pull root/shop 2> said || echo refused
        eval "$(sed -n 's/.*image, so overlayfs.*container starts: //p' said)"
    """
    shown = container("pull image/shop", obey + FAIL_ONCE + UPDATE_TWICE)
    assert shown == ["refused", "[bad]", "[1]", "2", "3", "750"]
