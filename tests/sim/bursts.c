#include "bursts.h"

#include "clients.h"
#include "node/node.h"
#include "proto/bytes.h"
#include "rights.h"
#include "service/core/clients.h"
#include "service/core/core.h"

enum { BURST_WRITES = 24, OVERTAKING_MAX = 8, EXTRA_READS = 50 };

static struct {
    struct happening happening;
    bool stopping, wants_reads, sending_reads;
    uint64_t writes;

    /* Of the current burst: */
    struct machine *machine; /* NULL: there is none */
    struct service_client busy, other;
    uint64_t term; /* the machine's term, if it was a serving leader at the start; otherwise 0 */
    size_t unanswered, applied;
} all;

/* Builds a write that many comparisons make large. The first comparison is false, so the write
 * changes nothing. */
static Raftkv__V1__Request *large_write(void) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__TransactionRequest outer = RAFTKV__V1__TRANSACTION_REQUEST__INIT, inner = outer;
    Raftkv__V1__TransactionOperation nested = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation last = nested, *operations[] = {&nested, &last};
    Raftkv__V1__Compare compare = RAFTKV__V1__COMPARE__INIT;
    Raftkv__V1__Compare *compares[OPERATIONS_OF_TRANSACTION_MAX];
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;

    compare.range = &range;
    compare.target_case = RAFTKV__V1__COMPARE__TARGET_VERSION;
    compare.relation = RAFTKV__V1__RELATION__RELATION_LESS;
    for (size_t i = 0; i < OPERATIONS_OF_TRANSACTION_MAX; i++)
        compares[i] = &compare;
    delete.key = bytes_field_of("k00");
    last.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
    last.delete_ = &delete;
    nested.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION;
    nested.transaction = &inner;
    outer.compares = inner.compares = compares;
    outer.n_compares = inner.n_compares = OPERATIONS_OF_TRANSACTION_MAX;
    outer.operations = operations;
    outer.n_operations = 2;
    request.body_case = RAFTKV__V1__REQUEST__BODY_TRANSACTION;
    request.transaction = &outer;
    return requests_copy(&request);
}

static uint64_t serving_term(const struct machine *machine) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    return view.serving ? view.term : 0;
}

static bool has_error(const Raftkv__V1__Response *response, enum error_code code) {
    return response && response->error && (int)response->error->code == (int)code;
}

static void write_answered(void *connection, const Raftkv__V1__Response *response) {
    all.unanswered--;
    if (!has_error(response, ERROR_COMPARE_FAILED))
        return;
    if (connection == &all.busy)
        all.applied++;
    else if (all.term != 0 && serving_term(all.machine) == all.term)
        must(all.applied <= OVERTAKING_MAX,
             "a write on %s waited for %zu large writes of another connection", all.machine->name,
             all.applied);
}

static void read_answered(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    all.unanswered--;
    must(!all.sending_reads || !has_error(response, ERROR_BUSY),
         "a read above the user's quota was refused");
}

static void send_write(struct service_client *connection) {
    all.writes++;
    all.unanswered++;
    clients_ask_on(all.machine, connection, &(struct asker){.machine = true}, large_write(),
                   5 * SECOND, write_answered, connection);
}

static void send_reads(void) {
    const struct asker user = rights_asker(1);

    all.wants_reads = false;
    all.sending_reads = true;
    for (size_t i = 0; i < USER_REQUESTS_MAX + EXTRA_READS; i++) {
        Raftkv__V1__Request *request = requests_get(0, 0);

        request->get->stale = true;
        all.unanswered++;
        clients_ask_on(all.machine, &all.busy, &user, request, SECOND, read_answered, NULL);
    }
    all.sending_reads = false;
}

static void describe(struct service_client *client, struct client_description *ret) {
    (void)client;
    ret->interface = "TCP";
}

static void send_burst(struct machine *machine) {
    struct service *service = node_service(machine->node);

    record("a burst is sent to %s", machine->name);
    all.machine = machine;
    all.term = serving_term(machine);
    all.applied = 0;
    service_client_open(service, &all.busy, describe, NULL);
    service_client_open(service, &all.other, describe, NULL);
    for (size_t i = 0; i < BURST_WRITES; i++)
        send_write(&all.busy);
    send_write(&all.other);
    if (all.wants_reads && !kv_access_is_open(service->access))
        send_reads();
    machine_turn(machine);
}

static void close_connections(void) {
    service_client_close(node_service(all.machine->node), &all.busy);
    service_client_close(node_service(all.machine->node), &all.other);
    all.machine = NULL;
}

static void next(struct happening *happening) {
    if (all.machine && all.unanswered == 0)
        close_connections();
    if (!all.machine && all.stopping)
        return;
    if (!all.machine) {
        struct machine *machine = clients_choose_machine();

        if (machine)
            send_burst(machine);
    }
    world_after(chance_between(SECOND, 5 * SECOND), happening, next);
}

void bursts_start(uint64_t seed) {
    all.wants_reads = true;
    if (seed % 5 == 2)
        world_after(SECOND, &all.happening, next);
}

void bursts_stop(void) {
    all.stopping = true;
}

void bursts_lose(struct machine *machine) {
    if (all.machine == machine)
        close_connections();
}

uint64_t bursts_writes(void) {
    return all.writes;
}

bool bursts_leave_work(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct write_queue *queue;

        if (!machine_up(&machines[i]))
            continue;
        queue = &node_service(machines[i].node)->write_queue;
        if (queue->count > 0 || queue->work > 0 || queue->has_large)
            return true;
    }
    return false;
}
