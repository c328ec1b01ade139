/*
 * send: messages to other members (docs/internals/consensus.md#sending-entries).
 *
 * libraft only finds the place where a server's log and the leader's agree. From there a pipeline sends
 * each entry once, from memory or from the log, as the link has room. It goes back only when the
 * link or the server reports a loss, never because time has passed. Heartbeats have a timer of
 * their own, and overtake whatever waits.
 *
 * A follower can apply an entry, and send its events to watches, only when it learns that the entry
 * is committed. After a pause in the writes, the leader therefore announces commits immediately. In
 * a longer stream of writes, the commit index travels with the next entries. If the stream stops as
 * soon as it has to do that, the writer is probably waiting for its event, and the next stream gets
 * more announcements.
 */
#include <string.h>
#include <sys/param.h>

#include "base/memory.h"
#include "base/without_const.h"
#include "raft/codec.h"
#include "raft/member_internal.h"

enum {
    COMMIT_NEWS_MS = 3,
    PROMPT_COMMITS = 8,
    STALLED_STREAMS_MAX = 3, /* each makes the prompt commits four times as many */
    LINK_BACKLOG_MAX = 4 * 1024 * 1024,
    UNCONFIRMED_MAX = 4096, /* entries; a follower keeps them in memory until its disk has them */
    UNCONFIRMED_BYTES_MAX = 32 * 1024 * 1024,
    DELETION_MAX = KEY_SIZE_MAX + 1024, /* bytes of an entry; a larger one makes the state grow */
};

/* Finds the server's sender or makes one, in the place of one that has left the configuration if
 * need be. */
static struct sender *sender_for(struct member *member, uint64_t id) {
    struct sender *sender = member_sender(member, id);
    size_t limit = sizeof member->send.senders / sizeof member->send.senders[0];

    if (sender)
        return sender;
    if (member->send.sender_count < limit)
        sender = &member->send.senders[member->send.sender_count++];
    for (size_t i = 0; !sender && i < member->send.sender_count; i++)
        if (!member_newest_server(member, member->send.senders[i].id))
            sender = &member->send.senders[i];
    check(sender);
    *sender = (struct sender){.id = id};
    return sender;
}

/* ---- pipelines ---- */

/* Whether a message can name this entry as the previous one. */
static bool can_follow(const struct member *member, uint64_t index) {
    return index == 0 ? member->entries.first_index == 1
                      : entries_term(&member->entries, index) != 0;
}

/* The probe is a heartbeat, which is due at once. */
static void start_pipeline(struct member *member, struct sender *sender, uint64_t start) {
    sender->pipeline = (struct pipeline){
        .state = PIPELINE_PROBING,
        .start = start,
        .next = start,
        .link_epoch = member->host->link_epoch(member->host, sender->id),
    };
    sender->commit_index = 0;
    sender->heartbeat_at = member_now(member) ?: 1;
}

static void stop_pipeline(struct sender *sender) {
    sender->pipeline = (struct pipeline){.state = PIPELINE_STOPPED};
}

/* Something that was sent has not arrived. */
static void rewind_pipeline(struct member *member, struct sender *sender) {
    raft_index match = 0;

    raft_match_index(&member->raft, sender->id, &match);
    start_pipeline(member, sender, MAX(match + 1, sender->pipeline.start));
}

/*
 * Messages of an earlier pipeline may still be rejected. The server answers in order, so those
 * rejections come while this pipeline is probing, and are told from its own by their index.
 */
static void note_rejection(struct member *member, struct sender *sender, uint64_t index) {
    const struct pipeline *pipeline = &sender->pipeline;

    if (index + 1 < pipeline->start || index >= pipeline->next)
        return;
    if (pipeline->state == PIPELINE_PROBING)
        stop_pipeline(sender);
    else if (index >= pipeline->start)
        rewind_pipeline(member, sender);
}

static void note_stored(struct member *member, struct sender *sender, uint64_t index) {
    struct pipeline *pipeline = &sender->pipeline;

    if (index > sender->stored) {
        sender->stored = index;
        sender->stored_at = sender->last_contact;
        sender->losses = 0;
    }
    if (index >= member->commit_index)
        sender->was_sent_state = false;
    if (pipeline->state == PIPELINE_STOPPED || index < pipeline->start - 1)
        return;
    pipeline->state = PIPELINE_OPEN;
    if (index < pipeline->next)
        return;
    pipeline->next = index + 1;
    pipeline->large_at = 0;
}

