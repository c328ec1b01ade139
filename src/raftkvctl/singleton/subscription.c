#include "raftkvctl/singleton/subscription.h"

#include "library/internal.h"
#include "proto/dbus/origin.h"
#include "raftkvctl/dbus/systemd.h"

#define OWNER_CHANGES \
    "type='signal',sender='org.freedesktop.DBus',member='NameOwnerChanged',arg0='" SYSTEMD "'"

enum { RETRY_MS = 5000 };

static int on_subscribed(sd_bus_message *reply, void *data, sd_bus_error *) {
    struct subscription *subscription = data;

    if (sd_bus_message_is_method_error(reply, SYSTEMD ".AlreadySubscribed"))
        return 0;
    subscription->has_failed |= sd_bus_message_is_method_error(reply, NULL) != 0;
    subscription->is_active = !subscription->has_failed;
    subscription->had_gap = true;
    return 0;
}

static int subscribe(struct subscription *subscription) {
    return sd_bus_call_method_async(subscription->bus, NULL, MANAGER, "Subscribe", on_subscribed,
                                    subscription, "");
}

/* Subscribes again when systemd reloads or is executed again. systemd saves and restores its
 * subscribers then, but if that failed, the singleton would not notice when its unit ends. */
static int on_reloading(sd_bus_message *message, void *data, sd_bus_error *) {
    int begins = 0;

    return sd_bus_message_read(message, "b", &begins) > 0 && begins ? subscribe(data) : 0;
}

static int on_owner(sd_bus_message *message, void *data, sd_bus_error *) {
    struct subscription *subscription = data;
    const char *owner;

    if (sd_bus_message_read(message, "sss", NULL, NULL, &owner) <= 0 || !*owner)
        return 0;
    subscription->had_gap = true;
    return subscribe(subscription);
}

/* Adds a match rule without waiting for the result. If the bus refuses the rule, sd-bus closes the
 * connection. */
static int match(struct subscription *subscription, const char *rule,
                 sd_bus_message_handler_t handler) {
    return sd_bus_add_match_async(subscription->bus, NULL, rule, handler, NULL, subscription);
}

static int open_bus(struct subscription *subscription) {
    int r = sd_bus_open_system(&subscription->bus);

    if (r >= 0)
        r = sd_bus_add_filter(subscription->bus, NULL, subscription->filter, subscription->data);
    if (r >= 0)
        r = sd_bus_add_filter(subscription->bus, NULL, drop_unicast_signal, NULL);
    for (size_t i = 0; i < 2 && subscription->paths[i] && r >= 0; i++) {
        _cleanup_free_ char *rule =
            xasprintf("type='signal',path='%s',arg0='" SYSTEMD ".Unit',sender='" SYSTEMD "'",
                      subscription->paths[i]);

        r = match(subscription, rule, NULL);
    }
    if (r >= 0)
        r = match(subscription, "type='signal',member='Reloading',sender='" SYSTEMD "'",
                  on_reloading);
    if (r >= 0)
        r = match(subscription, OWNER_CHANGES, on_owner);
    return r < 0 ? r : subscribe(subscription);
}

void subscription_process(struct subscription *subscription) {
    int r = 0;

    if (!subscription->bus && loop_now() >= subscription->retry_at)
        r = open_bus(subscription);
    while (r >= 0 && subscription->bus && (r = sd_bus_process(subscription->bus, NULL)) > 0)
        continue;
    if (r >= 0 && !subscription->has_failed)
        return;
    subscription_close(subscription);
    subscription->retry_at = loop_now() + RETRY_MS;
}

void subscription_close(struct subscription *subscription) {
    subscription->bus = sd_bus_close_unref(subscription->bus);
    subscription->had_gap |= subscription->is_active;
    subscription->is_active = subscription->has_failed = false;
}
