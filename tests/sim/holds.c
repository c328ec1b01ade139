#include "holds.h"

#include <inttypes.h>

#include "answers.h"
#include "clients.h"
#include "node/parts.h"
#include "service/core/core.h"
#include "service/position.h"
#include "store/state/state_internal.h"

enum { HOLDERS = 3, READS_MAX = 12 };

struct holder {
    struct happening happening;
    struct machine *machine; /* NULL: it holds nothing */
    struct kv_pin pin;
    bool was_pinned;
    uint64_t installed; /* the index of the node's last snapshot when the hold began */
    uint64_t reads_left;
    bool accepted; /* a read has succeeded, so the hold came before any compaction */
    Raftkv__V1__ListRequest list;
    Raftkv__V1__Request request;
};

static struct {
    struct holder holders[HOLDERS];
    bool stopping;
    uint64_t count;
} all;

static void release(struct holder *holder) {
    kv_pin_release(&holder->pin);
    holder->machine = NULL;
}

static void acquire(struct holder *holder) {
    struct machine *machine = clients_choose_machine();
    uint64_t revision = machine ? service_position(node_service(machine->node)).applied : 0;

    if (revision == 0)
        return;
    record("revision %" PRIu64 " is held on %s", revision, machine->name);
    *holder = (struct holder){
        .machine = machine,
        .installed = state_installed_index(machine->node->state),
        .reads_left = chance_between(1, READS_MAX),
        .list = RAFTKV__V1__LIST_REQUEST__INIT,
        .request = RAFTKV__V1__REQUEST__INIT,
    };
    holder->list.revision = revision;
    holder->list.stale = true;
    holder->request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
    holder->request.list = &holder->list;
    service_pin(node_service(machine->node), &holder->pin, revision);
    holder->was_pinned = holder->pin.revision != 0;
}

static void check_response(struct holder *holder, const Raftkv__V1__Response *response) {
    const struct state *state = holder->machine->node->state;
    bool has_expired = holder->was_pinned && holder->pin.revision == 0;
    uint64_t rest;

    if (!response->error) {
        answers_check(&holder->request, false, answers_first_page(&holder->list), response, &rest);
        holder->accepted = true;
        all.count += holder->list.revision < state_floor(state);
    } else if (response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED) {
        must(!holder->accepted || has_expired || state_installed_index(state) != holder->installed,
             "%s has compacted revision %" PRIu64 ", which is held", holder->machine->name,
             holder->list.revision);
        holder->reads_left = 0;
    }
}

static void next(struct happening *happening);

static void pause_holder(struct holder *holder) {
    world_after(chance_between(MS, 2 * SECOND), &holder->happening, next);
}

static void told(void *data, const Raftkv__V1__Response *response) {
    if (response)
        check_response(data, response);
    pause_holder(data);
}

static void next(struct happening *happening) {
    struct holder *holder = container_of(happening, struct holder, happening);
    struct machine *machine;

    if (!holder->machine && all.stopping)
        return;
    if (!holder->machine)
        acquire(holder);
    machine = holder->machine;
    if (!machine || !machine_up(machine)) {
        pause_holder(holder);
    } else if (holder->reads_left == 0 || all.stopping) {
        release(holder);
        pause_holder(holder);
        machine_turn(machine);
    } else {
        holder->reads_left--;
        (holder->accepted ? clients_ask_held : clients_ask)(
            machine, requests_copy(&holder->request), 3 * SECOND, told, holder);
    }
}

void holds_start(uint64_t seed) {
    for (unsigned i = 0; seed % 5 == 0 && i < HOLDERS; i++)
        pause_holder(&all.holders[i]);
}

void holds_stop(void) {
    all.stopping = true;
}

void holds_lose(struct machine *machine) {
    for (unsigned i = 0; i < HOLDERS; i++)
        if (all.holders[i].machine == machine)
            release(&all.holders[i]);
}

/* Whether the node pins a past revision. The latest one does not count: watches always pin it. */
static bool has_old_pin(const struct node *node) {
    uint64_t oldest = kv_pins_oldest(&node->service->pinning.pins);

    return (oldest != 0 && oldest < service_position(node->service).applied) ||
           state_lower_to_pin(node->state, state_floor(node->state)) < state_floor(node->state);
}

bool holds_remain(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (machine_up(&machines[i]) && has_old_pin(machines[i].node))
            return true;
    return false;
}

uint64_t holds_count(void) {
    return all.count;
}
