/* Serves the methods listed in src/dbus_mapping/methods.c, which need no code of their own. */
#pragma once

struct bus;

/* Adds them to their interfaces. Returns 0 or a negative errno. */
int dictionary_methods_export(struct bus *bus);
/* Call this only after the connection is freed: sd-bus does not copy vtables. */
void dictionary_methods_free(struct bus *bus);
