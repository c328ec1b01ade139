/*
 * A service on sd-event that may start before its cluster does, as after a power failure. It reads
 * its settings from the first node that serves stale reads. Once the cluster has a leader, it
 * registers itself, and one of its instances leads.
 *
 *     cc service.c -o service $(pkg-config --cflags --libs libraftkv libsystemd)
 *     ./service web-1 192.0.2.21:8080
 */
#include <raftkv.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <systemd/sd-event.h>

enum { TTL_MS = 10000 };

static sd_event *loop;

/* Errors that reach a callback are not temporary, or have cost the lock. systemd starts it anew. */
static void fail(const struct raftkv_failure *failure) {
    fprintf(stderr, "service: %s\n", failure->message);
    sd_event_exit(loop, 1);
}

static void on_setting(void *data, const struct raftkv_item *before,
                       const struct raftkv_item *after) {
    const struct raftkv_failure *failure = raftkv_mirror_failure(*(struct raftkv_mirror **)data);

    if (failure)
        fail(failure);
    else if (after)
        printf("%.*s is %.*s\n", (int)after->key.size, (const char *)after->key.data,
               (int)after->value.size, (const char *)after->value.data);
    else if (!before)
        puts("configured");
}

static void on_registration(void *data, struct raftkv_registration *registration) {
    (void)data;
    if (raftkv_registration_failure(registration))
        fail(raftkv_registration_failure(registration));
    else
        puts(raftkv_registration_is_active(registration) ? "registered" : "not registered");
}

static void on_lock(void *data, struct raftkv_lock *lock, int state) {
    (void)data;
    puts(state == RAFTKV_LOCK_HELD ? "leads" : "does not lead");
    if (state == RAFTKV_LOCK_LOST)
        fail(raftkv_lock_failure(lock));
}

static int on_readable(sd_event_source *source, int fd, uint32_t events, void *client) {
    (void)source;
    (void)fd;
    (void)events;
    return raftkv_client_process(client) < 0 ? sd_event_exit(loop, 1) : 0;
}

static int run(struct raftkv_client *client, const char *name, const char *address) {
    struct raftkv_mirror *settings;
    sigset_t signals;
    char key[256];
    int r;

    raftkv_client_set_wait_for_nodes(client, 1);
    settings =
        raftkv_mirror_new_stale(client, raftkv_prefix("shop/settings/"), on_setting, &settings);
    snprintf(key, sizeof key, "shop/servers/%s", name);
    raftkv_registration_new(client, raftkv_text(key), raftkv_text(address), TTL_MS, on_registration,
                            NULL);
    raftkv_lock_new(raftkv_session_new(client, TTL_MS, NULL, NULL), "elections/shop",
                    raftkv_text(name), on_lock, NULL);

    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    r = sd_event_default(&loop);
    if (r >= 0)
        r = sd_event_add_signal(loop, NULL, SIGTERM, NULL, NULL);
    if (r >= 0)
        r = sd_event_add_io(loop, NULL, raftkv_client_descriptor(client), EPOLLIN, on_readable,
                            client);
    if (r >= 0)
        r = sd_event_loop(loop);
    if (r < 0)
        fprintf(stderr, "service: %s\n", strerror(-r));
    sd_event_unref(loop);
    return r != 0;
}

int main(int argc, char **argv) {
    struct raftkv_client *client;
    int status = 1;

    if (argc != 3 || raftkv_client_new(&client, NULL) < 0) {
        fprintf(stderr, "Usage: service NAME ADDRESS\n");
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (raftkv_client_configure(client, NULL) == 0)
        status = run(client, argv[1], argv[2]);
    else
        fprintf(stderr, "service: %s\n", raftkv_client_failure(client)->message);
    raftkv_client_free(client); /* deletes the registration, and lets the next instance lead */
    return status;
}