void send_heard_from(struct member *member, uint64_t id,
                     const struct raft_append_entries_result *result, struct condition condition) {
    struct sender *sender;
    bool changed;

    if (!member_newest_server(member, id))
        return;
    sender = sender_for(member, id);
    changed = sender->capacity != result->capacity;
    sender->last_contact = member_now(member);
    sender->capacity = result->capacity;
    sender->condition = condition;
    if (result->rejected > 0)
        note_rejection(member, sender, result->rejected);
    else
        note_stored(member, sender, result->last_log_index);
    if (changed)
        space_advance(member);
    if ((condition.impairments & IMPAIRMENT_NO_STATE) || sender->stored < sender->unreadable)
        repairing_offer_state(member, id);
}

/* A follower that has forgotten rejects every heartbeat. Late rejections come in a few bursts, though
 * a pause or a broken link may put much time between those. */
static bool keeps_denying(const struct member *member, struct sender *sender) {
    enum { DENIALS_MIN = 8 };
    uint64_t now = member_now(member);

    if (now - sender->denied_at >= member->heartbeat / 2) {
        sender->denied_at = now;
        sender->denials++;
    }
    return sender->denials >= DENIALS_MIN && now - sender->denies_since >= member->election_timeout;
}

/* Hazard L41. A late rejection is soon followed by a confirmation. A false verdict only costs a
 * probe, because a lower match index commits nothing. */
void send_check_match(struct member *member, uint64_t id,
                      const struct raft_append_entries_result *result) {
    struct sender *sender = member_sender(member, id);
    raft_index match;

    if (!sender || (result->rejected == 0 && sender->denies_since == 0) ||
        result->term != member->raft.current_term ||
        raft_match_index(&member->raft, id, &match) != 0)
        return;
    if (result->last_log_index >= match) {
        sender->denies_since = 0;
    } else if (sender->denies_since == 0) {
        sender->denies_since = sender->denied_at = member_now(member);
        sender->denials = 1;
    } else if (result->rejected > 0 && keeps_denying(member, sender)) {
        divergence_log_forgotten(member, id);
        libraft_forget_match(&member->raft, id);
        sender->denies_since = sender->stored = 0;
        start_pipeline(member, sender, member->entries.last_index + 1);
    }
}

void send_lost_office(struct member *member) {
    for (size_t i = 0; i < member->send.sender_count; i++) {
        const struct sender sender = member->send.senders[i];

        member->send.senders[i] = (struct sender){
            .id = sender.id,
            .last_contact = sender.last_contact,
            .capacity = sender.capacity,
            .unusable_capacity = sender.unusable_capacity,
            .condition = sender.condition,
        };
    }
}

static uint8_t *encode(struct member *member, const struct raft_message *message,
                       size_t *ret_size) {
    const struct codec_sender self = {
        .last_index = member->entries.last_index,
        .access_revision = member->access_revision,
        .lineage = divergence_encode_for(member, message),
        .unusable_capacity = member->space.unusable_capacity,
        .condition = member->withdrawal.own,
    };

    return codec_encode(message, &self, ret_size);
}

/* ---- messages that wait for the vote ---- */

static void send_or_hold(struct member *member, uint64_t to, bool urgent, uint8_t *data,
                         size_t size) {
    struct held_message *held;

    if (write_vote_durable(member)) {
        check(!member->send.held_first);
        member->host->send(member->host, to, urgent, data, size);
        return;
    }
    if (member->send.held_count == HELD_MESSAGES_MAX) {
        free(data); /* raft repeats what matters */
        return;
    }
    held = xmalloc(sizeof *held);
    *held = (struct held_message){.to = to, .urgent = urgent, .data = data, .size = size};
    if (!member->send.held_first)
        member->send.held_last = &member->send.held_first;
    *member->send.held_last = held;
    member->send.held_last = &held->next;
    member->send.held_count++;
}

void send_release(struct member *member) {
    struct held_message *held;

    if (!write_vote_durable(member))
        return;
    while ((held = member->send.held_first)) {
        member->send.held_first = held->next;
        member->send.held_count--;
        member->host->send(member->host, held->to, held->urgent, held->data, held->size);
        free(held);
    }
}

void send_deinit(struct member *member) {
    struct held_message *held;

    while ((held = member->send.held_first)) {
        member->send.held_first = held->next;
        free(held->data);
        free(held);
    }
    member->send.held_count = 0;
}

/* ---- entries ---- */

/* Followers take nothing for committed that lies behind the message which says so. */
static void note_commit_index(struct sender *sender, uint64_t commit_index, uint64_t last_index) {
    uint64_t sent = commit_index < last_index ? commit_index : last_index;

    if (sent > sender->commit_index)
        sender->commit_index = sent;
}

