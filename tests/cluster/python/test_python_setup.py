"""How the Python package is installed, and finds its library and its cluster."""

import ctypes
import json
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from documents import REPOSITORY, blocks, document, section

from lib.cluster import free_port, run
from lib.machines import form_cluster
from lib.python_package import GUIDE, VARIABLES, endpoints, examples_of, output_of
from lib.releases import LATEST
from lib.small_disks import needs_mounts
from lib.waiting import BUILD, LIMIT, wait_until

# ---- the declarations ----

HEADER = re.sub(r"/\*.*?\*/", "", document("src/library/raftkv.h"), flags=re.S)


def agrees(declaration, kind):
    """Whether a type of ctypes can stand for a C type, which a name may follow."""
    first, second, *_ = declaration.replace("const ", "").replace("*", " ").split() + [""]
    if "**" in declaration:
        return kind is ctypes.POINTER(ctypes.c_void_p)
    if "*" in declaration:
        if first == "struct" and issubclass(kind, ctypes._Pointer):
            return agrees(declaration.replace("*", " "), kind._type_)
        untyped = [ctypes.c_void_p, ctypes.c_char_p, ctypes.POINTER(ctypes.c_char), ctypes.py_object]
        return kind in {"struct": [ctypes.c_void_p], "char": [ctypes.c_char_p], "void": untyped}[first]
    if first == "struct":
        lines = re.search(rf"^struct {second} {{(.*?);\s*}}", HEADER, re.S | re.M)[1].split(";")
        members = [(name, line) for line in lines for name in re.findall(r"(\w+)(?:,|$)", line)]
        pairs = zip(members, kind._fields_, strict=True)
        return all(name == field and agrees(line, of_field) for (name, line), (field, of_field) in pairs)
    if first.endswith("callback"):
        return function_agrees(rf"\(\*{first}\)", [kind._restype_, *kind._argtypes_])
    name = {"enum": "int", "unsigned": "uint", "size_t": "size_t"}.get(first, first.removesuffix("_t"))
    return kind is (None if first == "void" else getattr(ctypes, f"c_{name}"))


def function_agrees(name, kinds):
    result, parameters = re.search(rf"^(?:typedef )?([\w *]+)\s*{name}\(([^)]*)\)", HEADER, re.M).groups()
    declarations = [result, *([] if parameters == "void" else parameters.split(","))]
    return len(declarations) == len(kinds) and all(map(agrees, declarations, kinds))


def test_the_declarations_agree_with_the_header(raftkv):
    functions = raftkv._library.FUNCTIONS
    assert [name for name, kinds in functions.items() if not function_agrees(name, kinds)] == []
    assert not function_agrees("raftkv_lock_token", [ctypes.c_int, ctypes.c_void_p])
    source = "".join(file.read_text() for file in (REPOSITORY / "python/raftkv").glob("*.py"))
    assert set(re.findall(r"\blib\.(\w+)", source)) == set(functions)

    enums = re.findall(r"RAFTKV_(\w+) =\s+(\d+)(?: << (\d+))?", HEADER)
    constants = {name: value for name, value in vars(raftkv._library).items() if isinstance(value, int)}
    for code, kind in raftkv._errors.CLASSES.items():
        constants["ERROR" + re.sub("([A-Z])", r"_\1", kind.__name__).upper()] = code
    assert set(constants.items()) <= {(name, int(value) << int(shift or 0)) for name, value, shift in enums}


# ---- installation ----


@pytest.mark.parametrize("source", ["{}/python", "git+file://{}#subdirectory=python"])
def test_pip_installs_a_package_that_works_without_its_source(raftkv, address, directory, source):
    copy, target = directory / "source", directory / "target"
    shutil.copytree(REPOSITORY / "python", copy / "python")
    for words in ["init"], ["add", "."], ["-c", "user.name=a", "-c", "user.email=a@b", "commit", "-ma"]:
        subprocess.run(["git", "-C", copy, *words], check=True, capture_output=True)
    options = ["--no-index", "--no-build-isolation", "--no-cache-dir", f"--target={target}"]
    installed = run(sys.executable, "-m", "pip", "install", *options, source.format(copy))
    assert installed.returncode == 0, installed.stderr
    shutil.rmtree(copy)
    version = re.search(r"\bversion: '(.*?)'", document("meson.build"))[1]
    assert raftkv.__version__ == version
    assert (target / f"raftkv-{version}.dist-info").exists() and (target / "raftkv/py.typed").exists()
    assert "[pyinstaller40]" in (target / f"raftkv-{version}.dist-info/entry_points.txt").read_text()
    assert (target / "raftkv/_pyinstaller/hook-raftkv.py").exists()
    text = f"import raftkv; print(raftkv.Client({address!r}).update('pip', lambda _: raftkv.__file__))"
    result = run(sys.executable, "-c", text, cwd="/", variables=VARIABLES | {"PYTHONPATH": str(target)})
    assert result.stdout == f"{target}/raftkv/__init__.py\n", result.stderr


