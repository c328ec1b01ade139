/*
 * The methods of /org/raftkv1, which all come from the table in proto/dbus/methods.c.
 *
 * They differ from the requests on TCP in these ways:
 *
 * - A long-running operation is a D-Bus object with signals.
 * - GetStatus has a fixed signature, and lacks the newer fields of the status. GetStatusWithOptions
 *   takes its fields from the protobuf schema, and so has all of them.
 * - The methods that take keys and values as text, such as Get and List, offer less than the TCP
 *   requests. They do not return a key's create revision or version. List has no argument
 *   max_bytes, and always returns the values.
 * - The node gives each D-Bus method a fixed deadline, because D-Bus callers apply their timeouts
 *   themselves. Slow methods get an hour. raftkvctl's own timeout may be longer than the node's
 *   deadline. raftkvctl then repeats a call that has timed out on the node, provided that the call
 *   has certainly had no effect. It does not repeat long-running operations.
 *
 * A D-Bus client fetches a backup in chunks, instead of passing a file descriptor for the node to
 * write to. With a descriptor, an unread pipe or a hung disk could block the node. The node would
 * also have to accept descriptors from unidentified senders, and would write to them with its own
 * privileges.
 */
#include "api/dbus/interfaces/interfaces.h"
#include "base/memory.h"
#include "proto/dbus/fields.h"
#include "proto/requests.h"

/* Each method has its own vtable; sd-bus merges those of one interface. */
struct exported_method {
    struct exported_method *next;
    struct bus *bus;
    struct method methods[2]; /* the method, and the end of the array */
    char *arguments, *results, *names;
    sd_bus_vtable vtable[3];
};

static int handle(sd_bus_message *message, void *userdata, sd_bus_error *) {
    struct exported_method *exported = userdata;

    return method_call_arrived(exported->bus, message, exported->methods);
}

/* A sender's backups are tracked, so that they end when it leaves the bus. */
static void on_backup_read(struct sender *sender, const Raftkv__V1__Response *response) {
    sender_reads_backup(sender, response->backup->token);
}

static void on_backup_ended(struct sender *sender, const Raftkv__V1__Response *response) {
    sender_ends_backup(sender, response->backup->token);
}

static struct method method_of(const struct mapped_method *mapped) {
    struct method method = {.member = mapped->name,
                            .mapped = mapped,
                            .timeout_ms = mapped->timeout_ms,
                            .body = request_kind(mapped->body)->answer};

    if (mapped->body == RAFTKV__V1__REQUEST__BODY_WATCH)
        method.act = watch_objects_add;
    else if (mapped->body == RAFTKV__V1__REQUEST__BODY_BACKUP)
        method.answered = mapped->flag ? on_backup_ended : on_backup_read;
    else if (request_is_operation(mapped->body))
        method.kind = METHOD_OPERATION;
    else if (mapped->permission == BUS_PERMISSION_NONE)
        method.kind = METHOD_LOOK;
    return method;
}

static int export_method(struct bus *bus, const struct mapped_method *method) {
    struct exported_method *exported = xmalloc(sizeof *exported);
    uint64_t flags = SD_BUS_VTABLE_UNPRIVILEGED;

    if (names_contain(method->arguments, "password") || names_contain(method->options, "password"))
        flags |= SD_BUS_VTABLE_SENSITIVE;
    *exported = (struct exported_method){.next = bus->exported,
                                         .bus = bus,
                                         .methods = {method_of(method)},
                                         .arguments = mapping_argument_signature(method),
                                         .results = mapping_result_signature(method),
                                         .names = mapping_names(method)};
    bus->exported = exported;
    exported->vtable[0] = (sd_bus_vtable)SD_BUS_VTABLE_START(0);
    exported->vtable[1] = (sd_bus_vtable)SD_BUS_METHOD(method->name, exported->arguments,
                                                       exported->results, handle, flags);
    exported->vtable[1].x.method.names = exported->names;
    exported->vtable[2] = (sd_bus_vtable)SD_BUS_VTABLE_END;
    return sd_bus_add_object_vtable(bus->connection, NULL, OBJECT_PATH, method->interface,
                                    exported->vtable, exported);
}

int mapped_methods_export(struct bus *bus) {
    int r = 0;

    for (const struct mapped_method *method = mapped_methods; r >= 0 && method->name; method++)
        r = export_method(bus, method);
    return r < 0 ? r : 0;
}

void mapped_methods_free(struct bus *bus) {
    while (bus->exported) {
        struct exported_method *exported = bus->exported;

        bus->exported = exported->next;
        free(exported->arguments);
        free(exported->results);
        free(exported->names);
        free(exported);
    }
}
