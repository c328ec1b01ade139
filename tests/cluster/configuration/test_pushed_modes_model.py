"""A mode goes wherever its key goes. Each command that copies, restores, deletes or compares keys runs in a
seeded order, and pulls must then give the files and modes of a model."""

import json
import os
import random
import re

import pytest

from documents import blocks, section
from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, run
from lib.ctl import Ctl, over_tcp
from lib.pulling import read_tree, write_tree

PREFIXES = [".early/", "app/", "test/"]  # before and after the keys of the modes
NAMES = ["a", "b", "c/d", "c/e", "f"]
MODES = ["644", "600", "755", "700"]
ROOT = ".file-modes/"
OTHERWISE, DIFFERS, INVALID, COMPARE_FAILED = 3, 6, 11, 14
# Every other command about keys needs a step below.
WITHOUT_STEP = {"history", "watch", "rollout", "compact", "pull", "proxy"}


def below(files, prefix):
    return {key: file for key, file in files.items() if key.startswith(prefix)}


class Model:
    """`files` maps each key to its value and mode. The name of each step starts with its command."""

    def __init__(self, cluster, directory, archiver, seed):
        (self.node,) = cluster.nodes
        self.tcp = over_tcp(self.node)
        self.bus = Ctl(f"--bus={self.node.bus.address}", f"--node={self.node.name}")
        self.directory, self.archiver, self.random = directory, archiver, random.Random(seed)
        self.files = {}

    def ctl(self, *words, **options):
        print("raftkvctl", *words)
        return self.random.choice([self.tcp, self.tcp, self.bus])(*words, **options)

    def replace(self, old, new):
        self.files = {key: file for key, file in self.files.items() if key not in old} | new

    def push(self, prefix, files):
        source = write_tree(self.directory / "source", {name: value for name, (value, _) in files.items()})
        for name, (_, mode) in files.items():
            (source / name).chmod(int(mode, 8))
        print("push", prefix, files)
        self.tcp("push", source, prefix, "--yes")
        self.replace(below(self.files, prefix), {prefix + name: file for name, file in files.items()})

    def push_files(self):
        """Pushes each mode to each prefix. There are only two values, so often just the mode changes."""
        for prefix in PREFIXES:
            names, modes = self.random.sample(NAMES, 4), self.random.sample(MODES, 4)
            self.push(prefix, {name: (self.random.choice("01"), mode) for name, mode in zip(names, modes)})

    def special_key(self):
        return self.random.choice([key for key, (_, mode) in sorted(self.files.items()) if mode != "644"])

    def revision(self):
        return self.tcp.json("list", "--count")["revision"]

    def save_and_change(self, save):
        """Returns the result of save(), and the files as they were then."""
        saved = save(), dict(self.files)
        self.push_files()
        return saved

    def backup(self):
        self.tcp("backup", self.directory / "backup")
        return self.directory / "backup"

    def archived(self):
        """Returns a revision of the archive that has the current files."""
        self.tcp("put", "mark", "")
        revision = self.tcp.json("delete", "mark")["revision"]
        self.archiver.wait_until_it_has(revision)
        return revision

    # ---- deleting ----

    def step_put_keeps_the_mode(self):
        key = self.special_key()
        self.ctl("put", key, "put")
        self.files[key] = "put", self.files[key][1]

    def step_edit_keeps_the_mode(self):
        key = self.special_key()
        self.ctl("edit", key, variables={"VISUAL": "sed -i s/^/2/", "TMPDIR": str(self.directory)})
        self.files[key] = "2" + self.files[key][0], self.files[key][1]

    def step_delete_key(self):
        key = self.special_key()
        assert self.ctl("delete", key).stdout == "deleted\n"
        self.ctl("put", key, "new")
        self.files[key] = "new", "644"

    def step_delete_with_condition(self):
        key = self.special_key()
        revision = self.tcp.json("get", key)["modify_revision"]
        self.ctl("delete", key, f"--if-revision={revision + 1}", status=COMPARE_FAILED)
        self.check()
        result = self.ctl("delete", key, f"--if-revision={revision}", "--previous", "--output=json")
        assert json.loads(result.stdout)["previous"]["value"] == self.files.pop(key)[0]

    def step_delete_prefix(self):
        prefix = self.special_key()[:-1]
        gone = below(self.files, prefix)
        result = self.ctl("delete", f"--prefix={prefix}", "--output=json")
        assert json.loads(result.stdout)["deleted"] == len(gone)
        self.replace(gone, {})

    def step_delete_range(self):
        first, *_, end = sorted(below(self.files, self.random.choice(PREFIXES)))
        self.ctl("delete", f"--from={first}", f"--to={end}")
        self.replace([key for key in self.files if first <= key < end], {})

    def step_delete_range_around_the_modes(self):
        for selection in ["--prefix=."], ["--from=!", "--to=app/"], ["--from=.f", "--to=z"]:
            self.ctl("delete", *selection, status=INVALID)
        self.ctl("txn", input="delete --prefix=.file\n", status=INVALID)
        self.check()
        self.ctl("delete", "--from=!", f"--to={ROOT}")
        self.replace(below(self.files, ".early/"), {})
        self.check()
        self.ctl("delete", "--from=.f", "--to=z")
        self.files = {}

    def step_push_after_a_program_has_deleted_keys(self):
        """Such a delete leaves the modes behind."""
        backup, files = self.save_and_change(self.backup)
        for refill in "import", "revert", "push":
            with self.node.client() as client:
                for key in below(self.files, "app/"):
                    client.call("delete", key=key.encode())
            if refill == "import":
                self.ctl("import", backup, "--prefix=app/")
            elif refill == "revert":
                self.ctl("revert", "--prefix=app/", f"--source={backup}", "--yes")
            if refill != "push":
                self.replace(below(self.files, "app/"), below(files, "app/"))
                self.check_pulls()
                self.push_files()
        self.push("app/", dict.fromkeys(NAMES, ("0", "644")))

    def step_txn(self):
        for holds in True, False:
            key, prefix = self.special_key(), self.special_key()[:-1]
            condition = f"if missing {'absent' if holds else 'exists'}"
            text = f"{condition}\ndelete {key}\notherwise\ndelete --prefix={prefix}\n"
            result = self.ctl("txn", "--output=json", input=text, status=0 if holds else OTHERWISE)
            assert len(json.loads(result.stdout)["results"]) == 1
            self.replace([key] if holds else below(self.files, prefix), {})

    # ---- copying ----

    def imports(self, files, *words, keeps, **options):
        words = [*words, "--keep-existing"] if keeps else words
        written = {key: file for key, file in files.items() if not (keeps and key in self.files)}
        preview = json.loads(self.ctl("import", *words, "--dry-run", "--output=json", **options).stdout)
        changing = {key for key, file in written.items() if self.files.get(key) != file}
        assert {action["key"] for action in preview["actions"]} == changing
        result = self.ctl("import", *words, "--output=json", **options)
        assert json.loads(result.stdout)["imported"] == len(written)
        self.files |= written

    def imports_export(self, prefix, *words, keeps=False):
        export, files = self.save_and_change(lambda: self.ctl(*words, "--output=json").stdout)
        self.imports(below(files, prefix), "-", input=export, keeps=keeps)

    def step_list_prefix(self):
        prefix = self.random.choice(PREFIXES)
        self.imports_export(prefix, "list", prefix, *self.random.choice([[], ["--reverse"], ["--stale"]]))

    def step_list_everything(self):
        for keeps in False, True:
            self.tcp("delete", "--prefix=.rollouts/")
            self.imports_export("", "list", keeps=keeps)
            self.check()

    def step_get_prefix_at_a_revision(self):
        revision, files = self.save_and_change(self.revision)
        export = self.ctl("get", "--prefix=app/", f"--revision={revision}", "--output=json").stdout
        self.imports(below(files, "app/"), "-", input=export, keeps=False)

    def step_import_by_the_guides_copy(self):
        [recipe] = blocks(section("docs/guide/keys.md#basics", "## Copy a prefix"), "sh")
        path = f"{RAFTKVCTL.parent}:{os.environ['PATH']}"
        variables = {"PATH": path, "RAFTKV_ENDPOINTS": self.node.client_address}
        run("bash", "-eo", "pipefail", "-c", recipe, variables=variables, check=True)
        self.files |= {key.replace("app/", "test/"): file for key, file in below(self.files, "app/").items()}

    def step_import_without_modes(self):
        files = {key: ("bare", mode) for key, (_, mode) in self.files.items()} | {"app/new": ("bare", "644")}
        items = [{"key": key, "value": "bare"} for key in files]
        self.imports(files, "-", input=json.dumps({"items": items}), keeps=False)

    def step_import_backup(self):
        for prefix, keeps in (".early/", False), ("app/", True), ("test/", False):
            backup, files = self.save_and_change(self.backup)
            self.imports(below(files, prefix), backup, f"--prefix={prefix}", keeps=keeps)
            self.check()

    def step_import_archive(self):
        revision, files = self.save_and_change(self.archived)
        words = self.archiver.place, f"--until={revision}", "--prefix=app/"
        self.imports(below(files, "app/"), *words, keeps=False)

    # ---- comparing and restoring ----

    def differs(self, old, new, *words):
        def file_of(side):
            return side and (side["value"], side.get("mode", "644"))

        wanted = {key: (old.get(key), new.get(key)) for key in old | new if old.get(key) != new.get(key)}
        result = self.ctl("diff", *words, "--output=json", status=DIFFERS if wanted else 0)
        differences = json.loads(result.stdout)["differences"]
        shown = {each["key"]: (file_of(each["old"]), file_of(each["new"])) for each in differences}
        assert shown == wanted

    def step_diff_two_points(self):
        """The first state differs from the second only in its modes."""
        old, first = below(self.files, "app/"), self.archived()
        following = dict(zip(MODES, MODES[1:] + MODES[:1]))
        self.push("app/", {key[4:]: (value, following[mode]) for key, (value, mode) in old.items()})
        second, new = self.save_and_change(self.archived)
        points = "--prefix=app/", f"--from={first}", f"--to={second}"
        self.differs(old, below(new, "app/"), *points)
        self.differs(old, below(new, "app/"), *points, f"--source={self.archiver.place}")
        assert "changes from 600 to 755\n" in self.ctl("diff", *points, status=DIFFERS).stdout

    def reverts(self, files, prefix, selection, *source):
        old, new = below(files, prefix), below(self.files, prefix)
        self.differs(old, new, selection, *(word.replace("--to=", "--from=") for word in source))
        only_deleted = self.random.choice([[], [], ["--only-deleted"]])
        self.ctl("revert", selection, *source, *only_deleted, "--yes")
        self.replace(new, old | new if only_deleted else old)

    def step_revert_prefix(self):
        revision, files = self.save_and_change(self.revision)
        self.reverts(files, ".early/", "--prefix=.early/", f"--to={revision}")
        self.reverts(files, "app/c/", "--match=*pp/c/*", f"--to={revision}")

    def step_revert_deleted_key(self):
        key, revision, files = self.special_key(), self.revision(), dict(self.files)
        self.ctl("delete", key)
        del self.files[key]
        self.reverts(files, key, key, f"--to={revision}")

    def step_revert_from_files(self):
        backup, files = self.save_and_change(self.backup)
        self.reverts(files, ".early/", "--prefix=.early/", f"--source={backup}")
        revision, files = self.save_and_change(self.archived)
        self.reverts(files, "app/", "--prefix=app/", f"--source={self.archiver.place}", f"--to={revision}")

    def step_push(self):
        self.push_files()

    def check(self):
        modes = self.node.contents(ROOT.encode())
        stored = {key.decode(): value.decode() for key, (value, _) in modes.items()}
        assert stored == {ROOT + key: mode for key, (_, mode) in self.files.items() if mode != "644"}
        self.check_pulls()

    def check_pulls(self):
        for prefix in PREFIXES:
            if wanted := below(self.files, prefix):
                target = self.directory / f"pulled-{prefix}"
                self.tcp("pull", prefix, target)
                assert wanted == {
                    prefix + name: (value, f"{(target / name).stat().st_mode & 0o777:o}")
                    for name, value in read_tree(target).items()
                }


STEPS = [name for name in vars(Model) if name.startswith("step_")]


def test_each_command_about_keys_has_a_step():
    [group] = [text for text in run(RAFTKVCTL, "help").stdout.split("\n\n") if "\n  revert " in text]
    commands = set(re.findall(r"^  ([a-z-]+)", group, re.MULTILINE))
    assert commands - WITHOUT_STEP == {name.split("_")[1] for name in STEPS}


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 12))])
def test_a_mode_goes_wherever_its_key_goes(make_cluster, directory, request, seed):
    before = os.umask(0o022)
    request.addfinalizer(lambda: os.umask(before))
    cluster = make_cluster(1)
    with Archiver(directory, f"--endpoints={cluster.nodes[0].client_address}") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        model = Model(cluster, directory, archiver, seed)
        for step in model.random.sample(STEPS, len(STEPS)):
            print(f"---- {step}")
            model.push_files()
            getattr(model, step)()
            model.check()
