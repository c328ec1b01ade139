/*
 * spare: renews sessions over a second connection while the first one has a backlog.
 *
 * Answers arrive in order, so a renewal can wait behind minutes of watch events or other answers
 * that the program handles slowly. Reading ahead would need unbounded memory. Instead, an overdue
 * renewal is repeated through a spare client. That client never calls the program, so it can run
 * between any two callbacks.
 */
#include <sys/param.h>

#include "library/client.h"

enum { INTERVAL_MS = 5, WAIT_MAX_MS = 250 };
enum { BACKLOG_MS = 50, BACKLOG_BYTES = 16 * 1024 };

/* Creates the spare client for `client`. Returns NULL if no file descriptor is available. */
static struct raftkv_client *spare_new(const struct raftkv_client *client) {
    const struct secure_files *files = &client->files;
    struct raftkv_client *spare;

    if (raftkv_client_new(&spare, TAILQ_FIRST(&client->endpoints)->address) < 0)
        return NULL;
    endpoints_copy(spare, client);
    raftkv_client_set_follow_members(spare, false);
    spare->replaced = client->replaced;
    spare->files.choice = files->choice;
    if (files->given)
        raftkv_client_set_tls(spare, files->authority, files->certificate, files->key);
    raftkv_client_set_user(spare, client->user, client->password);
    return spare;
}

bool spare_is_due(struct raftkv_client *client) {
    uint64_t now = loop_now();

    if (now < client->spare_at)
        return false;
    client->spare_at = now + INTERVAL_MS;
    if (sessions_any_overdue(client, now))
        return true;
    client->backlog_ms = 0;
    return false;
}

/* Whether a backlog may be the reason for an overdue renewal. The reason may also be a slow change
 * of nodes, and then the handshakes of a spare connection would not help. */
static bool may_have_backlog(const struct raftkv_client *client) {
    return client->backlog_ms >= BACKLOG_MS ||
           (client->current && client->current->received >= BACKLOG_BYTES);
}

void spare_run(struct raftkv_client *client, uint64_t callback_started) {
    uint64_t now = loop_now(), wait = (now - callback_started) / 4;
    uint64_t until = now + (wait < WAIT_MAX_MS ? wait : WAIT_MAX_MS);

    client->backlog_ms += MAX(now - callback_started, INTERVAL_MS);
    if (!client->spare && may_have_backlog(client))
        client->spare = spare_new(client);
    if (!client->spare)
        return;
    sessions_renew_overdue(client, now);
    /* Connecting and logging in take several round trips. If the spare client made only one of them
     * after each slow callback, the lease would expire first. So run it for a fraction of the time
     * that the callback took. */
    do {
        if (raftkv_client_wait(client->spare, (int)(until - now)) < 0)
            return;
        now = loop_now();
    } while (client->spare->calls > 0 && now < until);
}

void spare_trim(struct raftkv_client *client) {
    if (client->spare && !sessions_need_spare(client))
        client->spare = raftkv_client_free(client->spare);
}
