#include "service/core/load.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "metrics/statistics.h"
#include "proto/before_login.h"
#include "service/core/clients.h"
#include "service/core/core.h"

/* The estimated work of each activity; only the proportions matter. A write costs more because its
 * bytes are replicated, logged and merged. */
enum {
    REQUEST_WORK = 64,
    WRITE_WORK = 192,
    EVENT_WORK = 16,
    CONNECTION_WORK = KV_SLICE_WORK / 2,
    RECEIVED_BYTES_PER_WORK = 16,
    READ_BYTES_PER_WORK = 128,
};

enum { BUCKET_SIZE = 8 }; /* the number of slots of the table in which a given name can be stored */

/* ---- periods ---- */

static void advance(struct user_load *user, uint64_t now) {
    for (size_t i = 0; i < LOAD_PERIODS && now >= user->period_end; i++) {
        memmove(user->periods + 1, user->periods, sizeof user->periods - sizeof *user->periods);
        user->periods[0] = (struct load_counts){0};
        user->period_end += LOAD_PERIOD_MS;
    }
    if (now >= user->period_end)
        user->period_end = now + LOAD_PERIOD_MS;
}

struct load_counts load_recent(struct user_load *user, uint64_t now) {
    struct load_counts sum = {0};

    advance(user, now);
    for (size_t i = 0; i < LOAD_PERIODS; i++) {
        sum.work += user->periods[i].work;
        sum.requests += user->periods[i].requests;
        sum.received_bytes += user->periods[i].received_bytes;
        sum.read_bytes += user->periods[i].read_bytes;
        sum.refused_writes += user->periods[i].refused_writes;
    }
    return sum;
}

/* ---- the table ---- */

/* FNV-1a. */
static uint32_t hash_text(uint32_t hash, const char *text) {
    for (; *text; text++)
        hash = (hash ^ (uint8_t)*text) * 16777619U;
    return hash;
}

static struct user_load **bucket_of(struct user_load **table, const char *name,
                                    const char *address) {
    size_t hash = hash_text(hash_text(2166136261U, name), address);

    return &table[hash % (LOAD_USERS_MAX / BUCKET_SIZE) * BUCKET_SIZE];
}

/* Returns the bucket's entry with the least recent work. Idle connections count as work, so that a
 * client that leaks connections stays visible. */
static struct user_load *find_quietest(struct user_load **bucket, uint64_t now) {
    struct user_load *quietest = bucket[0];
    uint64_t least = UINT64_MAX;

    for (size_t i = 0; i < BUCKET_SIZE; i++) {
        uint64_t work = load_recent(bucket[i], now).work + bucket[i]->connections * REQUEST_WORK;

        if (work < least) {
            least = work;
            quietest = bucket[i];
        }
    }
    return quietest;
}

static struct user_load *find_or_add(struct user_load **table, const char *name,
                                     const struct load_source *source, uint64_t now) {
    struct user_load **bucket = bucket_of(table, name, source->address), *user;
    size_t i;

    for (i = 0; i < BUCKET_SIZE && bucket[i]; i++)
        if (strcmp(bucket[i]->name, name) == 0 && bucket[i]->source.member == source->member &&
            strcmp(bucket[i]->source.address, source->address) == 0)
            return bucket[i];
    if (i < BUCKET_SIZE)
        user = bucket[i] = xcalloc(1, sizeof *user);
    else
        user = find_quietest(bucket, now);
    *user = (struct user_load){
        .source = *source, .generation = user->generation + 1, .period_end = now + LOAD_PERIOD_MS};
    memcpy(user->name, name, strnlen(name, USER_NAME_MAX));
    return user;
}

static struct user_load *find_user(struct loads *loads, const char *name, uint64_t now) {
    return find_or_add(loads->users, name, &(struct load_source){0}, now);
}

/* Finds or adds the entry of a user's machine. `from` has the same meaning as in struct call. */
static struct user_load *find_machine(struct loads *loads, const struct user_load *user,
                                      const char *address, uint64_t from, uint64_t now) {
    bool is_local = !address[0] || strcmp(address, "127.0.0.1") == 0 || strcmp(address, "::1") == 0;
    struct load_source source = {.is_local = is_local, .member = is_local ? from : 0};
    struct user_load *machine;

    strcpy(source.address, address);
    machine = find_or_add(loads->machines, user->name, &source, now);
    advance(machine, now);
    return machine;
}

