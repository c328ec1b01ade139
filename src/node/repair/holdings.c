/*
 * Finds out which writes the closed files of a damaged member hold, so that they can be compared
 * with the cluster's before a repair replaces them (docs/internals/repair.md#lost-writes). The
 * sources are the log, the files `log/synced` and `lineage`, and the state's manifest, as far as
 * those are intact.
 */
#include <errno.h>
#include <sys/param.h>

#include "node/repair/repair.h"
#include "node/storage/storage.h"
#include "raft/standing.h"
#include "store/fs/sync.h"
#include "store/log/log_salvage.h"
#include "store/log/log_synced.h"
#include "store/scrub/inventory.h"

/* How many of the log's last entries to examine; any earlier entry is assumed to be a client's
 * write. */
enum { TAIL_ENTRIES = 32 };

static bool may_pass(int error) {
    return error == -EIO || store_error_passes(error);
}

static void add_committed(struct lineage *lineage, uint64_t term, uint64_t index) {
    const struct term_span last =
        lineage->count > 0 ? lineage->spans[lineage->count - 1] : (struct term_span){0};

    if (term == 0 || term < last.term || index <= last.last)
        return;
    lineage_add(lineage, (struct term_span){term, TERM_ID_UNKNOWN, index, index});
    lineage->committed = index;
}

/* Reads the committed lineage from the file `lineage` and the state's manifest. Returns false after
 * a read error. */
static bool read_committed(const struct directory *directory, uint64_t member_id,
                           struct lineage *ret) {
    _cleanup_(inventory_deinit) struct inventory inventory = {.directory = directory};
    _cleanup_(buffer_deinit) struct buffer saved = BUFFER_NULL;
    bool has_error =
        may_pass(lineage_file_read(directory->path, directory->cluster_id, member_id, &saved));

    (void)lineage_decode(buffer_bytes(&saved), ret);
    inventory_load(&inventory);
    if (inventory.layout)
        add_committed(ret, inventory.layout->header.applied_term,
                      inventory.layout->header.applied_index);
    for (size_t i = 0; i < inventory.count && !inventory.layout; i++)
        has_error |= may_pass(inventory.items[i].error);
    return !has_error;
}

/* Reads the log's lineage into `ret`, which stays empty if the log is damaged. Returns the index of
 * the log's first entry. */
static uint64_t read_log(const struct directory *directory, uint64_t member_id, bool lacks_synced,
                         const struct lineage *committed, struct lineage *ret) {
    const struct log_store_options options = {
        .directory = directory->log_path,
        .member_id = member_id,
        .incarnation = UINT64_MAX,
        .lacks_state = true,
        .lacks_synced = lacks_synced,
    };
    struct log_verification verification;
    struct log_recovery *log = &verification.recovery;
    struct failure failure = {0};
    uint64_t first;

    if (member_id == 0 || log_store_verify(&options, &verification, &failure) != 0)
        return 0;
    first = log->first_index;
    if (log->mark.index < first)
        add_committed(ret, log->mark.term, log->mark.index);
    for (uint64_t i = first; i <= log->last_index; i++)
        lineage_add_entry(ret, i, &log->entries[i - first]);
    lineage_merge(ret, committed);
    ret->committed = MAX(ret->committed, log->mark.index);
    log_recovery_deinit(log);
    return first;
}

/* Whether the entry is a client's write. A leader also appends some entries on its own. */
static bool is_write(const struct log_entry *entry) {
    Raftkv__V1__Command *command;
    bool is_own;

    if (entry->type != ENTRY_COMMAND)
        return false;
    command = raftkv__v1__command__unpack(NULL, entry->size, entry->data);
    if (!command)
        return true;
    is_own = command->body_case == RAFTKV__V1__COMMAND__BODY_UPDATE_MEMBERS ||
             command->body_case == RAFTKV__V1__COMMAND__BODY_LEASE_CHECKPOINT ||
             command->body_case == RAFTKV__V1__COMMAND__BODY_COMPACT;
    raftkv__v1__command__free_unpacked(command, NULL);
    return !is_own;
}

static uint64_t find_last_write(const char *path, uint64_t member_id, uint64_t first,
                                uint64_t last) {
    uint64_t before = last - MIN(last + 1 - first, TAIL_ENTRIES);
    _cleanup_(log_salvage_deinit) struct log_salvage tail =
        log_salvage_read(path, member_id, before, 0);

    while (last > before && last - before <= tail.count &&
           !is_write(&tail.entries[last - before - 1]))
        last--;
    return last;
}

void holdings_read(struct holdings *holdings, const struct directory *directory,
                   uint64_t member_id) {
    _cleanup_(lineage_deinit) struct lineage committed = {0};
    _cleanup_(lineage_deinit) struct lineage log = {0};
    struct log_position saved;
    uint64_t first;
    bool has_log, lacks_synced;

    lacks_synced = may_pass(log_synced_read_committed(directory->log_path, member_id, &saved));
    holdings->has_read_error = !read_committed(directory, member_id, &committed) || lacks_synced;
    /* Release 0.5.0 saves no commit index, so only the manifest tells what is committed. */
    holdings->hides_commit = holdings->has_read_error && saved.index == 0;
    add_committed(&committed, saved.term, saved.index);
    lineage_encode(&committed,
                   (struct lineage_part){.last = UINT64_MAX, .terms = LINEAGE_TERMS_MAX},
                   &holdings->committed);
    first = read_log(directory, member_id, lacks_synced, &committed, &log);
    has_log = log.count > 0 && log.committed >= committed.committed;
    standing_of_lineage(has_log ? &log : &committed, &holdings->standing);
    holdings->last_write = has_log ? find_last_write(directory->log_path, member_id, first,
                                                     holdings->standing.last_index)
                                   : UINT64_MAX;
    holdings->is_unknown = holdings->has_read_error && !has_log;
}
