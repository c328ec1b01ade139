/* start: a member's life: from what was found on disk to the first step, and its end. */
#include <errno.h>
#include <string.h>

#include "raft/member_internal.h"

static int decode(const struct member_options *options, const uint8_t *data, size_t size,
                  struct configuration *ret) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CONFIGURATION_DAMAGED);
    const char *reason = NULL;
    int result = configuration_decode(data, size, ret, &reason);

    if (result == 0)
        return 0;
    journal_field(&event, "RAFTKV_TERM=%llu", (unsigned long long)options->term);
    journal_field(&event, "RAFTKV_CLUSTER=%016llx",
                  (unsigned long long)options->identity->cluster_id);
    journal_with(LOG_ERR, event.fields, "A configuration on disk is damaged: %s.", reason);
    return result;
}

/* The newest configuration in log, mark or state: the one that counts in elections. */
static int newest_configuration(const struct member_options *options, struct configuration *ret) {
    *ret = (struct configuration){.count = 0};
    for (size_t i = options->entry_count; i > 0; i--)
        if (options->entries[i - 1].type == ENTRY_CHANGE)
            return decode(options, options->entries[i - 1].data, options->entries[i - 1].size, ret);
    if (options->mark.index > 0)
        return decode(options, options->mark.configuration, options->mark.configuration_size, ret);
    return 0;
}

/*
 * Hazard L2: libraft makes a sole voter leader without a new term; after a crash it could write
 * another entry with the index and term of one that it had written before. So it starts in a new
 * term, with its own vote.
 */
static int choose_term(struct member *member, const struct member_options *options) {
    struct configuration newest;
    const struct server *self;
    int result = newest_configuration(options, &newest);

    if (result < 0)
        return result;
    member->start.term = options->term;
    member->start.vote = options->vote;
    self = configuration_find(&newest, member->id);
    if (self && self->role == MEMBER_VOTER && configuration_voters(&newest) == 1) {
        if (options->log_only)
            return -EINVAL;
        member->start.term = options->term + 1;
        member->start.vote = member->id;
    }
    return 0;
}

static void copy_entries(struct member *member, const struct member_options *options) {
    size_t n = options->entry_count;

    entries_init(&member->entries, options->first_index,
                 options->first_index == options->mark.index + 1 ? options->mark.term : 0,
                 options->cache_size);
    member->start.entry_count = n;
    if (n == 0)
        return;
    member->start.entries = raft_calloc(n, sizeof *member->start.entries);
    member->start.changes = xcalloc(n, sizeof *member->start.changes);
    check(member->start.entries);
    for (size_t i = 0; i < n; i++) {
        const struct log_entry *entry = &options->entries[i];

        entries_append_term(&member->entries, entry->term, entry->size);
        member->start.entries[i].term = entry->term;
        member->start.entries[i].type = entry->type;
        if (entry->type != ENTRY_CHANGE)
            continue;
        member->start.changes[i] = xmemdup(entry->data, entry->size);
        member->start.entries[i].buf.base = member->start.changes[i];
        member->start.entries[i].buf.len = entry->size;
    }
}

static void free_start(struct member *member) {
    for (size_t i = 0; i < member->start.entry_count; i++)
        free(member->start.changes[i]);
    free(TAKE(member->start.changes));
    raft_free(TAKE(member->start.entries));
    member->start.entry_count = 0;
}

static int take_state(struct member *member, const struct member_options *options) {
    int result;

    member->expelled_index = options->removed_index;
    member->applied_index = options->applied_index;
    member->start.last_index = member->entries.last_index;
    member->durable_index = member->entries.last_index;
    member->start.last_term = entries_term(&member->entries, member->start.last_index);
    member->start.required_index = member->start.last_index;
    divergence_load(member, options);
    member->commit_index = member->divergence.own.committed;
    readable_advance(member);
    if (options->configuration_index > 0) {
        result = decode(options, options->configuration, options->configuration_size,
                        &member->committed);
        if (result < 0)
            return result;
        member->committed.index = options->configuration_index;
    }
    if (options->mark.index > 0) {
        struct configuration mark;

        result =
            decode(options, options->mark.configuration, options->mark.configuration_size, &mark);
        if (result < 0)
            return result;
        member->start.mark.index = options->mark.index;
        member->start.mark.term = options->mark.term;
        member->start.mark.configuration_index = options->mark.configuration_index;
        configuration_to_raft(&mark, &member->start.mark.configuration);
    }
    return 0;
}