void loads_deinit(struct loads *loads) {
    for (size_t i = 0; i < LOAD_USERS_MAX; i++) {
        free(TAKE(loads->users[i]));
        free(TAKE(loads->machines[i]));
    }
}

/* ---- whose load it is ---- */

/* Returns NULL if the entry has been reused. */
static struct user_load *resolve(struct load_reference reference) {
    return reference.entry && reference.entry->generation == reference.generation ? reference.entry
                                                                                  : NULL;
}

const struct user_load *load_of_client(const struct service_client *client) {
    return resolve(client->load);
}

void load_forget_client(struct service_client *client) {
    if (load_of_client(client))
        client->load.entry->connections--;
    client->load.entry = NULL;
}

/* Returns the name under which the caller's load is counted; it is empty for D-Bus. An unverified
 * user name is replaced by the address, so that the real user is not blamed. */
static const char *name_of(const struct asker *asker) {
    return asker->user[0] && asker->password_revision != PASSWORD_UNVERIFIED ? asker->user
                                                                             : asker->address;
}

static struct user_load *find_local_user(struct service *service, const struct asker *asker,
                                         uint64_t now) {
    const struct kv_user *user;
    char name[sizeof "account 4294967295"];

    if (asker->machine)
        return find_user(&service->loads, "root", now);
    user = service->authorizer->find_user(service->access, asker);
    if (user)
        return find_user(&service->loads, user->stored->user->name, now);
    snprintf(name, sizeof name, "account %u", asker->account);
    return find_user(&service->loads, asker->account > 0 ? name : "nobody", now);
}

static struct user_load *look_up(struct service *service, const struct asker *asker,
                                 const char *name, uint64_t now) {
    struct user_load *user =
        name[0] ? find_user(&service->loads, name, now) : find_local_user(service, asker, now);

    advance(user, now);
    return user;
}

/* Points the connection to the entries of its user and its machine. */
static void attach(struct service *service, struct service_client *client,
                   const struct asker *asker, const char *name, uint64_t now) {
    struct user_load *user = look_up(service, asker, name, now);
    struct user_load *machine = find_machine(&service->loads, user, asker->address, 0, now);

    if (!client->load.entry && asker->address[0]) {
        user->periods[0].work += CONNECTION_WORK;
        machine->periods[0].work += CONNECTION_WORK;
    }
    load_forget_client(client);
    client->load = (struct load_reference){user, user->generation};
    client->machine_load = (struct load_reference){machine, machine->generation};
    user->connections++;
}

static bool is_current(struct load_reference reference, uint64_t now) {
    return resolve(reference) && now < reference.entry->period_end;
}

/* Adds work to the connection, its machine and its user. Returns the user's current period, in
 * which the caller updates the other counters. */
static inline struct load_counts *add_work(struct service *service, struct service_client *client,
                                           const struct asker *asker, const char *name,
                                           uint64_t work, uint64_t now) {
    if (!is_current(client->load, now) || !is_current(client->machine_load, now) ||
        strcmp(client->load.entry->name, name) != 0)
        attach(service, client, asker, name, now);
    client->current.work += work;
    client->machine_load.entry->periods[0].work += work;
    client->load.entry->periods[0].work += work;
    return &client->load.entry->periods[0];
}

/* Subtracts up to `cost` from the last two periods of an entry, which may be NULL. Returns the
 * amount subtracted. */
static uint64_t refund(struct user_load *entry, uint64_t cost) {
    uint64_t refunded = 0;

    for (size_t i = 0; entry && i < 2; i++) {
        uint64_t part = MIN(cost - refunded, entry->periods[i].work);

        entry->periods[i].work -= part;
        refunded += part;
    }
    return refunded;
}

/* Called after a login. Subtracts the cost of setting up the connection from the address or
 * certificate that it was charged to, and returns the amount subtracted. */
static uint64_t refund_setup(const struct service_client *client, uint64_t now) {
    uint64_t cost;

    if (!load_of_client(client) || now >= client->opened + LOAD_PERIOD_MS)
        return 0;
    cost = CONNECTION_WORK + MIN(client->requests - 1, REQUESTS_BEFORE_LOGIN) * REQUEST_WORK;
    refund(resolve(client->machine_load), cost);
    return refund(client->load.entry, cost);
}

