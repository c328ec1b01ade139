/*
 * Fuzzes the parser of InitialCluster=, and how one node agrees on the initial cluster with other
 * nodes that report arbitrary states.
 *
 * Input: 1 byte. If it is even, the rest is a value of the setting. If it is odd, the rest is a
 * sequence of answers, each a variation of an earlier state.
 */
#include "fuzz.h"
#include "node/forming/agreement.h"

static void take_setting(struct input *input) {
    _cleanup_free_ char *text = xcalloc(1, input->size + 1);
    struct initial_cluster cluster, again;
    char sorted[INITIAL_CLUSTER_SIZE];

    if (input->size > 0)
        memcpy(text, input->data, input->size);
    if (initial_cluster_parse(text, &cluster) < 0)
        return;
    initial_cluster_format(&cluster, sorted);
    check(initial_cluster_parse(sorted, &again) == 0);
    check(again.count == cluster.count && again.checksum == cluster.checksum &&
          again.checksum != 0);
}

static void vary(struct identity *node, const struct identity *nodes, struct input *input) {
    struct formation *formation = &node->formation;
    uint64_t *const numbers[] = {&formation->list,        &formation->promised,
                                 &formation->accepted,    &formation->proposed_id,
                                 &formation->existing_id, &node->cluster_id,
                                 &node->member_id};
    uint8_t kind = take_byte(input) % 11, value = take_byte(input);

    if (kind < sizeof numbers / sizeof *numbers)
        *numbers[kind] = value < 0xf0 ? value : UINT64_MAX >> (value - 0xf0);
    else if (kind == 7)
        *formation = nodes[0].formation;
    else if (kind == 8)
        formation->configuration[value] = take_byte(input);
    else if (kind == 9)
        formation->size = value;
    else
        memmove(node->client_address,
                value & 4 ? nodes[value % 3].peer_address : nodes[value % 3].client_address,
                sizeof node->client_address);
    node->member_id = node->member_id ?: 1; /* as hello_get_identity() ensures */
}

/* Advances the agreement by one step, as formation.c does. */
static void step(const struct agreement *agreement, struct identity *self, bool starts_ballot) {
    struct formation next = self->formation;
    const char *reason;

    agreement_learn(agreement, &next);
    if (next.existing_id == 0 && !agreement_find_dissenter(agreement) &&
        !agreement_find_conflict(agreement, &reason)) {
        agreement_vote(agreement, 77, &next);
        if (starts_ballot)
            agreement_start_ballot(agreement, &next);
    }
    check(agreement_is_valid(&agreement->list, &next) && next.promised >= self->formation.promised);
    check(self->formation.existing_id == 0 || next.existing_id == self->formation.existing_id);
    self->formation = next;
}

static void take_answers(struct input *input) {
    struct agreement agreement = {.self = 0};
    struct identity nodes[3];

    check(initial_cluster_parse("a=a:2 b=b:2 c=c:2", &agreement.list) == 0);
    for (size_t i = 0; i < 3; i++) {
        nodes[i] =
            (struct identity){.member_id = 100 + i, .formation.list = agreement.list.checksum};
        strcpy(nodes[i].name, agreement.list.members[i].name);
        strcpy(nodes[i].peer_address, agreement.list.members[i].address);
        strcpy(stpcpy(nodes[i].client_address, nodes[i].name), ":1");
    }
    agreement.nodes[0] = &nodes[0];
    while (input->size > 0) {
        uint8_t flags = take_byte(input);
        size_t place = 1 + (flags & 1);

        vary(&nodes[place], nodes, input);
        agreement.nodes[place] =
            !(flags & 2) && agreement_takes(&agreement.list, place, &nodes[place]) ? &nodes[place]
                                                                                   : NULL;
        step(&agreement, &nodes[0], flags & 4);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct input input = {data, size};

    if (take_byte(&input) % 2 == 0)
        take_setting(&input);
    else
        take_answers(&input);
    return 0;
}
