#!/usr/bin/python3
"""Usage: dbus_watch.py BUS-NAME PREFIX

Prints the changes of keys, from a node on the system bus. It needs the package python3-gi.
It exits when the watch ends, as when the node stops.
"""

import sys

from gi.repository import Gio, GLib


def main(name: str, prefix: str) -> None:
    loop = GLib.MainLoop()
    bus = Gio.bus_get_sync(Gio.BusType.SYSTEM)  # the watch lasts as long as this connection

    def proxy(path: str, interface: str) -> Gio.DBusProxy:
        flags = Gio.DBusProxyFlags.DO_NOT_LOAD_PROPERTIES
        return Gio.DBusProxy.new_sync(bus, flags, None, name, path, interface)

    def on_signal(_proxy: Gio.DBusProxy, _sender: str, signal: str, arguments: GLib.Variant) -> None:
        if signal == "Changed":
            for event in arguments[0]:
                key, value = event["item"][:2]  # lists of bytes if one of them is not text
                print(f"put {key} {value}" if event["kind"] == "put" else f"delete {key}", flush=True)
        elif signal == "Ended":
            print(arguments[1], file=sys.stderr)
            loop.quit()

    ranges = GLib.Variant("aa{sv}", [{"prefix": GLib.Variant("s", prefix)}])
    path = proxy("/org/raftkv1", "org.raftkv1.KV").WatchText("(a{sv})", {"ranges": ranges})
    watch = proxy(path, "org.raftkv1.Watch")
    watch.connect("g-signal", on_signal)
    watch.connect("notify::g-name-owner", lambda *_: loop.quit())
    watch.Start()
    loop.run()
    sys.exit("The watch has ended.")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except GLib.Error as error:
        sys.exit(error.message)
