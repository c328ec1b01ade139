/* lock: a queue of keys NAME/LEASE, in which the oldest key holds the lock. Other clients follow
 * the same recipe (docs/reference/protocol.md), so it must stay compatible. */
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "library/keeper.h"
#include "library/ordered.h"
#include "library/client.h"
#include "proto/bytes.h"

typedef Raftkv__V1__Request Request;
typedef Raftkv__V1__Response Response;

struct raftkv_lock {
    struct raftkv_client *client;
    struct raftkv_session *session;
    struct list entry;
    struct list due;    /* link in client->due_locks */
    bool has_successor; /* another lock waits to use the same key */
    /* The program has freed the lock; it is destroyed once its key is deleted. */
    bool freed;
    raftkv_lock_callback callback;
    void *data;

    char *folder; /* "locks/NAME/" */
    ProtobufCBinaryData value;
    char *key;        /* `folder` followed by the lease's id; NULL until the lock has started */
    uint64_t created; /* the key's create revision; 0: it does not exist */
    uint64_t token;   /* equals `created` once no older key is in the queue; otherwise 0 */
    bool may_exist;   /* the put of the key has failed with an unknown outcome */
    int told;
    struct failure failure; /* why it was lost; code 0 otherwise */
    struct raftkv_failure explained;

    /* The search for the preceding key in the queue. `before` is that key's create revision, or 0
     * if there is no such key. `revision` is the revision of the list's first page. */
    uint64_t before, revision;
    ProtobufCBinaryData before_key, continuation;
    bool listed; /* the list contained the lock's own key */

    struct raftkv_pending *call; /* the put, list or delete in flight */
    struct raftkv_pending *watch;
    struct kept_lock *kept; /* set once a lock without a callback has been held */
};

static void set_bytes(ProtobufCBinaryData *bytes, ProtobufCBinaryData from) {
    free(bytes->data);
    *bytes = bytes_field(from.len > 0 ? xmemdup(from.data, from.len) : NULL, from.len);
}

/* Locks with the same session and name are equal, because they have the same key. */
static int compare(const void *left, const void *right) {
    const struct raftkv_lock *a = left, *b = right;

    if (a->session != b->session)
        return (uintptr_t)a->session < (uintptr_t)b->session ? -1 : 1;
    return strcmp(a->folder, b->folder);
}

static void make_due(struct raftkv_lock *lock) {
    list_remove(&lock->due);
    list_append(&lock->client->due_locks, &lock->due);
}

static void destroy(struct raftkv_lock *lock) {
    keeper_remove(lock->kept);
    list_remove(&lock->due);
    if (lock->key)
        tdelete(lock, &lock->client->started_locks, compare);
    lock->client->all_locks_due |= lock->has_successor;
    if (lock->call)
        call_free(lock->call);
    raftkv_pending_cancel(lock->watch);
    list_remove(&lock->entry);
    session_let_go(lock->session);
    free(lock->folder);
    free(lock->key);
    free(lock->value.data);
    free(lock->before_key.data);
    free(lock->continuation.data);
    free(lock);
}

/* Starts a call for the lock. The call has no timeout: it waits for a node and a leader until the
 * session ends. */
static struct raftkv_pending *begin(struct raftkv_lock *lock, const Request *request,
                                    call_taker take) {
    struct raftkv_pending *call = client_call_new(lock->client, request, CALL_WITHOUT_TIMEOUT,
                                                  (struct receiver){.take = take, .data = lock});

    call->give_up = GIVE_UP_AT_DEADLINE;
    return call;
}

/* ---- deleting the key ---- */

static void take_deleted(void *data, Response **, const struct failure *failure) {
    struct raftkv_lock *lock = data;

    (void)failure; /* a failure means that the session has ended, which deletes the key too */
    lock->call = NULL;
    lock->created = 0;
    lock->may_exist = false;
    if (lock->freed)
        destroy(lock);
}

static void delete_key(struct raftkv_lock *lock) {
    Raftkv__V1__DeleteRequest body = RAFTKV__V1__DELETE_REQUEST__INIT;

    body.key = bytes_field_of(lock->key);
    lock->call = begin(lock, REQUEST_OF(DELETE, delete_, &body), take_deleted);
    session_take(lock->session, lock->call);
}

