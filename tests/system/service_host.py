"""A booted host for services in other languages: Node.js, npm's etcd3, and Debian's Patroni.

scripts/test calls fetch() while it still has a network."""

import shutil
import subprocess
import sys

from documents import REPOSITORY
from hosts import Host
from roots import CACHE, codename, pristine_root

sys.path.append(str(REPOSITORY / "tests/clients"))

import node_modules  # noqa: E402
from programs import Programs, build_go  # noqa: E402

NODE = shutil.which("node")
FROM_DEBIAN = ["libatomic1", "patroni", "python3-etcd"]  # Node.js needs the first
PROGRAMS = "/opt/shop"
DOWNLOADS = CACHE / f"services-{codename()}"


def is_fetched():
    return bool(NODE and node_modules.find() and DOWNLOADS.exists())


def fetch():
    """Fills the cache with the packages that a host lacks."""
    node_modules.fetch()
    if DOWNLOADS.exists():
        return
    unfinished = DOWNLOADS.with_suffix(".unfinished")
    (unfinished / "partial").mkdir(parents=True, exist_ok=True)
    places = f"Dir::State::status={pristine_root()}/var/lib/dpkg/status", f"Dir::Cache::archives={unfinished}"
    options = ["--download-only", "--no-install-recommends", *(f"--option={place}" for place in places)]
    subprocess.run(["apt-get", "-qq", *options, "install", *FROM_DEBIAN], check=True)
    unfinished.rename(DOWNLOADS)


class ServiceHost(Host):
    nspawn_options = [
        f"--bind-ro={DOWNLOADS}:/mnt",
        f"--bind-ro={NODE}:/usr/local/bin/node",
        f"--bind-ro={node_modules.find()}:{PROGRAMS}/node_modules",
    ]

    def install_from_debian(self, pattern):
        self.run("sh", "-c", f"apt-get -y --no-install-recommends install /mnt/{pattern}.deb", limit=600)

    def install_services(self, directory):
        """Installs the examples from their package. The Go program is compiled in `directory`."""
        examples = self.directory / "root/usr/share/doc/raftkv-client/examples"
        self.copy_in(build_go(Programs(directory), examples / "go/service/service.go"), f"{PROGRAMS}/service")
        self.run("chmod", "+x", f"{PROGRAMS}/service")
        self.copy_in(examples / "node/service.mjs", f"{PROGRAMS}/service.mjs")
        self.install_from_debian("libatomic1_*")
