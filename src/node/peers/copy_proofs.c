/*
 * copy_proofs: proves that an incarnation runs on a copy, and remembers that. A clone that has
 * taken over its original's address looks like a restart, and would be admitted as soon as a member
 * has no link to the original.
 *
 * 1. A member meets a new incarnation while it has a link to the earlier one. It sends the new
 *    incarnation's nonce over that link.
 * 2. The earlier incarnation writes the nonce to its file `runs`. The nonce did not exist before
 *    the new incarnation started, so both run at once, and each has a data directory. After a real
 *    restart the earlier process cannot get that far, however late its messages arrive.
 * 3. It then notifies all members, which write the nonce to their own files.
 *
 * Two copies could each prove this of the other. Only the one that a leader has accepted does.
 */
#include <string.h>

#include "node/peers/peers.h"
#include "raft/codec.h"

/* ---- the known copies ---- */

static bool is_copy(const struct known_copy *copy, const struct identity *identity) {
    return copy->member_id == identity->member_id && identity_descends_from(identity, copy->nonce);
}

bool copy_proofs_cover(const struct node *node, const struct identity *identity) {
    for (size_t i = 0; i < COPIES_KNOWN; i++)
        if (is_copy(&node->peers->copies.known[i], identity))
            return true;
    return false;
}

void copy_proofs_add(struct node *node, struct known_copy copy) {
    struct copies *copies = &node->peers->copies;

    for (size_t i = 0; i < COPIES_KNOWN; i++)
        if (copies->known[i].member_id == copy.member_id && copies->known[i].nonce == copy.nonce)
            return;
    memmove(&copies->known[1], &copies->known[0], (COPIES_KNOWN - 1) * sizeof copy);
    copies->known[0] = copy;
}

void copy_proofs_forget(struct node *node, const struct identity *admitted) {
    for (size_t i = 0; i < COPIES_KNOWN; i++)
        if (is_copy(&node->peers->copies.known[i], admitted))
            node->peers->copies.known[i] = (struct known_copy){0};
}

/* ---- the messages ---- */

static void send_to(struct node *node, uint64_t member_id, const Raftkv__V1__PeerMessage *message) {
    size_t size;
    uint8_t *data = pack(&message->base, 0, &size);

    node->host->send(node->host, member_id, true, data, size);
}

void copy_proofs_ask(struct node *node, const struct known_member *known,
                     const struct identity *other) {
    Raftkv__V1__CopyQuestion question = RAFTKV__V1__COPY_QUESTION__INIT;

    question.run = known->nonce;
    question.other_run = other->runs[0];
    if (node->host->linked(node->host, known->id))
        send_to(node, known->id, PEER_MESSAGE_OF(COPY_QUESTION, copy_question, &question));
}

void copy_proofs_publish(struct node *node) {
    Raftkv__V1__CopyProof proof = RAFTKV__V1__COPY_PROOF__INIT;
    struct configuration members;

    if (node->peers->copies.unpublished == 0 || node->peers->incarnations.is_unsaved ||
        node->stopping)
        return;
    proof.run = node->peers->copies.unpublished;
    node->peers->copies.unpublished = 0;
    member_peers(node->member, &members);
    for (size_t i = 0; i < members.count; i++)
        if (members.servers[i].id != node->identity.member_id)
            send_to(node, members.servers[i].id, PEER_MESSAGE_OF(COPY_PROOF, copy_proof, &proof));
}

void copy_proofs_receive_question(struct node *node, const Raftkv__V1__CopyQuestion *question) {
    const struct identity *self = &node->identity;

    if (question->run != self->runs[0] || question->other_run == 0 || !self->standing.accepted)
        return;
    if (identity_descends_from(self, question->other_run))
        return; /* a hello of this node's predecessor has arrived late */
    copy_proofs_add(node, (struct known_copy){self->member_id, question->other_run});
    node->peers->copies.unpublished = question->other_run;
    incarnations_save(node);
    copy_proofs_publish(node);
}

void copy_proofs_receive(struct node *node, uint64_t from, const Raftkv__V1__CopyProof *proof) {
    copy_proofs_add(node, (struct known_copy){from, proof->run});
    incarnations_save(node);
}