/* Releases the lock, or leaves the queue. */
static void leave(struct raftkv_lock *lock) {
    bool is_there = lock->key && (lock->created > 0 || lock->may_exist);

    /* A backup may contain the key. After a restore, that key would block the queue for as long as
     * its lease lives, so the session must end then. */
    if (lock->key)
        session_end_at_restore(lock->session);
    lock->watch = raftkv_pending_cancel(lock->watch);
    if (lock->key && !is_there && lock->call)
        return; /* the put is in flight; take_put() continues */
    if (lock->call)
        call_free(TAKE(lock->call));
    lock->token = 0;
    if (is_there && !raftkv_session_failure(lock->session))
        delete_key(lock);
    else if (lock->freed)
        destroy(lock);
}

static void lose(struct raftkv_lock *lock, const struct failure *failure) {
    lock->failure = *failure;
    lock->explained = failure_for_program(&lock->failure);
    keeper_note_lost(lock->kept);
    make_due(lock);
    leave(lock);
}

/* ---- the place in the queue ---- */

static void find_place(struct raftkv_lock *lock);

static void lose_key(struct raftkv_lock *lock, bool lease_has_ended) {
    struct failure deleted;

    lock->created = 0;
    if (lease_has_ended)
        failure_set(&deleted, ERROR_NOT_FOUND, LEASE_HAS_ENDED);
    else
        failure_set(&deleted, ERROR_NOT_FOUND, "The key %s was deleted.", lock->key);
    lose(lock, &deleted);
}

/* Marks a held lock as lost after a restore has brought back an earlier holder. The lock cannot go
 * back to waiting, because the program would then continue its work as if it held the lock. */
static void lose_to_earlier_holder(struct raftkv_lock *lock) {
    struct failure restored;

    failure_set(&restored, ERROR_NOT_FOUND,
                "The cluster was restored to a time when %s did not hold the lock.", lock->key);
    lose(lock, &restored);
}

/* Handles the deletion of the lock's own key or the preceding one. */
static void take_deletes(void *data, Response **response, const struct failure *failure) {
    struct raftkv_lock *lock = data;
    const Raftkv__V1__WatchResponse *changes = failure ? NULL : (*response)->watch;
    const struct raftkv_bytes own = raftkv_text(lock->key);

    if (failure) {
        lock->watch = NULL;
        if (failure->code == ERROR_COMPACTED)
            find_place(lock);
        else
            lose(lock, failure);
        return;
    }
    for (size_t i = 0; i < changes->n_events; i++) {
        if (keys_compare(bytes_of_field(changes->events[i]->item->key), own) == 0) {
            lose_key(lock, changes->events[i]->ended_lease != 0);
            return;
        }
    }
    if (changes->n_events == 0)
        return;
    lock->watch = raftkv_pending_cancel(lock->watch);
    find_place(lock);
}

static void watch_keys(struct raftkv_lock *lock) {
    Raftkv__V1__WatchRequest body = RAFTKV__V1__WATCH_REQUEST__INIT;
    ProtobufCBinaryData keys[] = {bytes_field_of(lock->key), lock->before_key};

    body.keys = keys;
    body.n_keys = lock->before > 0 ? 2 : 1;
    body.keys_only = body.without_puts = true;
    body.from_revision = lock->revision + 1;
    lock->watch = begin(lock, REQUEST_OF(WATCH, watch, &body), take_deletes);
    watch_begin(lock->watch);
}

bool lock_key_is_nested(const struct raftkv_item *item, size_t folder_size) {
    char suffix[sizeof "/18446744073709551615"];
    size_t size = (size_t)snprintf(suffix, sizeof suffix, "/%" PRIu64, item->lease);

    return item->key.size >= folder_size + size &&
           memcmp((const char *)item->key.data + item->key.size - size, suffix, size) == 0;
}

static void take_items(struct raftkv_lock *lock, const Raftkv__V1__ListResponse *page) {
    for (size_t i = 0; i < page->n_items; i++) {
        const Raftkv__V1__KeyValue *item = page->items[i];
        const struct raftkv_item contender = item_of(item);

        if (lock_key_is_nested(&contender, strlen(lock->folder)))
            continue;
        lock->listed |= item->create_revision == lock->created &&
                        keys_compare(contender.key, raftkv_text(lock->key)) == 0;
        if (item->create_revision >= lock->created || item->create_revision <= lock->before)
            continue;
        lock->before = item->create_revision;
        set_bytes(&lock->before_key, item->key);
    }
}