/* Encodes and sends one AppendEntries of `count` entries. */
static void send_append(struct member *member, struct sender *sender, bool urgent,
                        uint64_t first_index, const struct log_entry *entries, size_t count) {
    _uninitialized_ struct raft_entry raft_entries[APPEND_ENTRIES_MAX];
    struct raft_message message = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = sender->id,
        .append_entries =
            {
                .term = member->raft.current_term,
                .prev_log_index = first_index - 1,
                .prev_log_term = entries_term(&member->entries, first_index - 1),
                .leader_commit = member->commit_index,
                .entries = raft_entries,
                .n_entries = (unsigned)count,
            },
    };
    uint8_t *data;
    size_t size;

    check(count <= APPEND_ENTRIES_MAX);
    for (size_t i = 0; i < count; i++)
        raft_entries[i] = (struct raft_entry){
            .term = entries[i].term,
            .type = entries[i].type,
            .buf = {.base = without_const(entries[i].data), .len = entries[i].size},
        };
    data = encode(member, &message, &size);
    member->host->send(member->host, sender->id, urgent, data, size);
    if (sender->pipeline.state == PIPELINE_OPEN)
        note_commit_index(sender, member->commit_index, first_index + count - 1);
}

/* How many of these entries go into one message: bounded, and a CHANGE alone (hazard L1). */
static size_t message_size(const struct log_entry *entries, size_t count) {
    size_t bytes = 0, n = 0;

    while (n < count && n < APPEND_ENTRIES_MAX) {
        bytes += entries[n].size;
        if (n > 0 && (bytes > APPEND_BYTES_MAX || entries[n].type == ENTRY_CHANGE ||
                      entries[0].type == ENTRY_CHANGE))
            break;
        n++;
    }
    return n;
}

/* How many of them a server is to get now: none from a large value on that it has no room for. */
static size_t count_fitting(const struct member *member, struct sender *sender,
                            const struct log_entry *entries, size_t count) {
    size_t n = 0;

    if (!space_holds_values(member, sender))
        return count;
    while (n < count && (entries[n].type != ENTRY_COMMAND || entries[n].size <= DELETION_MAX))
        n++;
    if (n < count)
        sender->pipeline.large_at = sender->pipeline.next + n;
    return n;
}

/* Sends the first of these entries, which are the pipeline's next ones, in one message. */
static void send_entries(struct member *member, struct sender *sender,
                         const struct log_entry *entries, size_t count) {
    count = message_size(entries, count_fitting(member, sender, entries, count));
    if (count == 0)
        return;
    send_append(member, sender, false, sender->pipeline.next, entries, count);
    sender->pipeline.next += count;
}

static bool send_from_memory(struct member *member, struct sender *sender, uint64_t end) {
    _uninitialized_ struct log_entry entries[APPEND_ENTRIES_MAX];
    uint64_t next = sender->pipeline.next;
    size_t count = 0;

    while (count < APPEND_ENTRIES_MAX && next + count < end) {
        const struct cached_entry *cached = entries_find(&member->entries, next + count);

        if (!cached)
            break;
        entries[count++] = cached->entry;
    }
    send_entries(member, sender, entries, count);
    return count > 0;
}

/*
 * Hazard L34: a CHANGE leaves only when it is durable here. A leader that lost its own could need
 * the vote of a server that has it, and with it the longer log, but is no voter any more and
 * neither votes for it nor stands for election.
 */
uint64_t send_last_sendable(const struct member *member) {
    uint64_t change = member->raft.configuration_uncommitted_index;

    return change > member->durable_index ? change - 1 : member->entries.last_index;
}

/* Entries that follow a probe might be rejected, and cross the link twice. That is cheap for a
 * barrier, and saves a new leader a round trip. */
static uint64_t end_of_sendable(const struct member *member, const struct pipeline *pipeline,
                                uint64_t match) {
    const struct cached_entry *first;

    if (pipeline->state == PIPELINE_OPEN)
        return MIN(send_last_sendable(member), match + UNCONFIRMED_MAX) + 1;
    first = pipeline->state == PIPELINE_PROBING ? entries_find(&member->entries, pipeline->start)
                                                : NULL;
    return first && first->entry.type == ENTRY_BARRIER ? pipeline->start + 1 : 0;
}

static bool window_is_full(const struct member *member, const struct pipeline *pipeline,
                           uint64_t match) {
    return pipeline->state == PIPELINE_OPEN &&
           entries_bytes(&member->entries, match + 1, pipeline->next) >= UNCONFIRMED_BYTES_MAX;
}

