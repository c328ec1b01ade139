/* GetHealth, called together with GetStatus: each of them waits for members that are silent. */
#include <string.h>

#include "base/memory.h"
#include "client/dbus/bus_messages.h"
#include "proto/health.h"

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
    Raftkv__V1__Health *health;
    const char *name, *problem;
    uint32_t tolerated;

    if (!sd_bus_message_has_signature(reply, "suas") ||
        sd_bus_message_read(reply, "su", &name, &tolerated) < 0 ||
        sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "s") < 0)
        return NULL;
    health = xmalloc(sizeof *health);
    raftkv__v1__health__init(health);
    health->tolerated_failures = tolerated;
    for (unsigned i = 0; i < raftkv__v1__health_state__descriptor.n_values; i++) {
        Raftkv__V1__HealthState state = raftkv__v1__health_state__descriptor.values[i].value;

        if (strcmp(name, health_state_name(state)) == 0)
            health->state = state;
    }
    while (sd_bus_message_read_basic(reply, SD_BUS_TYPE_STRING, &problem) > 0)
        health_add_problem(health, "%s", problem);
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
