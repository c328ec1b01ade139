/* GetHealth, called together with GetStatus: each of them waits for members that are silent. */
#include "base/memory.h"
#include "client/dbus/bus_messages.h"

static int keep_reply(sd_bus_message *reply, void *data, sd_bus_error *error) {
    struct bus_health *call = data;

    (void)error;
    call->reply = sd_bus_message_ref(reply);
    return 1;
}

void bus_health_ask(struct bus_health *call, sd_bus *bus, const char *destination,
                    uint64_t timeout_us) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *m = NULL;

    if (sd_bus_message_new_method_call(bus, &m, destination, BUS_PATH, "org.raftkv1.Node",
                                       "GetHealth") >= 0)
        (void)sd_bus_call_async(bus, &call->slot, m, keep_reply, call, timeout_us);
}

static Raftkv__V1__Health *read_health(sd_bus_message *reply) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__Health *health = NULL;

    if (sd_bus_message_is_method_error(reply, NULL))
        return NULL;
    if (mapping_read_response(reply, mapped_method_find("GetHealth"), &response) == 0)
        health = TAKE(response.status->health);
    raftkv__v1__status_response__free_unpacked(response.status, NULL);
    return health;
}

Raftkv__V1__Health *bus_health_await(struct bus_health *call, sd_bus *bus) {
    /* At the timeout, sd-bus delivers an error as the reply. */
    while (call->slot && !call->reply) {
        int r = sd_bus_process(bus, NULL);

        if (r < 0 || (r == 0 && sd_bus_wait(bus, UINT64_MAX) < 0))
            return NULL;
    }
    return call->reply ? read_health(call->reply) : NULL;
}

void bus_health_deinit(struct bus_health *call) {
    sd_bus_slot_unref(call->slot);
    sd_bus_message_unref(call->reply);
}
