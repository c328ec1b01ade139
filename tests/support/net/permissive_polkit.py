#!/usr/bin/python3
"""Stands in for polkit on the bus in $DBUS_SYSTEM_BUS_ADDRESS, and permits the actions in its arguments."""

import sys

from gi.repository import Gio, GLib

NAME = "org.freedesktop.PolicyKit1"
INTERFACE = f"""<node><interface name="{NAME}.Authority"><method name="CheckAuthorization">
<arg type="(sa{{sv}})"/><arg type="s"/><arg type="a{{ss}}"/><arg type="u"/><arg type="s"/>
<arg type="(bba{{ss}})" direction="out"/></method></interface></node>"""


def answer(_bus, _sender, _path, _interface, _method, arguments, call):
    call.return_value(GLib.Variant("((bba{ss}))", [(arguments[1] in sys.argv[1:], False, {})]))


bus = Gio.bus_get_sync(Gio.BusType.SYSTEM)
bus.register_object(
    "/org/freedesktop/PolicyKit1/Authority", Gio.DBusNodeInfo.new_for_xml(INTERFACE).interfaces[0], answer
)
Gio.bus_own_name_on_connection(bus, NAME, Gio.BusNameOwnerFlags.NONE)
GLib.MainLoop().run()
