/*
 * spare: a second client, which repeats the lease renewals that are late.
 *
 * A renewal can be late although its connection works: the line has grown slow, a large transfer
 * holds it up, or the program handles the responses before it slowly. Requests and watches stay on
 * that connection, because another node may serve them worse. Only renewals go both ways, and the
 * first success counts.
 *
 * The spare client tries all nodes nearly at once, and takes the first that confirms its leader. It
 * never calls the program, so it can also run between two callbacks.
 */
#include <sys/epoll.h>
#include <sys/param.h>

#include "library/nodes/nodes.h"

enum { INTERVAL_MS = 5, WAIT_MAX_MS = 250 };
enum { KEPT_TTLS = 3 }; /* so that a line whose delay varies causes few handshakes */
enum { PAUSE_MAX_TTLS = 16 };

static void on_ready(struct source *source, uint32_t) {
    struct raftkv_client *spare = container_of(source, struct spare, source)->client;

    client_turn(spare, 0);
}

/* Does nothing if no file descriptor is available. */
static void open_spare(struct raftkv_client *client) {
    struct raftkv_client *spare;

    if (client_new_for_renewals(&spare, client) < 0)
        return;
    spare->replaced = client->replaced;
    client->spare.source = (struct source){.fd = spare->loop.epoll, .ready = on_ready};
    if (loop_add(&client->loop, &client->spare.source, EPOLLIN) < 0)
        raftkv_client_free(spare);
    else
        client->spare.client = spare;
}

void spare_need(struct raftkv_client *client, uint64_t ttl_ms) {
    uint64_t now = loop_now();

    /* A client without a working node is searching already. */
    if (!client->spare.client && client->current && !client->seeks_leader) {
        open_spare(client);
        client->spare.searched_at = now;
        client->spare.pause_ttls = 2;
    }
    client->spare.needed_until = MAX(client->spare.needed_until, now + KEPT_TTLS * ttl_ms);
}

void spare_note_quick(struct raftkv_client *client) {
    client->spare.pause_ttls = 0;
}

/* If all lines are slow, further handshakes only add to that. So the pause between searches doubles
 * until one finds a quick node. */
void spare_search_again(struct raftkv_client *client, uint64_t ttl_ms) {
    static const struct failure slow = {.code = ERROR_TIMEOUT, .message = "The node is slow."};
    struct raftkv_client *spare = client->spare.client;
    const unsigned pause = client->spare.pause_ttls;

    if (!spare->current || loop_now() < client->spare.searched_at + MAX(pause, 1) * ttl_ms)
        return;
    client->spare.searched_at = loop_now();
    client->spare.pause_ttls = MIN(2 * MAX(pause, 1), PAUSE_MAX_TTLS);
    client_suspect(spare->current, &slow);
    candidates_forget_failures(spare);
    loop_wake(&spare->loop, 0);
}

bool spare_is_due(struct raftkv_client *client) {
    uint64_t now = loop_now();

    if (now < client->spare.check_at)
        return false;
    client->spare.check_at = now + INTERVAL_MS;
    return client->spare.client || sessions_any_late(client, now);
}

uint64_t catch_up_until(uint64_t busy_since) {
    const uint64_t now = loop_now();

    return now + MIN((now - MIN(busy_since, now)) / 4, WAIT_MAX_MS);
}

void spare_run(struct raftkv_client *client, uint64_t callback_started) {
    struct raftkv_client *spare = client->spare.client;
    const uint64_t until = catch_up_until(callback_started);

    while (spare && spare->calls > 0 && client_turn(spare, loop_timeout(until)) == 0 &&
           loop_now() < until)
        continue;
}

void spare_trim(struct raftkv_client *client, uint64_t now) {
    struct spare *spare = &client->spare;

    if (!spare->client ||
        (!list_empty(&client->sessions) && !loop_is_due(&client->loop, spare->needed_until, now)))
        return;
    sessions_leave_spare(client);
    loop_remove(&client->loop, &spare->source);
    raftkv_client_free(spare->client);
    *spare = (struct spare){0};
}
