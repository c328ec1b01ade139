#include "library/keeper.h"

#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>
#include <limits.h>
#include <string.h>

#include "base/thread.h"
#include "base/file.h"

struct kept_lease {
    struct list entry;
    unsigned locks;
    bool is_needed; /* one of its locks is not lost */
    struct lease_terms terms;
    struct raftkv_session *adopted; /* in the thread's client; NULL while the program renews it */
    uint64_t adopted_at;
};

struct kept_lock {
    struct list entry;
    struct keeper *keeper;
    struct kept_lease *lease;
    char *key;
    uint64_t token;
    struct raftkv_mirror *mirror; /* of the key; a short hold needs none */
    uint64_t mirror_at;           /* when the mirror is created, or replaced if it has failed */
    uint64_t doubted_at;          /* since when the lock is in doubt; 0: it is not */
    bool is_removed;
    atomic_bool is_lost, is_seen;
};

struct keeper {
    pid_t process;
    pthread_t thread;
    struct raftkv_client *client; /* only the thread uses it */
    int wakes_thread;
    struct source wakes_program;

    pthread_mutex_t mutex; /* guards the rest, and the items of both lists */
    struct list leases, locks;
    struct raftkv_client *successor; /* has the program's newer members or login; or NULL */
    bool stops;

    struct keeper *next_inherited; /* see forget_inherited() */
};

/* ---- the thread ---- */

/* How long the program may take to react. A lock is in doubt for twice as long before it ends. */
static uint64_t grace(const struct kept_lease *lease) {
    return lease->terms.ttl_ms / 12;
}

/* The program may hold a mutex of stdio, or have filled the pipe of stderr. */
static _Noreturn void end_process(const struct kept_lock *lock) {
    const char *obstacle = lock->is_lost ? "" : lock->keeper->client->unreachable.message;
    struct pollfd errors = {.fd = STDERR_FILENO, .events = POLLOUT};
    char line[PIPE_BUF];

    snprintf(line, sizeof line, "raftkv: %.*s is lost. %s. %s%sEnding the process.\n",
             (int)MIN(strrchr(lock->key, '/') - lock->key, 1000), lock->key,
             lock->is_lost ? "Its key or its lease no longer exists"
                           : "Its lease could not be renewed in time",
             obstacle, *obstacle ? " " : "");
    if (poll(&errors, 1, 0) > 0)
        (void)fd_write(STDERR_FILENO, text_bytes(line));
    _exit(EX_TEMPFAIL);
}

static void renew(struct keeper *keeper, struct kept_lease *lease, uint64_t now) {
    const struct lease_terms *terms = &lease->terms;

    if (lease->adopted)
        *terms->confirmed_at = MAX(*terms->confirmed_at, session_confirmed_at(lease->adopted));
    if (lease->adopted && !raftkv_session_failure(lease->adopted))
        return;
    if (loop_is_due(&keeper->client->loop,
                    MAX(lease_renewal_due(terms), lease->adopted_at) + grace(lease), now)) {
        raftkv_session_free(lease->adopted);
        lease->adopted = session_adopt(keeper->client, terms);
        lease->adopted_at = now;
    }
}

static void watch_key(struct kept_lock *lock, uint64_t now) {
    struct raftkv_client *client = lock->keeper->client;

    if (lock->mirror && !raftkv_mirror_failure(lock->mirror)) {
        const struct raftkv_item *item = raftkv_mirror_get(lock->mirror, raftkv_text(lock->key));

        if (raftkv_mirror_revision(lock->mirror) > 0 &&
            (!item || item->create_revision != lock->token))
            lock->is_lost = true;
    } else if (loop_is_due(&client->loop, lock->mirror_at, now)) {
        raftkv_mirror_free(lock->mirror);
        lock->mirror = raftkv_mirror_new(client, raftkv_prefix(lock->key), NULL, NULL);
        lock->mirror_at = now + grace(lock->lease);
    }
}

static void guard(struct kept_lock *lock, uint64_t now) {
    struct loop *loop = &lock->keeper->client->loop;

    watch_key(lock, now);
    if (!lock->is_lost && !loop_is_due(loop, lease_certain_until(&lock->lease->terms), now)) {
        if (lock->doubted_at)
            lock->is_seen = false;
        lock->doubted_at = 0;
        return;
    }
    /* The thread may notice the doubt late, if the whole process was suspended. */
    lock->doubted_at = lock->doubted_at ?: MIN(now, lease_certain_until(&lock->lease->terms));
    if (lock->is_seen) {
        /* The program's own renewal may end the doubt. */
        loop_wake(loop, now + grace(lock->lease));
        return;
    }
    if (loop_is_due(loop, lock->doubted_at + grace(lock->lease), now))
        end_process(lock);
    eventfd_write(lock->keeper->wakes_program.fd, 1);
    loop_wake(loop, now + grace(lock->lease) / 2);
}

