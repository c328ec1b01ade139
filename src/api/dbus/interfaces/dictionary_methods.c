#include "api/dbus/interfaces/dictionary_methods.h"

#include <string.h>

#include "api/dbus/core/call.h"
#include "base/memory.h"
#include "dbus_mapping/mapping.h"
#include "proto/requests.h"

/* Each method has its own vtable; sd-bus merges those of one interface. */
struct exported_method {
    struct exported_method *next;
    struct bus *bus;
    struct method methods[2]; /* the method, and the end of the array */
    char *signature;
    struct buffer names; /* of the arguments and the result, each ending with NUL */
    sd_bus_vtable vtable[3];
};

static int write_results(sd_bus_message *reply, const Raftkv__V1__Response *response,
                         struct failure *failure) {
    int r = dictionary_append_response(reply, response);

    (void)failure;
    return r < 0 ? r : 0;
}

static int handle(sd_bus_message *message, void *userdata, sd_bus_error *error) {
    struct exported_method *exported = userdata;

    (void)error;
    return method_call_arrived(exported->bus, message, exported->methods);
}

static bool names_password(const char *const *names) {
    while (*names && strcmp(*names, "password") != 0)
        names++;
    return *names;
}

static void fill_vtable(struct exported_method *exported, const struct dictionary_method *method) {
    static const char last_names[] = "options\0results\0";
    uint64_t flags = SD_BUS_VTABLE_UNPRIVILEGED;

    if (names_password(method->arguments) || names_password(method->options))
        flags |= SD_BUS_VTABLE_SENSITIVE;
    for (const char *const *name = method->arguments; *name; name++)
        buffer_append(&exported->names, *name, strlen(*name) + 1);
    buffer_append(&exported->names, last_names, sizeof last_names);
    exported->signature = dictionary_method_signature(method);
    exported->vtable[0] = (sd_bus_vtable)SD_BUS_VTABLE_START(0);
    exported->vtable[1] =
        (sd_bus_vtable)SD_BUS_METHOD(method->name, exported->signature, "a{sv}", handle, flags);
    exported->vtable[1].x.method.names = (const char *)exported->names.data;
    exported->vtable[2] = (sd_bus_vtable)SD_BUS_VTABLE_END;
}

static int export_method(struct bus *bus, const struct dictionary_method *method) {
    struct exported_method *exported = xcalloc(1, sizeof *exported);

    exported->next = bus->exported;
    bus->exported = exported;
    exported->bus = bus;
    exported->methods[0] = (struct method){
        .member = method->name,
        .kind = method->permission == BUS_PERMISSION_NONE ? METHOD_LOOK : METHOD_USUAL,
        .body = request_kind(method->body)->answer,
        .write = write_results,
        /* A caller on the bus cannot pass its timeout, and these requests may take long. */
        .timeout_ms =
            request_kind(method->body)->flags & REQUEST_PINNED ? REQUEST_TIMEOUT_MAX_MS : 0,
    };
    fill_vtable(exported, method);
    return sd_bus_add_object_vtable(bus->connection, NULL, OBJECT_PATH, method->interface,
                                    exported->vtable, exported);
}

int dictionary_methods_export(struct bus *bus) {
    for (const struct dictionary_method *method = dictionary_methods; method->name; method++) {
        int r;

        if (method->body == RAFTKV__V1__REQUEST__BODY_WATCH)
            continue; /* it returns an object, and is in kv_interface.c */
        r = export_method(bus, method);
        if (r < 0)
            return r;
    }
    return 0;
}

void dictionary_methods_free(struct bus *bus) {
    while (bus->exported) {
        struct exported_method *exported = bus->exported;

        bus->exported = exported->next;
        buffer_deinit(&exported->names);
        free(exported->signature);
        free(exported);
    }
}
