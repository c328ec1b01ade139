/*
 * A changed CA file is read only at a reload, because etcd's procedures overwrite that file before
 * the other members trust the new CA.
 */
#include "daemon/ports/refresh.h"

#include "base/check.h"
#include "base/journal.h"

enum { INTERVAL_MS = 500 };

static void read_stamps(struct job *job) {
    struct refresh *refresh = container_of(job, struct refresh, job);

    for (enum tls_side side = 0; side < SIDES; side++)
        refresh->found[side] = tls_side_stamp(refresh->ports->options, NULL, side);
}

/* Loads one side's TLS files if they have changed. A failure is retried, because a certificate and
 * its key are not replaced at the same instant. */
static void refresh_side(struct refresh *refresh, enum tls_side side) {
    static const char *const sides[] = {"peers", "outgoing links", "clients"};
    struct certificates *certificates = refresh->certificates;
    struct tls_credentials **used = &certificates->sides[side], *old = *used;
    struct failure failure;

    if (!old || refresh->found[side] == certificates->stamps[side])
        return;
    if (tls_side_load(refresh->ports->options, NULL, side, old, used, &failure) != 0) {
        if (refresh->failed[side] != refresh->found[side])
            journal(LOG_WARNING, "%s The node keeps its current TLS files for %s.", failure.message,
                    sides[side]);
        refresh->failed[side] = refresh->found[side];
        return;
    }
    certificates->stamps[side] = refresh->found[side];
    ports_set_rules(refresh->ports, certificates);
    tls_credentials_free(old);
    certificates_watch(certificates, certificates->service);
    journal(LOG_INFO, "The TLS files for %s have changed, and are now in use.", sides[side]);
}

static void on_timer(uv_timer_t *timer) {
    struct refresh *refresh = timer->data;

    refresh->host->submit(refresh->host, LANE_BACKGROUND, &refresh->job);
}

static void schedule(struct refresh *refresh) {
    check(uv_timer_start(&refresh->timer, on_timer, INTERVAL_MS, 0) == 0);
}

static void compare_stamps(struct job *job) {
    struct refresh *refresh = container_of(job, struct refresh, job);

    if (!refresh->host)
        return;
    for (enum tls_side side = 0; side < SIDES; side++)
        refresh_side(refresh, side);
    refresh->job = (struct job){.run = read_stamps, .done = compare_stamps};
    schedule(refresh);
}

void refresh_init(struct refresh *refresh, struct ports *ports, struct certificates *certificates) {
    *refresh = (struct refresh){.ports = ports,
                                .certificates = certificates,
                                .job = {.run = read_stamps, .done = compare_stamps}};
    check(uv_timer_init(ports->loop, &refresh->timer) == 0);
    refresh->timer.data = refresh;
}

void refresh_start(struct refresh *refresh, struct host *host) {
    const struct certificates *certificates = refresh->certificates;

    if (!refresh->ports->options->etcd_rules ||
        !(certificates->sides[SIDE_NODE] || certificates->sides[SIDE_ETCD]))
        return;
    refresh->host = host;
    schedule(refresh);
}

void refresh_stop(struct refresh *refresh) {
    refresh->host = NULL;
    uv_timer_stop(&refresh->timer);
}

void refresh_close(struct refresh *refresh) {
    uv_close((uv_handle_t *)&refresh->timer, NULL);
}