static void ask_for_page(struct raftkv_lock *lock);

static void take_page(void *data, Response **response, const struct failure *failure) {
    struct raftkv_lock *lock = data;
    const Raftkv__V1__ListResponse *page = failure ? NULL : (*response)->list;

    lock->call = NULL;
    if (failure) {
        lose(lock, failure);
        return;
    }
    if (lock->revision == 0)
        lock->revision = page->revision;
    take_items(lock, page);
    set_bytes(&lock->continuation, page->continuation);
    if (lock->continuation.len > 0) {
        ask_for_page(lock);
    } else if (lock->listed && lock->token > 0 && lock->before > 0) {
        lose_to_earlier_holder(lock);
    } else if (lock->listed) {
        lock->token = lock->before == 0 ? lock->created : 0;
        make_due(lock);
        watch_keys(lock);
    } else {
        lose_key(lock, raftkv_session_get_state(lock->session) != RAFTKV_SESSION_ALIVE);
    }
}

static void ask_for_page(struct raftkv_lock *lock) {
    Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;

    body.prefix = bytes_field_of(lock->folder);
    body.keys_only = true;
    body.limit = LIST_ITEMS_MAX;
    body.continuation = lock->continuation;
    lock->call = begin(lock, REQUEST_OF(LIST, list, &body), take_page);
}

/* Lists the queue to find the key that precedes this lock's. The pages need not be from one
 * revision: keys that are created meanwhile come after the lock's own, and the watch reports
 * deletions. */
static void find_place(struct raftkv_lock *lock) {
    lock->before = lock->revision = 0;
    lock->listed = false;
    set_bytes(&lock->continuation, (ProtobufCBinaryData){0});
    ask_for_page(lock);
}

/* ---- joining the queue ---- */

static void take_put(void *data, Response **response, const struct failure *failure) {
    struct raftkv_lock *lock = data;

    lock->call = NULL;
    if (failure)
        lock->may_exist = failure->outcome_unknown;
    else
        lock->created = (*response)->put->revision;
    if (lock->freed || lock->failure.code)
        leave(lock);
    else if (failure)
        lose(lock, failure);
    else
        find_place(lock);
}

static void put_key(struct raftkv_lock *lock) {
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__Compare missing = RAFTKV__V1__COMPARE__INIT;
    uint64_t lease = raftkv_session_lease(lock->session);

    lock->key = xasprintf("%s%" PRIu64, lock->folder, lease);
    missing.target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    body.key = bytes_field_of(lock->key);
    body.value = lock->value;
    body.lease = lease;
    body.only_if = &missing;
    lock->call = begin(lock, REQUEST_OF(PUT, put, &body), take_put);
    session_take(lock->session, lock->call);
}

/* Puts the lock's key once the session has a lease. Returns 0, or an error code if the caller must
 * mark the lock as lost. */
static int check_session(struct raftkv_lock *lock, struct failure *failure) {
    const struct raftkv_failure *ended = raftkv_session_failure(lock->session);
    struct raftkv_lock **owner; /* the lock that uses this key */

    if (lock->failure.code)
        return 0;
    if (ended) {
        failure_set(failure, ERROR_SESSION_ENDED, "%s", ended->message);
        failure->code = (enum error_code)ended->code;
        return ended->code;
    }
    if (lock->key || raftkv_session_lease(lock->session) == 0)
        return 0;
    owner = tsearch(lock, &lock->client->started_locks, compare);
    check(owner);
    if (*owner == lock)
        put_key(lock);
    else if ((*owner)->freed)
        (*owner)->has_successor = true;
    else
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "The session already holds or waits for %s.", lock->folder);
    return 0;
}

/* ---- the state ---- */

static const struct raftkv_failure *failure_of_lock(const struct raftkv_lock *lock) {
    return lock->failure.code ? &lock->explained : raftkv_session_failure(lock->session);
}

static int state_of(const struct raftkv_lock *lock) {
    if (failure_of_lock(lock))
        return RAFTKV_LOCK_LOST;
    if (lock->token == 0)
        return RAFTKV_LOCK_WAITS;
    return raftkv_session_get_state(lock->session) == RAFTKV_SESSION_ALIVE ? RAFTKV_LOCK_HELD
                                                                           : RAFTKV_LOCK_UNSURE;
}

