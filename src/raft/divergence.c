/*
 * Keeps a member's lineage in step with its log, and ignores leaders and candidates whose log has
 * diverged from it (docs/internals/repair.md#rolled-back-disks).
 */
#include <endian.h>
#include <inttypes.h>
#include <sys/param.h>

#include "proto/bytes.h"
#include "raft/member_internal.h"

enum { APPEND_TERMS_MAX = 32 }; /* keeps the heartbeats small while a follower catches up */

/* ---- the member's own lineage ---- */

const struct lineage *divergence_own(struct member *member) {
    struct lineage *own = &member->divergence.own;
    uint64_t known = MAX(member->commit_index, member->applied_index);

    /* A configuration is committed if another follows it, and libraft cannot undo it then. */
    known = MAX(known, member->raft.configuration_committed_index);
    own->committed = MIN(MAX(own->committed, known), member->entries.last_index);
    return own;
}

static struct term_span span_of_mark(const struct log_mark *mark) {
    return (struct term_span){mark->term, TERM_ID_UNKNOWN, mark->index, mark->index};
}

void divergence_load(struct member *member, const struct member_options *options) {
    struct divergence *divergence = &member->divergence;
    const struct log_position saved = options->committed;

    if (options->mark.index > 0 && options->mark.index < options->first_index)
        lineage_add(&divergence->own, span_of_mark(&options->mark));
    for (size_t i = 0; i < options->entry_count; i++)
        lineage_add_entry(&divergence->own, options->first_index + i, &options->entries[i]);
    if (lineage_decode(options->lineage, &divergence->other) == 0)
        lineage_merge(&divergence->own, &divergence->other);
    divergence->saved_term = entries_term(&member->entries, divergence->own.committed);
    if (saved.term != 0 && entries_term(&member->entries, saved.index) == saved.term)
        divergence->own.committed = MAX(divergence->own.committed, saved.index);
}

void divergence_deinit(struct member *member) {
    lineage_deinit(&member->divergence.own);
    lineage_deinit(&member->divergence.other);
    buffer_deinit(&member->divergence.encoded);
}

void divergence_begin_term(struct member *member) {
    uint64_t random = member->host->random(member->host);

    member->divergence.term_id = MAX(random, TERM_ID_NONE + 1);
}

uint64_t member_term_id(const struct member *member) {
    return member_is_leader(member) ? member->divergence.term_id : 0;
}

static bool awaits_first_entry(const struct member *member) {
    return member_is_leader(member) &&
           entries_term(&member->entries, member->entries.last_index) < member->raft.current_term;
}

/* libraft may create the first barrier of a term itself, so the term id is filled in only here. */
void divergence_add_entry(struct member *member, const struct log_entry *entry) {
    uint64_t id = htole64(member->divergence.term_id);

    if (entry->type == ENTRY_BARRIER && entry->size == sizeof id && awaits_first_entry(member))
        memcpy(without_const(entry->data), &id, sizeof id);
    lineage_add_entry(&member->divergence.own, member->entries.last_index + 1, entry);
}

static struct bytes encode(struct member *member, struct lineage_part part) {
    lineage_encode(divergence_own(member), part, &member->divergence.encoded);
    return buffer_bytes(&member->divergence.encoded);
}

struct bytes divergence_encode_until(struct member *member, uint64_t index) {
    return encode(member, (struct lineage_part){.last = index,
                                                .also = member->entries.first_index,
                                                .terms = LINEAGE_TERMS_MAX});
}

/* A heartbeat may precede the first entry of its term, so its lineage includes that entry in
 * advance. */
static struct bytes encode_for_append(struct member *member, uint64_t to, uint64_t previous) {
    struct divergence *divergence = &member->divergence;
    uint64_t next = member->entries.last_index + 1;
    raft_index match = 0;
    struct bytes encoded;

    raft_match_index(&member->raft, to, &match);
    if (awaits_first_entry(member))
        lineage_add(&divergence->own,
                    (struct term_span){member->raft.current_term, divergence->term_id, next, next});
    encoded = encode(member, (struct lineage_part){match, next, previous, APPEND_TERMS_MAX});
    lineage_truncate(&divergence->own, next);
    return encoded;
}

struct bytes divergence_encode_for(struct member *member, const struct raft_message *message) {
    if (message->type == RAFT_APPEND_ENTRIES)
        return encode_for_append(member, message->server_id,
                                 message->append_entries.prev_log_index);
    if (message->type == RAFT_REQUEST_VOTE)
        return divergence_encode_until(member, member->entries.last_index);
    return (struct bytes){0};
}

void divergence_save(struct member *member, uint64_t index) {
    uint64_t term = entries_term(&member->entries, index);

    if (term <= member->divergence.saved_term || !member->effects->save_lineage)
        return;
    member->divergence.saved_term = term;
    lineage_trim(&member->divergence.own, member->entries.first_index);
    member->effects->save_lineage(member->effects->data, divergence_encode_until(member, index));
}

