/* The blocking functions: they run the client's loop until a condition holds. */
#include <errno.h>
#include <string.h>

#include "library/client.h"
#include "library/keeper.h"

int client_note_failure(struct raftkv_client *client, const struct raftkv_failure *failure) {
    if (!failure)
        return 0;
    free(client->message);
    client->message = xstrdup(failure->message);
    client->failure = *failure;
    client->failure.message = client->message;
    return failure->code;
}

const struct raftkv_failure *raftkv_client_failure(const struct raftkv_client *client) {
    return &client->failure;
}

int client_note_errno(struct raftkv_client *client, int r) {
    const bool in_callback = r == -EDEADLK;
    const struct raftkv_failure failure = {
        .code = RAFTKV_ERROR_INTERNAL,
        .message =
            in_callback ? "A blocking function cannot be called from a callback." : strerror(-r),
    };

    client_note_failure(client, &failure);
    return r;
}

static int note_timeout(struct raftkv_client *client) {
    const struct raftkv_failure failure = {
        .code = RAFTKV_ERROR_TIMEOUT,
        .message = "The wait timed out.",
    };

    return client_note_failure(client, &failure);
}

int client_wait_until(struct raftkv_client *client, bool (*done)(const void *data),
                      const void *data, int milliseconds) {
    uint64_t end = milliseconds < 0 ? LOOP_NEVER : loop_now() + (uint64_t)milliseconds;
    int r = 0;

    if (client->loop.turning)
        return client_note_errno(client, -EDEADLK);
    client->awaited = data;
    while (r == 0 && !done(data)) {
        uint64_t now = loop_now();

        if (now >= end)
            return note_timeout(client);
        r = raftkv_client_wait(client, end == LOOP_NEVER ? -1 : (int)(end - now));
        if (r == 0 && !client->awaited)
            return client_note_errno(client, -ECANCELED);
    }
    return r < 0 && r != -ECANCELED ? client_note_errno(client, r) : r;
}

static bool session_is_decided(const void *data) {
    return raftkv_session_get_state(data) != RAFTKV_SESSION_BEGINS;
}

int raftkv_session_wait(struct raftkv_session *session) {
    struct raftkv_client *client = session_client(session);
    int r = client_wait_until(client, session_is_decided, session, -1);

    return r != 0 ? r : client_note_failure(client, raftkv_session_failure(session));
}

static bool lock_is_decided(const void *data) {
    int state = raftkv_lock_get_state(data);

    return state == RAFTKV_LOCK_HELD || state == RAFTKV_LOCK_LOST;
}

static bool is_taken_over(const void *data) {
    return !keeper_is_inherited(lock_client(data));
}

int raftkv_lock_wait(struct raftkv_lock *lock, int milliseconds) {
    struct raftkv_client *client = lock_client(lock);
    int r = 0;

    /* In a forked child, a turn of the loop starts the thread that keeps the lock. */
    if (keeper_is_inherited(client)) {
        loop_wake(&client->loop, 0);
        r = client_wait_until(client, is_taken_over, lock, -1);
    }
    r = r ?: client_wait_until(client, lock_is_decided, lock, milliseconds);
    return r != 0 ? r : client_note_failure(client, raftkv_lock_failure(lock));
}

static bool mirror_is_decided(const void *data) {
    return raftkv_mirror_revision(data) > 0 || raftkv_mirror_failure(data);
}

int raftkv_mirror_wait(struct raftkv_mirror *mirror, int milliseconds) {
    struct raftkv_client *client = mirror_client(mirror);
    int r = client_wait_until(client, mirror_is_decided, mirror, milliseconds);

    return r != 0 ? r : client_note_failure(client, raftkv_mirror_failure(mirror));
}