static void init_raft(struct member *member) {
    check(raft_init(&member->raft, NULL, NULL, member->id, member->identity->name) == 0);
    member->raft_initialised = true;
    libraft_disable_tracing(&member->raft);
    raft_seed(&member->raft, (unsigned)member->host->random(member->host));
    raft_set_election_timeout(&member->raft, (unsigned)member->election_timeout);
    raft_set_heartbeat_timeout(&member->raft, (unsigned)member->heartbeat);
    raft_set_pre_vote(&member->raft, true);
    /* Hazard L36: until then libraft waits for the snapshot that it named last, deaf to rejections,
     * though an older one may be installed, or none on its way. To name one once more costs
     * nothing: a stream under way goes on. */
    raft_set_install_snapshot_timeout(&member->raft, (unsigned)member->election_timeout);
}

/* The log may name former members. Damage is reported where a configuration is used. */
static void note_names(struct member *member, const struct member_options *options) {
    struct configuration configuration;
    const char *reason;

    membership_note_configuration(member, &member->committed);
    for (size_t i = 0; i < options->entry_count; i++) {
        const struct log_entry *entry = &options->entries[i];

        if (entry->type == ENTRY_CHANGE &&
            configuration_decode(entry->data, entry->size, &configuration, &reason) == 0)
            membership_note_configuration(member, &configuration);
    }
}

int member_new(struct member **ret, const struct member_options *options, uint64_t *ret_term,
               uint64_t *ret_vote) {
    struct member *member = xcalloc(1, sizeof *member);
    int result;

    check(options->identity->member_id != 0 && options->first_index > 0);
    member->host = options->host;
    member->effects = options->effects;
    member->identity = options->identity;
    member->id = options->identity->member_id;
    member->election_timeout = options->election_timeout;
    member->space.capacity = UINT16_MAX;
    member->space.room = UINT64_MAX;
    member->heartbeat = options->heartbeat;
    member->next_cookie = APPLY_COOKIE;
    copy_entries(member, options);
    result = choose_term(member, options);
    if (result == 0)
        result = take_state(member, options);
    if (result < 0) {
        member_free(member);
        return result;
    }
    note_names(member, options);
    init_raft(member);
    *ret_term = member->start.term;
    *ret_vote = member->start.vote;
    *ret = member;
    return 0;
}

/* The state knows more than libraft, which only believes what it sees committed again: tell it of
 * the configuration that is applied. */
static void confirm_configuration(struct member *member) {
    struct raft_event event = {
        .time = member_now(member),
        .type = RAFT_CONFIGURATION,
    };

    if (member->committed.index == 0 ||
        member->raft.configuration_uncommitted_index != member->committed.index)
        return;
    event.configuration.index = member->committed.index;
    configuration_to_raft(&member->committed, &event.configuration.conf);
    member_step(member, &event);
}

int member_start(struct member *member) {
    struct raft_event event = {
        .time = member_now(member),
        .type = RAFT_START,
    };

    member->start.time = event.time;
    event.start.term = member->start.term;
    event.start.voted_for = member->start.vote;
    event.start.metadata = member->start.mark.index > 0 ? &member->start.mark : NULL;
    event.start.start_index = member->entries.first_index;
    event.start.entries = member->start.entries;
    event.start.n_entries = (unsigned)member->start.entry_count;
    if (!member_step(member, &event)) {
        member->start.entries = NULL; /* raft has freed the array */
        return -EIO;
    }
    member->start.mark = (struct raft_snapshot_metadata){0};
    free_start(member);
    confirm_configuration(member);
    member_flush(member);
    return member->failed ? -EIO : 0;
}

void member_restart(struct member *member, const struct log_entry *first) {
    const struct member_options options = {
        .identity = member->identity,
        .cache_size = member->entries.bytes_max,
        .term = member->raft.current_term ?: 1,
        .first_index = 1,
        .entries = first,
        .entry_count = 1,
    };

    check(member->entries.last_index == 0);
    if (member->failed)
        return;
    entries_deinit(&member->entries);
    copy_entries(member, &options);
    check(choose_term(member, &options) == 0 && take_state(member, &options) == 0);
    /* A leader of another cluster may have sent heartbeats. */
    member->guard = (struct guard){0};
    member->leader_heard = member->access_revision = 0;
    member->leader_log.term = member->leader_log.index = 0;
    member->lag = (struct lag){0};
    raft_close(&member->raft, NULL);
    init_raft(member);
    /* Hazard L2: a sole voter's new term reaches the disk no later than its entries. */
    write_vote(member);
    (void)member_start(member); /* a failure has been reported as fatal */
}

struct member *member_free(struct member *member) {
    if (!member)
        return NULL;
    member->door_closed = true;
    snapshot_deinit(member);
    propose_end_all(member);
    confirm_deinit(member);
    divergence_deinit(member);
    membership_end_all(member);
    send_deinit(member);
    batch_deinit(&member->write.gathering.batch);
    batch_deinit(&member->write.writing.batch);
    batch_deinit(&member->apply.batch);
    entries_deinit(&member->entries);
    free_start(member);
    raft_configuration_close(&member->start.mark.configuration);
    if (member->raft_initialised)
        raft_close(&member->raft, NULL);
    free(member);
    return NULL;
}