/* Gives a held lock to the keeper if no callback would tell the program of its loss. Returns 0 or
 * an error code. A forked child also keeps an inherited lock that is lost, since it may be working.
 */
static int keep(struct raftkv_lock *lock, struct failure *failure) {
    int r;

    if (lock->callback || session_has_callback(lock->session) ||
        (lock->token == 0 && !lock->kept) || keeper_has(lock->kept, lock->client))
        return 0;
    r = keeper_add(lock->session, lock->key, lock->token, &lock->kept);
    if (r < 0 && !lock->failure.code)
        return failure_set(failure, ERROR_INTERNAL,
                           "A lock without a callback needs a thread, which cannot start: %s.",
                           strerror(-r));
    if (lock->failure.code)
        keeper_note_lost(lock->kept);
    return 0;
}

/* ---- the public interface ---- */

const struct raftkv_failure *raftkv_lock_failure(const struct raftkv_lock *lock) {
    if (failure_of_lock(lock))
        keeper_note_answer(lock->kept, false);
    return failure_of_lock(lock);
}

int raftkv_lock_get_state(const struct raftkv_lock *lock) {
    int state = state_of(lock);

    /* The thread may know of a loss before the program has processed its events. */
    if (state == RAFTKV_LOCK_HELD && keeper_knows_loss(lock->kept))
        state = RAFTKV_LOCK_UNSURE;
    keeper_note_answer(lock->kept, state == RAFTKV_LOCK_HELD);
    return state;
}

int raftkv_lock_is_contended(const struct raftkv_lock *lock) {
    return lock->before > 0;
}

const char *raftkv_lock_key(const struct raftkv_lock *lock) {
    return lock->key;
}

uint64_t raftkv_lock_token(const struct raftkv_lock *lock) {
    return lock->token;
}

static struct raftkv_lock *next_due(struct raftkv_client *client) {
    if (client->all_locks_due) {
        client->all_locks_due = false;
        LIST_EACH (struct raftkv_lock, lock, &client->locks, entry) {
            make_due(lock);
        }
    }
    return list_pop_item(&client->due_locks, offsetof(struct raftkv_lock, due));
}

void locks_turn(struct raftkv_client *client) {
    struct raftkv_lock *lock;

    while ((lock = next_due(client))) {
        struct failure failure = {0};

        if (lock->freed)
            continue;
        if (check_session(lock, &failure) != 0 || keep(lock, &failure) != 0) {
            lose(lock, &failure); /* this puts the lock on the list of due locks again */
            continue;
        }
        if (lock->told == state_of(lock))
            continue;
        lock->told = state_of(lock);
        if (lock->callback)
            lock->callback(lock->data, lock, lock->told);
    }
}

struct raftkv_lock *raftkv_lock_new(struct raftkv_session *session, const char *name,
                                    struct raftkv_bytes value, raftkv_lock_callback callback,
                                    void *data) {
    struct raftkv_lock *lock = xcalloc(1, sizeof *lock);

    session_keep(session);
    lock->client = session_client(session);
    lock->client->detects_restores = true;
    lock->session = session;
    lock->folder = xasprintf("%s/", name);
    if (value.size > 0)
        lock->value = bytes_field(xmemdup(value.data, value.size), value.size);
    lock->callback = callback;
    lock->data = data;
    list_append(&lock->client->locks, &lock->entry);
    list_append(&lock->client->due_locks, &lock->due);
    loop_wake(&lock->client->loop, 0);
    return lock;
}

struct raftkv_lock *raftkv_lock_free(struct raftkv_lock *lock) {
    if (!lock)
        return NULL;
    client_forget(lock->client, lock);
    lock->freed = true;
    lock->kept = keeper_remove(lock->kept);
    leave(lock);
    return NULL;
}

void locks_give_up(const struct raftkv_session *session) {
    LIST_EACH (struct raftkv_lock, lock, &session_client(session)->locks, entry) {
        if (lock->session == session)
            lock->kept = keeper_remove(lock->kept);
    }
}

void locks_drop(struct raftkv_client *client) {
    LIST_EACH (struct raftkv_lock, lock, &client->locks, entry) {
        destroy(lock);
    }
}

struct raftkv_client *lock_client(const struct raftkv_lock *lock) {
    return lock->client;
}
