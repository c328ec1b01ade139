/* registration: a key that exists while its program runs. It is put with a session's lease, and
 * watched. When the session ends or the key is deleted, the registration starts over with a new
 * session. */
#include "base/limits.h"
#include "base/outcome.h"
#include "library/client.h"
#include "proto/bytes.h"

typedef Raftkv__V1__Response Response;

enum { RESTART_MS = 500 };

struct raftkv_registration {
    struct raftkv_client *client;
    struct list entry; /* of client->registrations */
    ProtobufCBinaryData key, value;
    uint64_t ttl_ms;
    raftkv_registration_callback callback;
    void *data;

    /* NULL if the registration has failed, or waits for `restart_at`. */
    struct raftkv_session *session;
    uint64_t restart_at;
    struct raftkv_pending *call; /* the put, and then the watch */
    bool is_put;                 /* the key has been put in the current session */
    /* Temporary errors are retried: the key has been put before, or the client waits for nodes. */
    bool persists;
    bool is_putting; /* `call` is the put */
    bool needs_put;  /* no put of the latest value is in flight or has succeeded */
    /* A put may have taken effect since the registration was last current. */
    bool is_in_doubt;
    bool told_active, told_current;
    struct raftkv_answer *failed;
};

/* Calls the program's callback if there is a change to report. The callback may free the
 * registration, so the caller must not use the registration afterwards. */
static void report(struct raftkv_registration *registration) {
    bool is_active = raftkv_registration_is_active(registration);
    bool is_current = raftkv_registration_is_current(registration);

    if (is_current)
        registration->is_in_doubt = false;
    if (is_active == registration->told_active && (!is_current || registration->told_current) &&
        !registration->failed)
        return;
    registration->told_current = is_current;
    registration->told_active = is_active;
    if (registration->callback)
        registration->callback(registration->data, registration);
}

static void stop(struct raftkv_registration *registration) {
    registration->call = raftkv_pending_cancel(registration->call);
    registration->session = raftkv_session_free(registration->session);
    registration->is_put = registration->is_putting = false;
}

static void restart(struct raftkv_registration *registration) {
    stop(registration);
    loop_wake(&registration->client->loop, registration->restart_at);
    report(registration);
}

static void take_failure(struct raftkv_registration *registration, const struct failure *failure) {
    struct failure final = *failure;

    registration->is_in_doubt |= registration->is_putting;
    if (registration->persists &&
        (raftkv_error_is_temporary((int)failure->code) || failure->code == ERROR_NOT_FOUND)) {
        restart(registration);
        return;
    }
    if (registration->is_in_doubt)
        failure_keep_doubt(&final);
    registration->failed = answer_new(NULL, &final, 0);
    stop(registration);
    report(registration);
}

/* ---- the key ---- */

static void put_key(struct raftkv_registration *registration);

static void take_deletes(void *data, Response **response, const struct failure *failure) {
    struct raftkv_registration *registration = data;

    if (!failure) {
        if ((*response)->watch->n_events > 0)
            restart(registration);
        return;
    }
    registration->call = NULL;
    if (failure->code == ERROR_COMPACTED)
        put_key(registration);
    else if (failure->code == ERROR_PERMISSION_DENIED) /* the user may only write */
        /* Without a watch, nothing else would notice a restore. */
        session_end_at_restore(registration->session);
    else
        take_failure(registration, failure);
}

/* If the key has already been put and the error is temporary, repeats the put later in the same
 * session. Starting a new session would delete the key. The key keeps its old value meanwhile. */
static void take_failed_put(struct raftkv_registration *registration,
                            const struct failure *failure) {
    if (!registration->is_put || failure->code == ERROR_SESSION_ENDED ||
        !raftkv_error_is_temporary((int)failure->code)) {
        take_failure(registration, failure);
        return;
    }
    registration->needs_put = true;
    registration->restart_at = loop_now() + RESTART_MS;
    loop_wake(&registration->client->loop, registration->restart_at);
}

static void take_put(void *data, Response **response, const struct failure *failure) {
    struct raftkv_registration *registration = data;
    Raftkv__V1__WatchRequest body = RAFTKV__V1__WATCH_REQUEST__INIT;

    registration->call = NULL;
    registration->is_putting = false;
    registration->is_in_doubt |= !failure || failure->outcome_unknown;
    if (failure) {
        take_failed_put(registration, failure);
        return;
    }
    if (registration->needs_put) {
        put_key(registration);
        return;
    }
    body.keys = &registration->key;
    body.n_keys = 1;
    body.keys_only = body.without_puts = true;
    body.from_revision = (*response)->put->revision + 1;
    registration->call =
        client_call_new(registration->client, REQUEST_OF(WATCH, watch, &body), CALL_WITHOUT_TIMEOUT,
                        (struct receiver){.take = take_deletes, .data = registration});
    registration->call->give_up = GIVE_UP_AT_DEADLINE;
    watch_begin(registration->call);
    registration->is_put = registration->persists = true;
    report(registration);
}

