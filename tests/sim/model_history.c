#include "model_history.h"

#include <inttypes.h>

#include "base/without_const.h"
#include "model.h"
#include "node/parts.h"

struct compaction_entry {
    uint64_t index, compacted;
};

static struct {
    struct compaction_entry *entries;
    size_t count;
    uint64_t requested, common; /* as in StoredHistory */
} compactions;

uint64_t model_history_compacted(uint64_t index) {
    for (size_t i = compactions.count; i > 0; i--)
        if (compactions.entries[i - 1].index <= index)
            return compactions.entries[i - 1].compacted;
    return 1;
}

void model_history_compact(uint64_t index, const Raftkv__V1__CompactCommand *command) {
    uint64_t before = model_history_compacted(index);

    if (command->requested && command->revision >= index)
        return;
    if (compactions.count == 0)
        compactions.common = index - 1;
    if (command->common_revision > 0 && command->common_revision < compactions.common)
        compactions.common = command->common_revision;
    if (command->requested && command->revision > compactions.requested)
        compactions.requested = command->revision;
    compactions.entries =
        xrealloc(compactions.entries, (compactions.count + 1) * sizeof *compactions.entries);
    compactions.entries[compactions.count++] =
        (struct compaction_entry){index, command->revision > before ? command->revision : before};
}

bool model_history_is_common(uint64_t revision) {
    return compactions.count > 0 && revision >= compactions.requested &&
           revision >= compactions.common && revision + 1 >= model_history_compacted(model_last());
}

uint64_t model_history_maybe_compacted(void) {
    uint64_t first = compactions.count > 0 ? compactions.entries[0].index : model_last();
    uint64_t compacted = model_history_compacted(model_last());

    return (compacted > first ? compacted : first) - 1;
}

/* Checks the revision at which the node's history starts (its floor). Until the first compaction in
 * the log, a node that has not met all members trims its history by itself, so its floor may be
 * higher than the model's. */
void model_history_check_floor(const struct machine *machine) {
    uint64_t first = compactions.count > 0 ? compactions.entries[0].index : UINT64_MAX;
    uint64_t found = state_floor(machine->node->state) + 1, expected, index, term;

    state_applied(machine->node->state, &index, &term);
    expected = model_history_compacted(index);
    must(found == expected || (found > expected && found <= first),
         "the history of %s at index %" PRIu64 " starts at %" PRIu64 ", not %" PRIu64,
         machine->name, index, found, expected);
}

struct comparison {
    const struct machine *machine;
    uint64_t floor;
    size_t versions;
};

static bool compare_version(void *data, struct bytes name, const struct state_record *record,
                            uint64_t end) {
    struct comparison *comparison = data;
    unsigned key = model_key_of(&(ProtobufCBinaryData){name.size, without_const(name.data)});
    const struct version *version = model_at(key, record->modify_revision);

    must(version->revision == record->modify_revision && version->lease == record->lease &&
             bytes_compare(bytes_in(version->value),
                           (struct bytes){record->value, record->value_size}) == 0,
         "%s has a wrong version of k%02u at revision %" PRIu64, comparison->machine->name, key,
         record->modify_revision);
    must(end == STATE_CURRENT ||
             (model_at(key, end - 1) == version && model_at(key, end) != version),
         "on %s, version %" PRIu64 " of k%02u ends at %" PRIu64, comparison->machine->name,
         version->revision, key, end);
    /* A range delete below the floor may not have removed this version yet, so do not count it. */
    comparison->versions += version->revision >= model_at(key, comparison->floor)->revision;
    return true;
}

static size_t count_versions(unsigned key, uint64_t floor, uint64_t index) {
    const struct version *version = model_at(key, index);
    size_t count = version->exists;

    while (version->revision > floor) {
        version = model_at(key, version->revision - 1);
        count += version->exists;
    }
    return count;
}

void model_history_check_versions(const struct machine *machine) {
    struct state *state = machine->node->state;
    struct comparison comparison = {.machine = machine, .floor = state_floor(state)};
    struct disk_faults *faults = disk_faults(machine->disk);
    uint64_t read_fails = faults->read_fails, index, term;
    size_t expected = 0;
    int r;

    faults->read_fails = 0;
    r = state_scan_versions(state, &(struct state_scan){0}, compare_version, &comparison);
    faults->read_fails = read_fails;
    if (r < 0 && machine->disk_trouble)
        return;
    state_applied(state, &index, &term);
    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        expected += count_versions(key, comparison.floor, index);
    must(r == 0 && comparison.versions == expected,
         "%s has %zu versions at index %" PRIu64 ", not %zu", machine->name, comparison.versions,
         index, expected);
}