static void drop_lock(struct kept_lock *lock) {
    raftkv_mirror_free(lock->mirror);
    list_remove(&lock->entry);
    free(lock->key);
    free(lock);
}

static void drop_lease(struct kept_lease *lease) {
    raftkv_session_free(lease->adopted);
    list_remove(&lease->entry);
    free(lease);
}

/* A working connection is kept, because the program's new login may be meant for later ones. */
static bool client_works(struct keeper *keeper) {
    bool works = keeper->client->current;

    LIST_EACH (struct kept_lease, lease, &keeper->leases, entry)
        works &= !lease->adopted || !raftkv_session_failure(lease->adopted);
    LIST_EACH (struct kept_lock, lock, &keeper->locks, entry)
        works &= !lock->mirror || !raftkv_mirror_failure(lock->mirror);
    return works;
}

static void change_client(struct keeper *keeper) {
    LIST_EACH (struct kept_lock, lock, &keeper->locks, entry)
        raftkv_mirror_free(TAKE(lock->mirror));
    LIST_EACH (struct kept_lease, lease, &keeper->leases, entry)
        raftkv_session_free(TAKE(lease->adopted));
    raftkv_client_free(keeper->client);
    keeper->client = TAKE(keeper->successor);
}

/* Returns false if the thread is to end. */
static bool look_after_all(struct keeper *keeper) {
    const uint64_t now = loop_now();
    bool goes_on;

    pthread_mutex_lock(&keeper->mutex);
    if (keeper->successor && !client_works(keeper))
        change_client(keeper);
    LIST_EACH (struct kept_lock, lock, &keeper->locks, entry)
        if (!lock->is_removed && !lock->is_lost)
            lock->lease->is_needed = true;
    LIST_EACH (struct kept_lease, lease, &keeper->leases, entry) {
        const bool is_needed = lease->is_needed;

        lease->is_needed = false;
        if (lease->locks == 0)
            drop_lease(lease);
        else if (is_needed)
            renew(keeper, lease, now);
        else
            raftkv_session_free(TAKE(lease->adopted));
    }
    LIST_EACH (struct kept_lock, lock, &keeper->locks, entry) {
        if (lock->is_removed)
            drop_lock(lock);
        else
            guard(lock, now);
    }
    goes_on = !keeper->stops;
    pthread_mutex_unlock(&keeper->mutex);
    return goes_on;
}

static void *run(void *data) {
    struct keeper *keeper = data;

    while (look_after_all(keeper)) {
        struct pollfd entries[] = {
            {.fd = raftkv_client_descriptor(keeper->client), .events = POLLIN},
            {.fd = keeper->wakes_thread, .events = POLLIN}};

        poll(entries, 2, -1);
        eventfd_read(keeper->wakes_thread, &(eventfd_t){0});
        client_turn(keeper->client, 0);
    }
    return NULL;
}

/* ---- the program's side ---- */

static void on_woken(struct source *source, uint32_t) {
    eventfd_read(source->fd, &(eventfd_t){0});
}

static void deinit(struct keeper *keeper, struct raftkv_client *client) {
    if (keeper->client)
        raftkv_client_free(keeper->client);
    if (keeper->successor)
        raftkv_client_free(keeper->successor);
    loop_close(&client->loop, &keeper->wakes_program);
    if (keeper->wakes_thread >= 0)
        close(keeper->wakes_thread);
    free(keeper);
}

static int copy_client(struct raftkv_client **ret, struct raftkv_client *client) {
    int r = client_new_for_renewals(ret, client);

    if (r < 0)
        return r;
    (*ret)->follow_members = client->follow_members;
    return 0;
}

/* If the copy fails, the thread keeps its client. */
static void update(struct raftkv_client *client) {
    struct keeper *keeper = client->keeper;
    struct raftkv_client *copy;

    if (!keeper || keeper_is_inherited(client) || copy_client(&copy, client) < 0)
        return;
    pthread_mutex_lock(&keeper->mutex);
    if (keeper->successor)
        raftkv_client_free(keeper->successor);
    keeper->successor = copy;
    pthread_mutex_unlock(&keeper->mutex);
    eventfd_write(keeper->wakes_thread, 1);
}

/* Without TLS, a node judges a client by the account that has created its socket. So the thread's
 * socket is created before the program gets its lock, and may drop its privileges. */
static int dial_early(struct raftkv_client *copy, const struct raftkv_client *client) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;

    if (client->files.parsed)
        return 0;
    body.stale = true;
    client_call_new(copy, REQUEST_OF(MEMBERS, members, &body), copy->timeout_ms,
                    (struct receiver){.take = call_ignore});
    return client_turn(copy, 0);
}

