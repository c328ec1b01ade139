/* org.raftkv1.Access: dbus/org.raftkv1.Access.xml. */
#include "api/dbus/call.h"

static const struct method methods[] = {
    {.member = "SetRole",
     .body = RAFTKV__V1__RESPONSE__BODY_SET_ROLE,
     .write = method_write_dictionary},
    {.member = "RemoveRole",
     .body = RAFTKV__V1__RESPONSE__BODY_REMOVE_ROLE,
     .write = method_write_dictionary},
    {.member = "SetUser",
     .body = RAFTKV__V1__RESPONSE__BODY_SET_USER,
     .write = method_write_dictionary},
    {.member = "RemoveUser",
     .body = RAFTKV__V1__RESPONSE__BODY_REMOVE_USER,
     .write = method_write_dictionary},
    {.member = "GetAccess",
     .body = RAFTKV__V1__RESPONSE__BODY_ACCESS,
     .write = method_write_dictionary},
    {.member = "WhoAmI",
     .kind = METHOD_LOOK,
     .body = RAFTKV__V1__RESPONSE__BODY_WHO_AM_I,
     .write = method_write_dictionary},
    {.member = NULL},
};

static int handle(sd_bus_message *message, void *userdata, sd_bus_error *error) {
    (void)error;
    return method_call_arrived(userdata, message, methods);
}

/* clang-format off */
const sd_bus_vtable access_vtable[] = {
    SD_BUS_VTABLE_START(0),
    SD_BUS_METHOD_WITH_ARGS("SetRole",
                            SD_BUS_ARGS("a{sv}", role, "a{sv}", options),
                            SD_BUS_RESULT("a{sv}", results),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("RemoveRole",
                            SD_BUS_ARGS("s", name, "a{sv}", options),
                            SD_BUS_RESULT("a{sv}", results),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("SetUser",
                            SD_BUS_ARGS("a{sv}", user, "a{sv}", options),
                            SD_BUS_RESULT("a{sv}", results),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED | SD_BUS_VTABLE_SENSITIVE),
    SD_BUS_METHOD_WITH_ARGS("RemoveUser",
                            SD_BUS_ARGS("s", name, "a{sv}", options),
                            SD_BUS_RESULT("a{sv}", results),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("GetAccess",
                            SD_BUS_ARGS("a{sv}", options),
                            SD_BUS_RESULT("a{sv}", results),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("WhoAmI",
                            SD_BUS_ARGS("a{sv}", options),
                            SD_BUS_RESULT("a{sv}", results),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_VTABLE_END,
};
/* clang-format on */