@pytest.mark.parametrize("command", ["touch", "cc -shared -xc /dev/null -o"], ids=["unusable", "too old"])
def test_without_the_library_the_import_names_what_to_install(directory, command):
    subprocess.run([*command.split(), directory / "libraftkv.so.0"], check=True)
    result = run(sys.executable, "-c", "import raftkv", variables=VARIABLES | {"LD_LIBRARY_PATH": directory})
    remedies = "Install the package libraftkv0.* wheel.* -Dlibrary_only=true.* LD_LIBRARY_PATH"
    assert re.match(f"ImportError: .* {remedies}", result.stderr.splitlines()[-1])


def test_the_package_uses_the_library_that_it_carries_and_no_other(directory):
    carried = shutil.copytree(REPOSITORY / "python/raftkv", directory / "raftkv") / "libraftkv.so.0"
    shutil.copy(BUILD / "src/library/libraftkv.so.0", carried)
    command = [sys.executable, "-c", "import raftkv; print(open('/proc/self/maps').read())"]
    variables = VARIABLES | {"PYTHONPATH": str(directory)}
    assert set(re.findall(r"/.*libraftkv.*", run(*command, variables=variables).stdout)) == {str(carried)}
    carried.write_text("")
    assert re.search("ImportError: .* glibc 2.34 .* OpenSSL 3", run(*command, variables=variables).stderr)


def test_the_library_alone_is_configured_without_the_dependencies_of_the_server(directory):
    assert run("meson", "setup", directory, REPOSITORY, "-Dlibrary_only=true").returncode == 0
    installed = json.loads((directory / "meson-info/intro-installed.json").read_text()).values()
    assert {Path(path).name.partition(".so")[0] for path in installed} == {
        "libraftkv", "libraftkv.pc", "raftkv.h"
    }
    linked = re.findall(r"/usr/lib\S*/lib([\w.-]+)\.(?:so|a)\b", (directory / "build.ninja").read_text())
    assert set(linked) == {"protobuf-c", "ssl", "crypto"}


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("musl-gcc"), reason="needs musl-gcc")
def test_the_library_alone_compiles_with_musl(directory):
    """musl-gcc sees only musl's headers, so it gets copies of those that Alpine has in other packages.
    Nothing is linked, because Debian builds OpenSSL and protobuf-c only for glibc."""
    multiarch = run("gcc", "-print-multiarch").stdout.strip()
    (directory / "include").mkdir()
    for top in Path("/usr/include"), Path("/usr/include", multiarch):
        for name in "linux", "asm", "asm-generic", "openssl", "protobuf-c":
            if (top / name).exists():
                assert run("cp", "-rLT", top / name, directory / "include" / name).returncode == 0
    # musl 1.2.5 has removed this declaration, which in C23 contradicts that of libgen.h.
    [header] = Path("/usr/include").glob("*-linux-musl/string.h")
    (directory / "include/string.h").write_text(header.read_text().replace("char *basename();", ""))
    build, flags = directory / "build", f"-Dc_args=-isystem{directory}/include -Werror"
    options = ["-Dlibrary_only=true", "-Dbuildtype=plain", flags]
    compiler = run(REPOSITORY / "scripts/compiler", "gcc", check=True).stdout.strip()
    [specs] = Path("/usr/lib").glob("*-linux-musl/musl-gcc.specs")  # all that musl-gcc adds to Debian's GCC
    variables = {"CC": f"{compiler} -specs={specs}"}
    assert run("meson", "setup", build, REPOSITORY, *options, variables=variables).returncode == 0
    objects = [entry["output"] for entry in json.loads((build / "compile_commands.json").read_text())]
    assert any(name.endswith("/session.c.o") for name in objects)
    compiled = subprocess.run(["ninja", "-C", build, "-j2", "-k0", *objects], capture_output=True, text=True)
    assert compiled.returncode == 0, compiled.stdout