void divergence_install(struct member *member, const struct log_mark *mark) {
    struct divergence *divergence = &member->divergence;

    lineage_deinit(&divergence->own);
    lineage_add(&divergence->own, span_of_mark(mark));
    lineage_merge(&divergence->own, &divergence->other);
    divergence->own.committed = mark->index;
    divergence->saved_term = 0;
    divergence_save(member, mark->index);
}

/* ---- the lineages of others ---- */

static void log_contradiction(struct member *member, uint64_t from, uint64_t index) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LOGS_DIVERGED);
    const char *name = configuration_name_of(&member->committed, from);

    member_event(&event, member, name);
    complain(&member->divergence.complaints, member_now(member), &event,
             "This node and %s have different writes at revision %" PRIu64
             ", because disks were restored from images.",
             name[0] ? name : "another member", index);
}

/* Stops following the leader `from`, whose log has diverged from this member's. If the two logs
 * contradict each other and this member has no other leader, the member becomes suspect. That needs
 * proof that `from` has had a majority: a committed entry of its term. */
static void note_other_leader(struct member *member, uint64_t from, bool contradicts) {
    const struct lineage *other = &member->divergence.other;
    const struct term_span *newest = &other->spans[other->count - 1];
    struct member_view view;

    if (libraft_followed_leader(&member->raft) == from)
        libraft_forget_leader(&member->raft);
    member_get_view(member, &view);
    if (contradicts && other->committed >= newest->first && view.leader == 0)
        member->divergence.contradicted = newest->id;
    member_changed(member);
}

/* Stores the message's encoded lineage in *ret, or returns false if this type of message has none.
 * *ret_term is the term of the leader that sent the message, or 0 for a vote request. */
static bool find_lineage(const Raftkv__V1__PeerMessage *peer, struct bytes *ret,
                         uint64_t *ret_term) {
    switch (peer->body_case) {
    case RAFTKV__V1__PEER_MESSAGE__BODY_APPEND_ENTRIES:
        *ret = bytes_in(peer->append_entries->lineage);
        *ret_term = peer->append_entries->term;
        return true;
    case RAFTKV__V1__PEER_MESSAGE__BODY_INSTALL_SNAPSHOT:
        *ret = bytes_in(peer->install_snapshot->lineage);
        *ret_term = peer->install_snapshot->term;
        return true;
    case RAFTKV__V1__PEER_MESSAGE__BODY_REQUEST_VOTE:
        *ret = bytes_in(peer->request_vote->lineage);
        *ret_term = 0;
        return true;
    default:
        return false;
    }
}

enum guard_verdict divergence_check(struct member *member, uint64_t from,
                                    const Raftkv__V1__PeerMessage *peer, const char **ret_reason) {
    struct divergence *divergence = &member->divergence;
    struct lineage_fork fork;
    struct bytes encoded;
    uint64_t term;
    bool is_deposed;

    if (!find_lineage(peer, &encoded, &term))
        return GUARD_PASS;
    if (lineage_decode(encoded, &divergence->other) < 0) {
        *ret_reason = "its lineage is invalid";
        return GUARD_CLOSE;
    }
    fork = lineage_compare(divergence_own(member), &divergence->other);
    is_deposed = term != 0 && term < member->raft.current_term;
    if (!fork.contradicts && (fork.index > divergence->own.committed || is_deposed))
        return GUARD_PASS;
    if (fork.contradicts)
        log_contradiction(member, from, fork.index);
    if (peer->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_APPEND_ENTRIES)
        note_other_leader(member, from, fork.contradicts);
    *ret_reason = "its log has diverged from this node's";
    return GUARD_DROP;
}

/* ---- members that have forgotten ---- */

void member_require_log(struct member *member, struct log_position position) {
    member->divergence.required = position;
}

/* Whether to ignore a vote request or a granted vote, because it would help to elect a member whose
 * log ends before the position set by member_require_log(). If this member's own log reaches that
 * position, libraft itself refuses candidates with older logs. */
bool divergence_withholds_vote(struct member *member, const struct raft_message *message) {
    const struct log_position required = member->divergence.required;
    const struct raft_request_vote *request = &message->request_vote;

    if (required.index == 0 || !member_log_is_before(member, required))
        return false;
    if (message->type == RAFT_REQUEST_VOTE)
        return log_position_is_before(
            (struct log_position){request->last_log_term, request->last_log_index}, required);
    return message->type == RAFT_REQUEST_VOTE_RESULT && message->request_vote_result.vote_granted;
}

void divergence_log_forgotten(struct member *member, uint64_t id) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_ROLLBACK_ACCEPTED);
    const char *name = configuration_name_of(&member->committed, id);

    member_event(&event, member, name);
    journal_with(LOG_WARNING, event.fields,
                 "Member %s lacks entries that it has acknowledged, and gets them again. If its "
                 "machine was reverted to a snapshot with memory, note that this can lose writes.",
                 name);
}
