"""Programs that have nothing of raftkv but code generated from its D-Bus interfaces or its schema."""

import re
import subprocess
import xml.etree.ElementTree as ElementTree

import pytest
from documents import REPOSITORY

from lib.bus import BusError, on_both_buses  # noqa: F401
from lib.locks import Program
from lib.waiting import LIMIT

GLIB_CLIENT = r"""
#include "store.h"

#define BYTES(text) g_variant_new_fixed_array(G_VARIANT_TYPE_BYTE, text, sizeof text - 1, 1)

static void show(GDBusObjectManager *manager, GDBusObject *object, const char *event) {
    StoreMember *member = store_object_peek_member(STORE_OBJECT(object));

    if (member)
        g_print("%s %s\n", event, store_member_get_name(member));
}

/* Writes a key, and then prints the members that come and go. */
int main(int argc, char **argv) {
    StoreKV *kv = store_kv_proxy_new_for_bus_sync(G_BUS_TYPE_SESSION, 0, argv[1], "/org/raftkv1", NULL, NULL);
    GDBusObjectManager *manager = store_object_manager_client_new_for_bus_sync(
        G_BUS_TYPE_SESSION, 0, argv[1], "/org/raftkv1", NULL, NULL);

    g_signal_connect(manager, "object-added", G_CALLBACK(show), "added");
    g_signal_connect(manager, "object-removed", G_CALLBACK(show), "removed");
    if (!store_kv_call_put_bytes_sync(kv, BYTES("glib"), BYTES("a\0b"), NULL, NULL, NULL, NULL))
        return 1;
    g_print("ready\n");
    g_main_loop_run(g_main_loop_new(NULL, FALSE));
}
"""


@pytest.fixture(scope="session")
def glib_client(tmp_path_factory):
    directory = tmp_path_factory.mktemp("glib")
    (directory / "main.c").write_text(GLIB_CLIENT)
    script = f"""
        gdbus-codegen --interface-prefix=org.raftkv1. --c-namespace=Store --generate-c-code=store \
            --c-generate-object-manager '{REPOSITORY}'/dbus/org.raftkv1.KV.xml '{REPOSITORY}'/dbus/*Member.xml
        cc main.c store.c $(pkg-config --cflags --libs gio-unix-2.0)"""
    subprocess.run(["sh", "-ec", script], cwd=directory, check=True, timeout=LIMIT)
    return directory / "a.out"


def test_code_from_gdbus_codegen_writes_bytes_and_follows_the_members(make_cluster, glib_client, directory):
    """nodeB is a member when the program starts, and nodeC becomes one later."""
    cluster = make_cluster(2)
    bus, newcomer = cluster.bus, cluster.make_node("nodeC")
    newcomer.start()
    words = [glib_client, "org.raftkv1.nodeA"]
    with Program(directory, "glib", *words, DBUS_SESSION_BUS_ADDRESS=bus.address) as program:
        assert program.lines(1) == ["ready"]
        assert bytes(bus.call("nodeA", "KV.GetBytes", "ay", 4, *b"glib")[0]) == b"a\0b"
        bus.call("nodeA", "Cluster.AddNonvoter", "sst", "nodeC", newcomer.peer_address, 0)
        program.lines(2)
        bus.call("nodeA", "Cluster.RemoveServer", "st", "nodeC", 0)
        program.lines(3)
        bus.call("nodeA", "Cluster.RemoveServer", "st", "nodeB", 0)
        assert program.lines(4)[1:] == ["added nodeC", "removed nodeC", "removed nodeB"]


def test_qdbusxml2cpp_accepts_each_interface():
    files = sorted((REPOSITORY / "dbus").glob("*.xml"))
    assert files
    for file in files:
        command = ["/usr/lib/qt5/bin/qdbusxml2cpp", "-p", "-", file]
        result = subprocess.run(command, capture_output=True, text=True)
        assert (result.returncode, result.stderr) == (0, "")
        assert "QDBusAbstractInterface" in result.stdout


def test_glib_takes_no_byte_array_for_a_c_string():
    for file in (REPOSITORY / "dbus").glob("*.xml"):
        for element in ElementTree.parse(file).iter():
            if element.get("type") in ("ay", "aay"):
                annotation = element.find("annotation[@name='org.gtk.GDBus.C.ForceGVariant']")
                assert annotation is not None, f"{file.name}: {element.get('name')}"


def test_an_option_takes_any_integer_that_fits(cluster, bus):
    name = cluster.nodes[0].name

    def listed(*option):
        options = [2, "prefix", "s", "integers/", *option]
        return len(bus.call(name, "KV.ListWithOptions", "a{sv}", *options)[0]["items"]["data"])

    first, *_ = [bus.call(name, "KV.Put", "ss", f"integers/{key}", "")[0] for key in "abc"]
    for kind in "ynqiuxt":
        assert listed("limit", kind, 2) == 2 and listed("revision", kind, first) == 1
    for option in [("limit", "n", -1), ("limit", "i", -1), ("limit", "t", 2**32 + 1), ("revision", "x", -1)]:
        with pytest.raises(BusError, match=f"{option[0]} must be between 0 and"):
            listed(*option)
    with pytest.raises(BusError, match="given the type i"):
        listed("reverse", "i", 1)


def test_protoc_generates_go_without_further_options(directory):
    """Newer versions of protoc-gen-go refuse a schema that names no package, and older ones guess."""
    command = ["protoc", f"--go_out={directory}", "raftkv.proto", "snapshot.proto"]
    subprocess.run(command, cwd=REPOSITORY / "proto", check=True)
    for name in ("raftkv", "snapshot"):
        assert re.search("^package raftkvv1$", (directory / f"raftkv/v1/{name}.pb.go").read_text(), re.M)


# Prints each field of a oneof whose number, pointer or length is not 0 in a new message.
UNCLEARED_FIELDS = r"""
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include "raftkv.pb-c.h"

static void examine(const ProtobufCMessageDescriptor *type) {
    _Alignas(max_align_t) char message[4096], zeros[8] = {0};

    memset(message, 0x55, sizeof message);
    protobuf_c_message_init(type, message);
    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        size_t size = f->type == PROTOBUF_C_TYPE_BOOL || f->type == PROTOBUF_C_TYPE_UINT32 ? 4 : 8;

        if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF && memcmp(message + f->offset, zeros, size) != 0)
            printf("%s.%s\n", type->name, f->name);
    }
}
"""


def test_generated_c_clears_each_oneof_without_a_compiler_option(directory):
    subprocess.run(["protoc-c", f"--c_out={directory}", "raftkv.proto"], cwd=REPOSITORY / "proto", check=True)
    types = re.findall(r"MessageDescriptor (\w+__descriptor);", (directory / "raftkv.pb-c.h").read_text())
    assert "raftkv__v1__compare__descriptor" in types
    calls = "".join(f"examine(&{name});" for name in types)
    (directory / "main.c").write_text(f"{UNCLEARED_FIELDS} int main(void) {{ {calls} }}")
    subprocess.run(["cc", "main.c", "raftkv.pb-c.c", "-lprotobuf-c"], cwd=directory, check=True)
    assert subprocess.check_output([directory / "a.out"], text=True) == ""
