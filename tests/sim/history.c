#include "history.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/memory.h"
#include "model.h"
#include "world.h"

struct entry {
    uint64_t begun, ended;
    struct answer answer;
    uint64_t number;  /* for a put of unknown outcome: its operation number */
    uint64_t deletes; /* for a delete of unknown outcome: its keys */
};

static struct {
    struct entry *entries;
    size_t count, capacity;
} history;

static void add(const struct entry *entry) {
    if (history.count == history.capacity) {
        history.capacity = history.capacity ? history.capacity * 2 : 1024;
        history.entries = xrealloc(history.entries, history.capacity * sizeof *history.entries);
    }
    history.entries[history.count++] = *entry;
}

void history_add(uint64_t begun, const struct answer *answer) {
    add(&(struct entry){.begun = begun, .ended = world_event_count(), .answer = *answer});
}

void history_add_unknown(uint64_t begun, uint64_t number) {
    add(&(struct entry){.begun = begun, .ended = NEVER, .number = number});
}

void history_add_unknown_delete(uint64_t begun, uint64_t keys) {
    add(&(struct entry){.begun = begun, .ended = NEVER, .deletes = keys});
}

/* Returns the start of the earliest delete of unknown outcome that could have produced this
 * revision. Any matching delete may be the one that did. */
static uint64_t find_delete(uint64_t revision) {
    uint64_t deleted = model_changes(revision).deleted, existing = 0, begun = NEVER;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        existing |= (uint64_t)model_at(key, revision - 1)->exists << key;
    for (size_t i = 0; i < history.count; i++)
        if ((history.entries[i].deletes & existing) == deleted && history.entries[i].begun < begun)
            begun = history.entries[i].begun;
    must(begun != NEVER, "revision %" PRIu64 " deleted keys %" PRIx64 ", as no client wanted",
         revision, deleted);
    return begun;
}

/* Adds the unacknowledged deletes in the log to the history. The log does not record which client
 * sent a delete, and some come from expired leases. A revision without a put is no transaction,
 * because each writing transaction puts a key. */
static void find_deletes(void) {
    for (uint64_t revision = 1; revision <= model_last(); revision++) {
        struct changes changes = model_changes(revision);

        if (changes.deleted && !changes.put && !model_acknowledged(revision))
            add(&(struct entry){
                .begun = changes.ended_lease ? 0 : find_delete(revision),
                .ended = NEVER,
                .answer = {.revision = revision, .wrote = true},
            });
    }
}

/* Looks up each operation of unknown outcome in the log, and drops those that had no effect. */
static void find_out(void) {
    size_t kept = 0;

    find_deletes();
    for (size_t i = 0; i < history.count; i++) {
        struct entry *entry = &history.entries[i];

        if (entry->number > 0)
            entry->answer =
                (struct answer){.revision = model_operation(entry->number), .wrote = true};
        if (entry->answer.revision > 0)
            history.entries[kept++] = *entry;
    }
    history.count = kept;
}

/* Sorts entries in the order in which the search tries them: by revision, writes first. */
static int compare(const void *a, const void *b) {
    const struct entry *one = a, *other = b;

    if (one->answer.revision != other->answer.revision)
        return one->answer.revision < other->answer.revision ? -1 : 1;
    if (one->answer.wrote != other->answer.wrote)
        return one->answer.wrote ? -1 : 1;
    return one->begun < other->begun ? -1 : one->begun > other->begun;
}

/* Fills *ret with what the entry reads and writes in the group of keys that starts at `first`.
 * Returns false if the entry touches none of these keys. */
static bool take_part(const struct entry *entry, unsigned first, struct operation *ret) {
    const struct answer *answer = &entry->answer;
    bool touches = false;

    *ret = (struct operation){.begun = entry->begun, .ended = entry->ended};
    for (unsigned i = 0; i < HISTORY_GROUP; i++) {
        const struct version *now = model_at(first + i, answer->revision);
        const struct version *before = model_at(first + i, answer->revision - answer->wrote);

        ret->read[i] = answer->read >> (first + i) & 1 ? before->operation : UNTOUCHED;
        ret->written[i] = UNTOUCHED;
        if (answer->wrote && now->revision == answer->revision)
            ret->written[i] = now->operation;
        touches |= ret->read[i] != UNTOUCHED || ret->written[i] != UNTOUCHED;
    }
    return touches;
}

void history_check(void) {
    struct operation *operations;

    find_out(); /* may add entries, so it precedes the allocation */
    operations = xcalloc(history.count + 1, sizeof *operations);
    qsort(history.entries, history.count, sizeof *history.entries, compare);
    for (unsigned first = 0; first < MODEL_KEYS_MAX; first += HISTORY_GROUP) {
        size_t count = 0;

        for (size_t i = 0; i < history.count; i++)
            count += take_part(&history.entries[i], first, &operations[count]);
        must(linearizable(operations, count),
             "the history of k%02u to k%02u (%zu operations) is not linearizable", first,
             first + HISTORY_GROUP - 1, count);
    }
    free(operations);
}
