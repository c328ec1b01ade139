/*
 * The client of bench/bus. It makes one call of each kind in turn, so that all kinds are exposed to
 * the same noise, and prints the microseconds of each round as one line: Ping, Get over TCP, Get
 * over D-Bus, Put over TCP, Put over D-Bus.
 *
 *     bus-calls BUS-NAME ENDPOINT VALUE ROUNDS
 *
 * DBUS_SESSION_BUS_ADDRESS names the bus.
 */
#include <err.h>
#include <raftkv.h>
#include <stdio.h>
#include <stdlib.h>
#include <systemd/sd-bus.h>
#include <time.h>

#define KEY "key"

struct target {
    sd_bus *bus;
    struct raftkv_client *client;
    const char *name, *value;
};

static double microseconds(void) {
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

/* The signature selects the arguments: none, the key, or the key and the value. */
static double over_bus(const struct target *target, const char *interface, const char *method,
                       const char *signature) {
    sd_bus_error error = SD_BUS_ERROR_NULL;
    double start = microseconds();

    if (sd_bus_call_method(target->bus, target->name, "/org/raftkv1", interface, method, &error,
                           NULL, signature, KEY, target->value) < 0)
        errx(EXIT_FAILURE, "%s: %s", method, error.message);
    return microseconds() - start;
}

static double over_tcp(const struct target *target, struct raftkv_request *request) {
    double start = microseconds();

    if (raftkv_call(target->client, request, NULL) != 0)
        errx(EXIT_FAILURE, "%s", raftkv_client_failure(target->client)->message);
    return microseconds() - start;
}

int main(int argc, char **argv) {
    struct target target = {0};

    if (argc != 5)
        errx(2, "usage: bus-calls BUS-NAME ENDPOINT VALUE ROUNDS");
    if (sd_bus_open_user(&target.bus) < 0 || raftkv_client_new(&target.client, argv[2]) < 0)
        errx(EXIT_FAILURE, "cannot connect to the bus or to %s", argv[2]);
    target.name = argv[1];
    target.value = argv[3];
    over_bus(&target, "org.raftkv1.KV", "Put", "ss");
    for (long rounds = strtol(argv[4], NULL, 10); rounds > 0; rounds--) {
        /* This get is not timed. The first call after a put competes for the processors with the
         * follower that is still storing the put. */
        over_tcp(&target, raftkv_get(raftkv_text(KEY)));
        printf("%f ", over_bus(&target, "org.freedesktop.DBus.Peer", "Ping", ""));
        printf("%f ", over_tcp(&target, raftkv_get(raftkv_text(KEY))));
        printf("%f ", over_bus(&target, "org.raftkv1.KV", "Get", "s"));
        printf("%f ", over_tcp(&target, raftkv_put(raftkv_text(KEY), raftkv_text(target.value))));
        over_tcp(&target, raftkv_get(raftkv_text(KEY)));
        printf("%f\n", over_bus(&target, "org.raftkv1.KV", "Put", "ss"));
    }
    raftkv_client_free(target.client);
    sd_bus_flush_close_unref(target.bus);
    return 0;
}
