#!/usr/bin/python3
"""Usage: dbus_watch.py BUS-NAME PREFIX

Prints the changes of keys, from a node on the system bus. It needs the package python3-gi.
It exits when the watch ends, as when the node stops, or when the bus has dropped a signal.
"""

import sys

from gi.repository import Gio, GLib

DROPPED = "The bus has dropped a signal."


def main(name: str, prefix: str) -> None:
    loop = GLib.MainLoop()
    bus = Gio.bus_get_sync(Gio.BusType.SYSTEM)  # the watch lasts as long as this connection
    sent = received = 0  # counts of the watch's signals

    def end(reason: str) -> None:
        print(reason, file=sys.stderr)
        watch.disconnect(handler)
        loop.quit()

    def proxy(path: str, interface: str) -> Gio.DBusProxy:
        flags = Gio.DBusProxyFlags.DO_NOT_LOAD_PROPERTIES
        return Gio.DBusProxy.new_sync(bus, flags, None, name, path, interface)

    def on_signal(_proxy: Gio.DBusProxy, _sender: str, signal: str, arguments: GLib.Variant) -> None:
        nonlocal received
        received += 1
        if signal == "NumberedChanged" and arguments[0] != received:
            end(DROPPED)
        elif signal in ("NumberedChanged", "Changed"):
            *_, events, _revision, _more = arguments.unpack()
            for event in events:
                key, value = event["item"][:2]  # lists of bytes if one of them is not text
                print(f"put {key} {value}" if event["kind"] == "put" else f"delete {key}", flush=True)
        elif signal == "Ended":
            end(arguments[1])

    def check_count() -> bool:
        """Ends the program if fewer signals have arrived than the node had sent at the previous check. This
        runs at a low priority, so all signals that were delivered by then have been handled."""
        nonlocal sent
        if received < sent:
            end(DROPPED)
            return False
        try:
            sent = watch.GetSignalCount()
        except GLib.Error as error:
            end(error.message)
        return True

    ranges = GLib.Variant("aa{sv}", [{"prefix": GLib.Variant("s", prefix)}])
    path = proxy("/org/raftkv1", "org.raftkv1.KV").WatchText("(a{sv})", {"ranges": ranges})
    watch = proxy(path, "org.raftkv1.Watch")
    handler = watch.connect("g-signal", on_signal)
    watch.connect("notify::g-name-owner", lambda *_: loop.quit())
    watch.StartNumbered()
    GLib.timeout_add_seconds(2, check_count, priority=GLib.PRIORITY_LOW)
    loop.run()
    sys.exit("The watch has ended.")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except GLib.Error as error:
        sys.exit(error.message)