def test_a_released_package_runs_its_guide_on_this_library(make_cluster, directory):
    if run("git", "-C", REPOSITORY, "cat-file", "-e", LATEST).returncode != 0:
        pytest.skip("needs the Git history")
    guide = "docs/guide/python.md"
    files = subprocess.check_output(["git", "-C", REPOSITORY, "archive", LATEST, "python", guide])
    subprocess.run(["tar", "-xC", directory], input=files, check=True)
    text = examples_of((directory / guide).read_text())
    text += "print(raftkv.__file__)\nwith open('/proc/self/maps') as maps: print(maps.read())"
    lines = output_of(text, endpoints(make_cluster(1)), PYTHONPATH=str(directory / "python"))
    assert lines[0].startswith("blue ") and "white" in lines
    assert f"{directory}/python/raftkv/__init__.py" in lines
    assert str((BUILD / "src/library/libraftkv.so.0").resolve()) in "".join(lines)


START = f'exec {BUILD}/src/daemon/raftkvd "$@"'


def run_with_fixture(directory, text, daemon=START):
    """Runs the tests in `text` with the script `daemon` as raftkvd, and returns what pytest prints."""
    (directory / "test_shop.py").write_text(text)
    (directory / "raftkvd").write_text(f'#!/bin/sh\necho $$ "$@" >> {directory}/starts\n{daemon}\n')
    (directory / "raftkvd").chmod(0o755)
    (temporary := directory / "temporary").mkdir()
    variables = {"PATH": f"{directory}:/usr/bin", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "TMPDIR": temporary}
    run("sh", "-c", '"$0" -m pytest -Werror > said 2>&1', sys.executable, cwd=directory,
        variables=VARIABLES | variables)  # fmt: skip
    return (directory / "said").read_text()


def nothing_is_left(directory):
    nodes = [line.split()[0] for line in (directory / "starts").read_text().splitlines()]
    states = run("ps", "-o", "state=", *nodes).stdout.split()
    return set(states) <= {"Z"} and not any((directory / "temporary").iterdir())


@pytest.mark.parametrize("works, said", [(True, "1 passed"), (False, "--temporary has not started")])
def test_the_fixture_of_the_guide_starts_a_node_or_fails(directory, works, said):
    [text] = blocks(section(GUIDE, "## Test your program"), "python")
    assert said in run_with_fixture(directory, text, START if works else "exit 1")
    assert nothing_is_left(directory) and "AllowPlain" not in (directory / "starts").read_text()


def test_the_fixture_works_if_the_kernel_does_not_tell_owners(directory):
    [text] = blocks(section(GUIDE, "## Test your program"), "python")
    failing = "strace -D -qq --output=/dev/null --trace=sendto --inject=sendto:error=EPERM"
    # The leak check cannot inspect a traced process.
    daemon = f'ASAN_OPTIONS=detect_leaks=0 exec {failing} {BUILD}/src/daemon/raftkvd "$@"'
    assert "1 passed" in run_with_fixture(directory, text, daemon)
    assert nothing_is_left(directory) and "AllowPlain" in (directory / "starts").read_text()


ENDING_TEST = """
import os
from raftkv.testing import store

def test_the_process_ends(store):
    store.put("a", "b")
    if os.fork() == 0:  # a worker that outlives the test
        open("release").read()
        os._exit(0)
    {end}
"""


@pytest.mark.parametrize("end", ["os._exit(75)", "os.kill(os.getpid(), 9)"])
def test_the_node_of_the_fixture_ends_with_the_test_process(directory, end):
    os.mkfifo(directory / "release")
    run_with_fixture(directory, ENDING_TEST.format(end=end))
    try:
        wait_until("the node and its data are gone", lambda: nothing_is_left(directory))
    finally:
        (directory / "release").write_text("")


def test_a_program_that_gevent_has_patched_is_told_so(raftkv, monkeypatch):
    monkeypatch.delattr("select.epoll")  # as gevent.monkey.patch_all() does
    with pytest.raises(RuntimeError, match="gevent"):
        raftkv.Client(f"127.0.0.1:{free_port()}")


# ---- the configuration ----


