/* Lists this node's client connections, and the load that each user causes on all members. */
#include <sys/param.h>

#include "base/memory.h"
#include "service/auth/audit.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/monitor/monitor.h"
#include "service/monitor/user_loads.h"

/* The maximum keeps a response within the number of fields that clients decode. */
enum { LISTED_DEFAULT = 1000, LISTED_MAX = 5000 };
enum { MEMBER_ANSWER_MS = 2000 };
enum { MEMBER_ROWS_MAX = 2 * LOAD_USERS_MAX }; /* a member's users and their machines */

/* The state of a call. */
struct load_collection {
    struct user_loads users;
    size_t count, awaited;
    struct {
        char *name;        /* NULL once the member's load is included */
        uint64_t question; /* the id from forward_send() of the request in flight; 0: none */
    } members[MEMBERS_MAX];
};

/* ---- connections ---- */

struct ranked {
    struct service_client *client;
    uint64_t user_cost, work, rate;
};

static int descending(uint64_t a, uint64_t b) {
    return (a < b) - (a > b);
}

static int compare(const void *first, const void *second) {
    const struct ranked *a = first, *b = second;

    return descending(a->user_cost, b->user_cost) ?: descending(a->work, b->work)
               ?: descending(a->client->watches + a->client->lease_count,
                             b->client->watches + b->client->lease_count)
                      ?: descending(a->client->requests, b->client->requests);
}

/* Ranks connections by their user's load first. Otherwise a load that is spread over many
 * connections would rank low. */
static struct ranked *rank(struct service *service, const struct user_loads *users, uint64_t now,
                           size_t *ret_count) {
    struct ranked *all = xcalloc(list_count(&service->clients), sizeof *all);
    size_t count = 0;

    LIST_EACH (struct service_client, client, &service->clients, link) {
        const struct user_load *user = load_of_client(client);

        client_advance_window(client, now);
        all[count++] = (struct ranked){
            .client = client,
            .user_cost = user ? user_loads_cost(users, user->name) : 0,
            .work = client->previous.work + client->current.work,
            .rate = client_rate(client, now),
        };
    }
    qsort(all, count, sizeof *all, compare);
    *ret_count = count;
    return all;
}

static Raftkv__V1__ClientConnection *describe(const struct service *service,
                                              const struct ranked *ranked, uint64_t now) {
    struct service_client *client = ranked->client;
    struct client_description description = {0};
    Raftkv__V1__ClientConnection *row = xmalloc(sizeof *row);
    struct audit_name user;

    client->describe(client, &description);
    user = audit_name_of(service, &description.asker);
    raftkv__v1__client_connection__init(row);
    row->interface = xstrdup(description.interface);
    row->address = xstrdup(description.address);
    row->user = xstrdup(user.text);
    row->connected_ms = now - client->opened;
    row->requests = client->requests;
    row->requests_per_minute = ranked->rate;
    row->received_bytes = description.received;
    row->sent_bytes = description.sent;
    row->watches = client->watches;
    row->leases = client->lease_count;
    row->needs_login = description.asker.objection != NULL;
    return row;
}

static void add_connections(struct service *service, const struct user_loads *users, size_t limit,
                            Raftkv__V1__ClientsResponse *body) {
    uint64_t now = service->host->now(service->host);
    size_t count;
    _cleanup_free_ struct ranked *all = rank(service, users, now, &count);

    body->total = count;
    body->n_clients = MIN(count, limit);
    body->clients = xcalloc(body->n_clients, sizeof *body->clients);
    for (size_t i = 0; i < body->n_clients; i++)
        body->clients[i] = describe(service, &all[i], now);
}

/* ---- the call ---- */

/* Answers the call. If the request came from another member, the response has the rows of all users
 * and machines, and no connections. */