/* ---- counting ---- */

static bool is_refusal(enum error_code code) {
    return code == ERROR_NO_SPACE || code == ERROR_BUSY || code == ERROR_TOO_LARGE ||
           code == ERROR_UNAUTHENTICATED || code == ERROR_PERMISSION_DENIED;
}

/* The node that received a forwarded request has already counted it. Count it here only if it
 * caused more work than an ordinary write, because the receiving node cannot know of that work. */
static void count_forwarded(const struct call *call, const char *name, uint64_t work,
                            uint64_t now) {
    const struct asker *asker = &call->caller.asker;
    bool is_from_bus = asker->machine || asker->account > 0;
    struct user_load *user;

    if (work <= WRITE_WORK || !(name[0] || is_from_bus))
        return;
    user = look_up(call->service, asker, name, now);
    user->periods[0].work += work;
    user->periods[0].read_bytes += call->cost.read_bytes;
    if (asker->address[0] || is_from_bus)
        find_machine(&call->service->loads, user, asker->address, call->from, now)
            ->periods[0]
            .work += work;
}

void load_count_call(const struct call *call, const Raftkv__V1__Response *response, uint64_t now) {
    uint64_t work = call->cost.work + call->cost.read_bytes / READ_BYTES_PER_WORK;
    uint64_t received = call->bytes - sizeof *call;
    bool logged_in = response && response->body_case == RAFTKV__V1__RESPONSE__BODY_AUTHENTICATE;
    const char *name = logged_in ? response->authenticate->user : name_of(&call->caller.asker);
    struct load_counts *counts;

    if (!call->caller.client) {
        if (call->from)
            count_forwarded(call, name, work, now);
        return;
    }
    if (logged_in)
        work += refund_setup(call->caller.client, now);
    work += call->writes ? WRITE_WORK + received / RECEIVED_BYTES_PER_WORK : REQUEST_WORK;
    counts = add_work(call->service, call->caller.client, &call->caller.asker, name, work, now);
    /* Do not charge the hash of a correct password to the machine. The hash is computed once for
     * all machines of the user (auth/verified.h). The first machine that logs in must not appear
     * busier than a machine that polls. */
    if (logged_in)
        refund(call->caller.client->machine_load.entry, call->cost.work);
    counts->requests++;
    counts->received_bytes += received;
    counts->read_bytes += call->cost.read_bytes;
    if (call->writes && response && response->error)
        counts->refused_writes += is_refusal((enum error_code)response->error->code);
}

void load_count_watch_request(struct service *service, struct service_client *client,
                              const struct asker *asker, uint64_t now) {
    add_work(service, client, asker, name_of(asker), REQUEST_WORK, now)->requests++;
}

static size_t size_of(const Raftkv__V1__KeyValue *item) {
    return item ? item->key.len + item->value.len : 0;
}

void load_count_events(struct service *service, struct service_client *client,
                       const struct asker *asker, const Raftkv__V1__WatchResponse *response,
                       uint64_t now) {
    uint64_t bytes = 0, work;

    for (size_t i = 0; i < response->n_events; i++)
        bytes += size_of(response->events[i]->item) + size_of(response->events[i]->previous);
    work = (response->n_events + 1) * EVENT_WORK + bytes / READ_BYTES_PER_WORK;
    client_advance_window(client, now);
    add_work(service, client, asker, name_of(asker), work, now)->read_bytes += bytes;
}

void loads_add_statistics(struct service *service, struct statistics *statistics) {
    uint64_t now = service->host->now(service->host);

    for (size_t i = 0; i < LOAD_USERS_MAX; i++) {
        struct user_load *user = service->loads.users[i];
        struct load_counts recent;

        if (!user || !kv_find_user(service->access, user->name))
            continue;
        recent = load_recent(user, now);
        if (recent.work == 0)
            continue;
        statistics_add(statistics, STATISTIC_USER_COST, user->name, load_microseconds(recent.work));
        statistics_add(statistics, STATISTIC_USER_REFUSED_WRITES, user->name,
                       recent.refused_writes);
    }
}