def test_arguments_override_variables_and_those_override_files(raftkv, directory, monkeypatch):
    def assert_dials(address, *arguments, **options):
        with pytest.raises(raftkv.Unavailable, match=address):
            raftkv.Client(*arguments, **options).get("key")

    of_user, of_file, of_variable, of_argument = (f"127.0.0.1:{free_port()}" for _ in range(4))
    (directory / "raftkv").mkdir()
    (directory / "raftkv/client.conf").write_text(f"[Client]\nEndpoints={of_user}\nUser=\n")
    (directory / "other.conf").write_text(f"[Client]\nEndpoints={of_file}\n")
    monkeypatch.delenv("RAFTKV_CONFIG")
    monkeypatch.setenv("XDG_CONFIG_HOME", str(directory))
    assert_dials(of_user)
    assert_dials(of_file, config=directory / "other.conf")
    monkeypatch.setenv("RAFTKV_CONFIG", str(directory / "other.conf"))
    assert_dials(of_file)
    monkeypatch.setenv("RAFTKV_ENDPOINTS", of_variable)
    assert_dials(of_variable)
    assert_dials(of_argument, [of_argument])
    (directory / "other.conf").write_text("[Client]\nEndpoints=nowhere\n")
    with pytest.raises(raftkv.InvalidArgument, match="other.conf:2: .*HOST:PORT"):
        raftkv.Client()


@needs_mounts
def test_root_on_a_joined_member_is_told_how_to_get_a_certificate(network):
    _, member = form_cluster(network, 2)
    variables = member.variables | VARIABLES
    variables["PATH"] = f"{member.raftkvctl.parent}:{variables['PATH']}"
    program = [*member.enter, sys.executable, "-c", "import raftkv; raftkv.Client().put('key', '')"]
    error = run(*program, variables=variables).stderr.splitlines()[-1]
    advice = re.fullmatch(r'raftkv.Unauthenticated: .*requires TLS.* root .*"(.*)"\.', error)[1]
    for command in [*member.enter, "sh", "-c", advice], program:
        result = run(*command, variables=variables)
        assert result.returncode == 0, result.stderr


@pytest.fixture
def config(secured, directory, monkeypatch):
    """The client.conf of a user of one node with TLS."""
    secured.start(1)
    monkeypatch.delenv("RAFTKV_TLS")
    file = directory / "client.conf"
    file.write_text(f"[Client]\nEndpoints={secured.cluster.nodes[0].client_address}\nTLS={secured.user}\n")
    return file


def test_the_file_names_the_user_and_the_password(raftkv, secured, config):
    password = config.with_name("password")
    password.write_text("correct horse\n")
    password.chmod(0o644)
    with secured.cluster.nodes[0].client() as client:
        client.call("set_user", user={"name": "bob"}, password="correct horse")
    config.write_text(config.read_text() + f"User=bob\nPasswordFile={password}\n")
    with pytest.raises(raftkv.InvalidArgument, match="accessible to other users"):
        raftkv.Client(config=config)
    password.chmod(0o600)
    assert raftkv.Client(config=config).get("key") is None
    password.write_text("wrong\n")
    with pytest.raises(raftkv.Unauthenticated):
        raftkv.Client(config=config).get("key")
    assert raftkv.Client(config=config, user="bob", password="correct horse").get("key") is None


def test_a_refused_certificate_ends_every_wait_until_it_is_replaced(raftkv, secured, config):
    [node] = secured.cluster.nodes
    with ThreadPoolExecutor(4) as pool, raftkv.Client(config=config, timeout=LIMIT) as store:
        store.put("locks/job/other", "")
        registration = store.register("here", "")
        lock = store.lock("job", on_lost=raftkv.FINISH_BLOCK)
        waits = [store.watch("quiet").get, store.mirror("quiet").wait, lock.__enter__]
        waits = [pool.submit(wait) for wait in waits]
        wait_until("there is a waiter", lambda: len(store.list("locks/")) == 2)
        node.stop()
        secured.authority.sign_renewable(secured.user, "alice", "clientAuth", -200, -100)
        node.start()
        for wait in waits:
            with pytest.raises(raftkv.Unauthenticated, match="expired"):
                wait.result(LIMIT)
        wait_until("the registration fails", lambda: pool.submit(lambda: registration.active).exception())
        with pytest.raises(raftkv.Unauthenticated):
            registration.close()
        secured.authority.sign(secured.user, "alice", "clientAuth")
        wait_until("the client works again", lambda: not pool.submit(store.put, "key", "").exception())
