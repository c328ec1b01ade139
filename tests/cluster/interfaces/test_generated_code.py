"""Programs that have nothing of raftkv but code generated from its D-Bus interfaces or its schema."""

import re
import subprocess
import xml.etree.ElementTree as ElementTree

import pytest
from documents import REPOSITORY

from lib.bus import BusError
from lib.waiting import LIMIT

GLIB_CLIENT = r"""
#include "kv.h"

#define BYTES(text) g_variant_new_fixed_array(G_VARIANT_TYPE_BYTE, text, sizeof text - 1, 1)

int main(int argc, char **argv) {
    StoreKV *kv = store_kv_proxy_new_for_bus_sync(G_BUS_TYPE_SESSION, 0, argv[1], "/org/raftkv1", NULL, NULL);

    return !store_kv_call_put_bytes_sync(kv, BYTES("glib"), BYTES("a\0b"), NULL, NULL, NULL, NULL);
}
"""


def test_code_from_gdbus_codegen_writes_the_bytes_that_it_is_given(cluster, bus, directory):
    (directory / "main.c").write_text(GLIB_CLIENT)
    script = f"""
        gdbus-codegen --interface-prefix=org.raftkv1. --c-namespace=Store --generate-c-code=kv \
            '{REPOSITORY}/dbus/org.raftkv1.KV.xml'
        cc main.c kv.c $(pkg-config --cflags --libs gio-unix-2.0)
        DBUS_SESSION_BUS_ADDRESS='{bus.address}' ./a.out org.raftkv1.{cluster.nodes[0].name}"""
    subprocess.run(["sh", "-ec", script], cwd=directory, check=True, timeout=LIMIT)
    assert bytes(bus.call(cluster.nodes[0].name, "KV.GetBytes", "ay", 4, *b"glib")[0]) == b"a\0b"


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