static void advance_pipeline(struct member *member, struct sender *sender, uint64_t match) {
    struct host *host = member->host;
    struct pipeline *pipeline = &sender->pipeline;
    uint64_t end = end_of_sendable(member, pipeline, match);

    if (pipeline->large_at != 0 && !space_holds_values(member, sender))
        pipeline->large_at = 0;
    while (pipeline->next < end && pipeline->next != pipeline->large_at && !pipeline->loading &&
           host->linked(host, sender->id) && host->backlog(host, sender->id) < LINK_BACKLOG_MAX &&
           !window_is_full(member, pipeline, match)) {
        if (send_from_memory(member, sender, end))
            continue;
        pipeline->loading = true;
        pipeline->cookie = ++member->next_cookie;
        member->effects->load(member->effects->data, pipeline->next,
                              MIN(end - pipeline->next, APPEND_ENTRIES_MAX), APPEND_BYTES_MAX,
                              pipeline->cookie);
    }
}

/*
 * The entry that a heartbeat names as the previous one. That is the last one sent, so that a server
 * that lacks any rejects it. A heartbeat that overtakes entries names one that the server has.
 */
static uint64_t heartbeat_index(struct member *member, const struct sender *sender,
                                uint64_t match) {
    const struct pipeline *pipeline = &sender->pipeline;

    if (pipeline->state == PIPELINE_STOPPED)
        return member->entries.last_index;
    if (member->host->backlog(member->host, sender->id) == 0)
        return pipeline->next - 1;
    if (pipeline->state == PIPELINE_PROBING)
        return pipeline->start - 1;
    return can_follow(member, match) ? match : 0;
}

static void send_heartbeat(struct member *member, struct sender *sender, uint64_t match) {
    sender->heartbeat_at = member_now(member) + member->heartbeat;
    send_append(member, sender, true, heartbeat_index(member, sender, match) + 1, NULL, 0);
}

static bool needs_compacted_entries(const struct member *member, const struct pipeline *pipeline) {
    uint64_t first = pipeline->state == PIPELINE_PROBING ? pipeline->start : pipeline->next;

    return pipeline->state != PIPELINE_STOPPED && first <= member->entries.first_index &&
           !can_follow(member, first - 1);
}

static void flush_sender(struct member *member, struct sender *sender, uint64_t now) {
    const struct pipeline *pipeline = &sender->pipeline;
    raft_index match;

    if (sender->heartbeat_at == 0)
        return;
    if (raft_match_index(&member->raft, sender->id, &match) != 0) { /* it was removed */
        stop_pipeline(sender);
        sender->heartbeat_at = 0;
        return;
    }
    if (pipeline->state != PIPELINE_STOPPED &&
        pipeline->link_epoch != member->host->link_epoch(member->host, sender->id)) {
        if (pipeline->state == PIPELINE_OPEN && pipeline->next > match + 1) {
            sender->losses++;
            member->withdrawal.entries_lost = true;
        }
        rewind_pipeline(member, sender);
    }
    if (needs_compacted_entries(member, pipeline))
        stop_pipeline(sender);
    if (sender->heartbeat_at <= now)
        send_heartbeat(member, sender, match);
    if (!(sender->condition.impairments & IMPAIRMENT_NO_STATE) && match >= sender->unreadable)
        advance_pipeline(member, sender, match);
}

static bool may_send(const struct member *member) {
    return member_is_leader(member) && write_vote_durable(member) && !member->failed &&
           member_has_right(member, MAY_REPLICATE);
}

void send_flush(struct member *member) {
    uint64_t now;

    if (!may_send(member))
        return;
    now = member_now(member);
    for (size_t i = 0; i < member->send.sender_count; i++)
        flush_sender(member, &member->send.senders[i], now);
}

void send_loaded(struct member *member, uint64_t cookie, uint64_t first_index,
                 const struct log_entry *entries, size_t count) {
    for (size_t i = 0; i < member->send.sender_count; i++) {
        struct sender *sender = &member->send.senders[i];

        if (!sender->pipeline.loading || sender->pipeline.cookie != cookie)
            continue;
        sender->pipeline.loading = false;
        if (first_index != sender->pipeline.next || count == 0 ||
            !can_follow(member, first_index - 1))
            return;
        send_entries(member, sender, entries, count);
        send_flush(member);
        return;
    }
}