static void put_key(struct raftkv_registration *registration) {
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    struct raftkv_client *client = registration->client;

    raftkv_pending_cancel(registration->call); /* the watch, which starts again after the put */
    registration->is_putting = true;
    registration->needs_put = false;
    body.key = registration->key;
    body.value = registration->value;
    body.lease = raftkv_session_lease(registration->session);
    registration->call = client_call_new(client, REQUEST_OF(PUT, put, &body), client->timeout_ms,
                                         (struct receiver){.take = take_put, .data = registration});
    call_set_patient(registration->call);
    session_take(registration->session, registration->call);
}

/* ---- the session ---- */

static void on_session(void *data, struct raftkv_session *session, int state) {
    struct raftkv_registration *registration = data;
    const struct raftkv_failure *ended = raftkv_session_failure(session);
    struct failure failure = {0};

    if (state == RAFTKV_SESSION_ENDED) {
        failure_set(&failure, ERROR_SESSION_ENDED, "%s", ended->message);
        failure.code = (enum error_code)ended->code;
        take_failure(registration, &failure);
    } else if (!registration->is_put && !registration->call) {
        put_key(registration);
    } else {
        report(registration);
    }
}

static void start(struct raftkv_registration *registration) {
    registration->restart_at = loop_now() + RESTART_MS;
    registration->session =
        raftkv_session_new(registration->client, registration->ttl_ms, on_session, registration);
    if (registration->persists)
        session_set_give_up(registration->session, GIVE_UP_AT_DEADLINE);
}

void registrations_woken(struct raftkv_client *client, uint64_t now) {
    LIST_EACH (struct raftkv_registration, registration, &client->registrations, entry) {
        bool repeats_put =
            registration->is_put && registration->needs_put && !registration->is_putting;

        if ((registration->session && !repeats_put) || registration->failed)
            continue;
        if (now < registration->restart_at)
            loop_wake(&client->loop, registration->restart_at);
        else if (repeats_put)
            put_key(registration);
        else
            start(registration);
    }
}

/* ---- the public interface ---- */

static ProtobufCBinaryData copy(struct raftkv_bytes bytes) {
    return bytes_field(bytes.size > 0 ? xmemdup(bytes.data, bytes.size) : NULL, bytes.size);
}

struct raftkv_registration *raftkv_registration_new(struct raftkv_client *client,
                                                    struct raftkv_bytes key,
                                                    struct raftkv_bytes value, uint64_t ttl_ms,
                                                    raftkv_registration_callback callback,
                                                    void *data) {
    struct raftkv_registration *registration = xcalloc(1, sizeof *registration);

    client->detects_restores = true;
    registration->client = client;
    registration->key = copy(key);
    registration->value = copy(value);
    registration->ttl_ms = ttl_ms;
    registration->persists = client->waits_for_nodes;
    registration->callback = callback;
    registration->data = data;
    list_append(&client->registrations, &registration->entry);
    start(registration);
    return registration;
}

struct raftkv_registration *raftkv_registration_free(struct raftkv_registration *registration) {
    if (!registration)
        return NULL;
    stop(registration);
    list_remove(&registration->entry);
    raftkv_answer_free(registration->failed);
    free(registration->key.data);
    free(registration->value.data);
    free(registration);
    return NULL;
}

void registrations_drop(struct raftkv_client *client) {
    LIST_EACH (struct raftkv_registration, registration, &client->registrations, entry)
        raftkv_registration_free(registration);
}

int raftkv_registration_is_active(const struct raftkv_registration *registration) {
    return registration->is_put &&
           raftkv_session_get_state(registration->session) == RAFTKV_SESSION_ALIVE;
}

int raftkv_registration_set_value(struct raftkv_registration *registration,
                                  struct raftkv_bytes value) {
    if (value.size > VALUE_SIZE_MAX)
        return RAFTKV_ERROR_TOO_LARGE;
    free(registration->value.data);
    registration->value = copy(value);
    registration->needs_put = true;
    registration->told_current = false;
    if (registration->is_put && !registration->is_putting)
        put_key(registration);
    return 0;
}

int raftkv_registration_is_current(const struct raftkv_registration *registration) {
    return raftkv_registration_is_active(registration) && !registration->needs_put &&
           !registration->is_putting;
}

uint64_t raftkv_registration_lease(const struct raftkv_registration *registration) {
    return registration->session ? raftkv_session_lease(registration->session) : 0;
}

const struct raftkv_failure *
raftkv_registration_failure(const struct raftkv_registration *registration) {
    return registration->failed ? raftkv_answer_failure(registration->failed) : NULL;
}
