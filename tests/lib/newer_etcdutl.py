"""An etcdutl that has --bump-revision. Debian 12 has none, so scripts/test unpacks that of Debian 13 into the
cache while it still has a network."""

import os
import subprocess
import tempfile
from pathlib import Path

from lib.cache import CACHE

FIND_MIRROR = Path(__file__).resolve().parents[2] / "scripts/debian-mirror"
CACHED = CACHE / "etcdutl-trixie"


def find_etcdutl():
    """Returns its path, or None."""
    beside_etcd = Path(os.environ.get("RAFTKV_ETCD", "/usr/bin/etcd")).with_name("etcdutl")
    return next((path for path in (beside_etcd, CACHED) if path.exists()), None)


def _unpack(work):
    mirror = subprocess.check_output([FIND_MIRROR], text=True).strip()
    (work / "lists/partial").mkdir(parents=True)
    (work / "list").write_text(f"deb [target=Packages] {mirror} trixie main\n")
    places = {"Etc::sourcelist": "list", "Etc::sourceparts": "none", "State::lists": "lists", "Cache": ""}
    apt = ["apt-get", "-qq", *(f"-oDir::{name}={work / path}" for name, path in places.items())]
    for words in ["update"], ["download", "etcd-server/trixie"]:
        subprocess.run([*apt, "-oAPT::Sandbox::User=root", *words], cwd=work, check=True)
    subprocess.run(["dpkg", "--extract", *work.glob("*.deb"), work], check=True)
    return work / "usr/bin/etcdutl"


def fetch():
    """Fills the cache if that is needed and possible."""
    if find_etcdutl():
        return
    try:
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as work:
            _unpack(Path(work)).rename(CACHED)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"etcd: cannot fetch etcdutl, so the test of --bump-revision is skipped: {error}", flush=True)