/* The state has the effect of every applied entry. */
bool member_load_failed(struct member *member, uint64_t cookie, uint64_t first_index) {
    if (cookie == APPLY_COOKIE || first_index > member->applied_index)
        return false;
    for (size_t i = 0; i < member->send.sender_count; i++) {
        struct sender *sender = &member->send.senders[i];

        if (!sender->pipeline.loading || sender->pipeline.cookie != cookie)
            continue;
        sender->pipeline.loading = false;
        sender->unreadable = first_index;
    }
    return true;
}

/* ---- what libraft wants sent ---- */

/* L37: libraft refuses a pre-vote with the term that was asked for, and who asked in one that has
 * passed would never learn of the present one. */
static void say_higher_term(const struct member *member, struct raft_request_vote_result *result) {
    if (result->pre_vote && !result->vote_granted && result->term < member->raft.current_term)
        result->term = member->raft.current_term;
}

/* Hazard L39: libraft repeats entries, and omits heartbeats, as if messages took no time. So its
 * AppendEntries only start a pipeline, and it is not believed that an open one needs a snapshot. */
static void send_message(struct member *member, struct raft_message *message) {
    struct sender *sender;
    uint8_t *data;
    size_t size;

    if (message->type == RAFT_APPEND_ENTRIES) {
        sender = sender_for(member, message->server_id);
        if (sender->pipeline.state == PIPELINE_STOPPED)
            start_pipeline(member, sender, message->append_entries.prev_log_index + 1);
        return;
    }
    if (message->type == RAFT_INSTALL_SNAPSHOT) {
        if (sender_for(member, message->server_id)->pipeline.state != PIPELINE_OPEN &&
            !withdrawal_withholds_state(member))
            member->effects->snapshot_wanted(member->effects->data, message->server_id);
        return;
    }
    if (message->type == RAFT_REQUEST_VOTE_RESULT)
        say_higher_term(member, &message->request_vote_result);
    data = encode(member, message, &size);
    send_or_hold(member, message->server_id, true, data, size);
}

void send_messages(struct member *member, struct raft_message *messages, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        send_message(member, &messages[i]);
    send_flush(member);
}

void send_sign_of_life(struct member *member, uint64_t leader) {
    send_message(member, &(struct raft_message){
                             .type = RAFT_APPEND_ENTRIES_RESULT,
                             .server_id = leader,
                             .append_entries_result = {.term = member->raft.current_term,
                                                       .capacity = member->space.capacity},
                         });
}

/* ---- the commit index ---- */

/* Behind the entries that were sent, and with them in one stream; those that still wait say it
 * themselves. */
void member_send_commit_index(struct member *member, uint64_t id) {
    struct sender *sender = member_sender(member, id);

    if (!sender || sender->pipeline.state != PIPELINE_OPEN ||
        sender->pipeline.next <= send_last_sendable(member) ||
        sender->commit_index >= member->commit_index || !may_send(member) ||
        !can_follow(member, sender->pipeline.next - 1))
        return;
    send_append(member, sender, false, sender->pipeline.next, NULL, 0);
}

static void announce_commit(struct member *member) {
    for (size_t i = 0; i < member->send.sender_count && member_is_leader(member); i++)
        if (member_newest_server(member, member->send.senders[i].id))
            member_send_commit_index(member, member->send.senders[i].id);
}

static uint64_t prompt_commits(const struct send_state *send) {
    return (uint64_t)PROMPT_COMMITS << 2 * send->stalled_streams;
}

/* In a stream of writes, the next entries carry the commit index at no cost. After a pause, none
 * can be expected, and watches on the followers would wait for nothing. */
void send_committed(struct member *member) {
    struct send_state *send = &member->send;

    if (!member_is_leader(member))
        return;
    send->commit_news_at = member_now(member) + COMMIT_NEWS_MS;
    if (++send->stream_commits > prompt_commits(send))
        return;
    if (member->commit_index == member->entries.last_index && member->propose.gathered.count == 0)
        announce_commit(member);
}

uint64_t send_deadline(const struct member *member) {
    uint64_t deadline = member->send.commit_news_at ?: UINT64_MAX;

    for (size_t i = 0; i < member->send.sender_count && may_send(member); i++)
        deadline = MIN(deadline, member->send.senders[i].heartbeat_at ?: UINT64_MAX);
    return deadline;
}

void send_tick(struct member *member) {
    struct send_state *send = &member->send;
    bool has_stalled = send->stream_commits == prompt_commits(send) + 1;

    if (send->commit_news_at == 0 || send->commit_news_at > member_now(member))
        return;
    send->stalled_streams = has_stalled ? MIN(send->stalled_streams + 1, STALLED_STREAMS_MAX) : 0;
    send->stream_commits = 0;
    send->commit_news_at = 0;
    announce_commit(member);
}
