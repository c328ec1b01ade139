#include "offline/migrate/upgrade.h"

#include "offline/migrate/old_records.h"
#include "store/state/hash.h"

struct verification {
    struct old_state old;
    struct state_summary summary;
    state_progress progress;
    void *data;
};

static int add_key(void *data, struct bytes key, const struct state_record *record) {
    struct verification *verification = data;
    struct state_summary *summary = &verification->summary;

    summary->records++;
    summary->bytes += key.size + record->value_size;
    summary->hash = state_hash_add(summary->hash, key.data, key.size, record);
    if (verification->progress)
        verification->progress(verification->data, summary->records, verification->old.keys);
    return 0;
}

static int add_shared(void *data, struct bytes name, struct bytes content) {
    struct state_summary *summary = &((struct verification *)data)->summary;

    summary->shared_records++;
    summary->hash = state_hash_add_shared(summary->hash, name, content);
    return 0;
}

/* Ignores the changes: reading them has already checked their pages. */
static int skip_changes(void *, struct change_place, struct bytes) {
    return 0;
}

static int read_all(struct verification *verification) {
    const struct old_visitor visitor = {
        .key = add_key, .shared = add_shared, .changes = skip_changes, .data = verification};
    const struct loader_summary *found = &verification->old.summary;
    int r = old_records_read_summary(&verification->old);

    if (r != 0)
        return r;
    verification->summary = (struct state_summary){
        .applied_index = found->applied_index,
        .applied_term = found->applied_term,
        .installed_index = found->installed_index,
        .configuration_index = found->configuration_index,
        .configuration_size = found->configuration.size,
        .hash = state_hash_begin(found->applied_index),
    };
    return old_records_walk(&verification->old, &visitor);
}

int upgrade_verify(const char *directory, state_progress progress, void *data,
                   struct state_summary *ret, struct failure *failure) {
    struct verification verification = {.progress = progress, .data = data};
    int r = old_state_open(&verification.old, directory, failure);

    if (r == 0)
        r = read_all(&verification);
    if (r == 0) {
        *ret = verification.summary;
        ret->configuration = TAKE(verification.old.configuration.data);
    }
    old_state_close(&verification.old);
    return r;
}