static void answer(struct call *call) {
    Raftkv__V1__ClientsResponse body = RAFTKV__V1__CLIENTS_RESPONSE__INIT;
    size_t limit = call->request->clients->limit ?: LISTED_DEFAULT;
    struct load_collection *collection = call->state;
    char *missing[MEMBERS_MAX];
    _cleanup_free_ Raftkv__V1__UserLoad *summaries = NULL;
    Raftkv__V1__UserLoad *listed[LOAD_USERS_MAX];

    user_loads_add_own(&collection->users, call->service);
    user_loads_sort(&collection->users);
    body.counts_users = true;
    body.users = collection->users.rows;
    body.n_users = collection->users.count;
    body.missing_members = missing;
    for (size_t i = 0; i < collection->count; i++)
        if (collection->members[i].name)
            missing[body.n_missing_members++] = collection->members[i].name;
    if (!call->from) {
        summaries = user_loads_summarize(&collection->users);
        body.users = listed;
        body.n_users = MIN(collection->users.user_count, MIN(limit, LOAD_USERS_MAX));
        for (size_t i = 0; i < body.n_users; i++)
            listed[i] = &summaries[i];
        add_connections(call->service, &collection->users, limit, &body);
    }
    call_answer(call, RESPONSE_OF(CLIENTS, clients, &body));
    for (size_t i = 0; i < body.n_clients; i++)
        raftkv__v1__client_connection__free_unpacked(body.clients[i], NULL);
    free(body.clients);
}

static void release_collection(void *state) {
    struct load_collection *collection = state;

    for (size_t i = 0; i < collection->count; i++)
        free(collection->members[i].name);
    user_loads_deinit(&collection->users);
}

static void stop_collecting(struct call *call) {
    const struct load_collection *collection = call->state;

    for (size_t i = 0; i < collection->count; i++)
        if (collection->members[i].question)
            forward_forget(call->service, collection->members[i].question);
    call->service->monitor->load_collections--;
}

static void member_answered(struct call *call, size_t seat, const Raftkv__V1__Response *response) {
    struct load_collection *collection = call->state;

    collection->members[seat].question = 0;
    if (response && !response->error && response->clients->counts_users) {
        free(TAKE(collection->members[seat].name));
        for (size_t i = 0; i < MIN(response->clients->n_users, MEMBER_ROWS_MAX); i++)
            user_loads_add(&collection->users, response->clients->users[i]);
    }
    if (--collection->awaited == 0)
        answer(call);
}

static void ask_members(struct call *call) {
    static const struct phase phase = {.name = "collecting the load",
                                       .leave = stop_collecting,
                                       .expire = answer,
                                       .answered = member_answered};
    struct service *service = call->service;
    const struct configuration *configuration = member_configuration(service->member);
    Raftkv__V1__ClientsRequest body = RAFTKV__V1__CLIENTS_REQUEST__INIT;
    uint64_t left = call_time_left(call), timeout = MIN(left / 2 + 1, MEMBER_ANSWER_MS);
    bool may_ask = service->monitor->load_collections++ < CLUSTER_STATUS_MAX;
    struct load_collection *collection = call->state;

    call->phase = &phase;
    call_move_deadline(call, service->host->now(service->host) + timeout);
    collection->count = configuration->count;
    for (size_t i = 0; i < configuration->count; i++) {
        const struct server *server = &configuration->servers[i];

        if (server->id == service->identity->member_id || server->reserved_role != MEMBER_NONE)
            continue;
        collection->members[i].name = xstrdup(server->name);
        if (!may_ask || !service->host->linked(service->host, server->id))
            continue;
        collection->members[i].question =
            forward_send(call, REQUEST_OF(CLIENTS, clients, &body), timeout, server->id, i);
        collection->awaited++;
    }
}

static void execute_clients(struct call *call) {
    const struct load_collection *collection = call->state;

    if (!call->from)
        ask_members(call);
    if (collection->awaited == 0)
        answer(call);
}

static int validate_clients(const Raftkv__V1__Request *request, struct failure *failure) {
    if (request->clients->limit > LISTED_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The limit is too high; at most %d connections can be listed.",
                           LISTED_MAX);
    return 0;
}

const struct request_handler client_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_CLIENTS,
        .state_size = sizeof(struct load_collection),
        .release = release_collection,
        .needs = NEEDS_INSPECTOR,
        .validate = validate_clients,
        .execute = execute_clients,
    },
    {0},
};