static int start(struct raftkv_client *client) {
    struct keeper *keeper = xmalloc(sizeof *keeper);
    int r;

    *keeper = (struct keeper){
        .process = getpid(),
        .wakes_thread = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
        .wakes_program = {.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), .ready = on_woken},
        .mutex = PTHREAD_MUTEX_INITIALIZER,
    };
    list_init(&keeper->leases);
    list_init(&keeper->locks);
    if (keeper->wakes_thread < 0 || keeper->wakes_program.fd < 0)
        r = -errno;
    else
        r = loop_add(&client->loop, &keeper->wakes_program, EPOLLIN)
                ?: copy_client(&keeper->client, client) ?: dial_early(keeper->client, client) ?: thread_start(&keeper->thread, run, keeper);
    if (r < 0) {
        deinit(keeper, client);
        return r;
    }
    client->keeper = keeper;
    client->route_changed = update;
    return 0;
}

/* A forked child leaves its parent's keeper alone, since the thread may have been changing it.
 * It stays reachable, so that leak checkers do not report it. */
static void forget_inherited(struct raftkv_client *client, pid_t process) {
    static struct keeper *_Atomic inherited;

    if (!client->keeper || client->keeper->process == process)
        return;
    client->keeper->next_inherited = atomic_exchange(&inherited, client->keeper);
    client->keeper = NULL;
    client->all_locks_due = true;
}

static struct kept_lease *find_lease(struct keeper *keeper, struct lease_terms terms) {
    struct kept_lease *added;

    LIST_EACH (struct kept_lease, lease, &keeper->leases, entry) {
        if (lease->locks > 0 && lease->terms.confirmed_at == terms.confirmed_at)
            return lease;
    }
    added = xcalloc(1, sizeof *added);
    added->terms = terms;
    list_append(&keeper->leases, &added->entry);
    return added;
}

int keeper_add(struct raftkv_session *session, const char *key, uint64_t token,
               struct kept_lock **ret) {
    struct raftkv_client *client = session_client(session);
    int r = client->keeper ? 0 : start(client);
    struct keeper *keeper = client->keeper;
    struct kept_lock *lock;

    if (r < 0)
        return r;
    *ret = lock = xmalloc(sizeof *lock);
    *lock = (struct kept_lock){.keeper = keeper, .key = xstrdup(key), .token = token};
    pthread_mutex_lock(&keeper->mutex);
    lock->lease = find_lease(keeper, session_terms(session));
    lock->lease->locks++;
    lock->mirror_at = loop_now() + grace(lock->lease);
    eventfd_write(keeper->wakes_thread, 1);
    list_append(&keeper->locks, &lock->entry);
    pthread_mutex_unlock(&keeper->mutex);
    return 0;
}

struct kept_lock *keeper_remove(struct kept_lock *lock) {
    struct keeper *keeper = lock ? lock->keeper : NULL;

    if (!keeper || keeper->process != getpid())
        return NULL;
    pthread_mutex_lock(&keeper->mutex);
    lock->is_removed = true;
    if (--lock->lease->locks == 0 || lock->mirror)
        eventfd_write(keeper->wakes_thread, 1);
    if (!lock->mirror)
        drop_lock(lock);
    pthread_mutex_unlock(&keeper->mutex);
    return NULL;
}

bool keeper_has(const struct kept_lock *lock, const struct raftkv_client *client) {
    return lock && lock->keeper == client->keeper;
}

void keeper_note_lost(struct kept_lock *lock) {
    if (!lock)
        return;
    lock->is_lost = true;
    eventfd_write(lock->keeper->wakes_thread, 1);
}

void keeper_note_answer(struct kept_lock *lock, bool is_held) {
    if (lock)
        lock->is_seen = !is_held;
}

bool keeper_knows_loss(const struct kept_lock *lock) {
    return lock && lock->is_lost;
}

bool keeper_is_inherited(const struct raftkv_client *client) {
    return client->keeper && client->keeper->process != getpid();
}

void keeper_turn(struct raftkv_client *client) {
    forget_inherited(client, client->process);
}

void keeper_stop(struct raftkv_client *client) {
    struct keeper *keeper;

    forget_inherited(client, getpid());
    if (!(keeper = TAKE(client->keeper)))
        return;
    pthread_mutex_lock(&keeper->mutex);
    keeper->stops = true;
    pthread_mutex_unlock(&keeper->mutex);
    eventfd_write(keeper->wakes_thread, 1);
    pthread_join(keeper->thread, NULL);
    deinit(keeper, client);
}
