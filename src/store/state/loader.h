/*
 * loader: builds a state in a new directory next to the current state's directory, in bounded
 * memory. After a crash, either the old or the new state is complete. state_open() removes the one
 * that `current` does not name.
 *
 * Functions run one at a time, on any lane, and return a negative errno. After an error in adding
 * or finishing, the loader can only be freed.
 */
#pragma once

#include "store/state/history.h"

struct loader;

/* options->directory must exist, and may hold a state of any format, open or not. */
[[nodiscard]] int loader_open(struct loader **ret, const struct state_options *options);
/* Frees the loader. Also removes the new directory, unless the file `current` may name it. Takes
 * NULL; returns NULL. */
struct loader *loader_free(struct loader *loader);
/* The new directory. Owned by the loader. */
const char *loader_path(const struct loader *loader);

/*
 * Optional; call it before adding the first item. Sets the state's protocol version, and says that
 * the old versions of keys were replaced or deleted at revisions from `first` to `last`. Old
 * versions are added in key order. With this range, the loader can group them into files by that
 * revision, so that the files expire one after the other.
 */
void loader_announce(struct loader *loader, uint32_t protocol, uint64_t first, uint64_t last);

/*
 * Add an item to the new state. Calls can be mixed in any order, but each item is added once, and
 * the old versions of one key oldest first. No merging is needed if the current versions (end
 * STATE_CURRENT) come in key order, followed by the shared records in name order.
 */
[[nodiscard]] int loader_add_version(struct loader *loader, struct bytes key,
                                     const struct state_record *record, uint64_t end);
[[nodiscard]] int loader_add_shared(struct loader *loader, struct bytes name, struct bytes data);
[[nodiscard]] int loader_add_changes(struct loader *loader, struct change_place last,
                                     struct bytes changes);

struct loader_summary {
    uint64_t applied_index, applied_term;
    uint64_t installed_index;
    uint64_t configuration_index; /* 0: none */
    struct bytes configuration;
    uint32_t protocol;
    uint64_t floor;         /* the applied index if no history was added */
    uint64_t complete_from; /* see state_complete_from() */
};
/* Makes the new state durable. */
[[nodiscard]] int loader_finish(struct loader *loader, const struct loader_summary *summary);

/* Makes the file `current` name the finished state. No state may be open. Earlier releases refuse
 * the directory from then on. On failure, *ret_done says whether `current` may have been changed
 * anyway. */
[[nodiscard]] int loader_make_current(struct loader *loader, bool *ret_done);
/*
 * Like loader_make_current(), but while `state` is open. `state` then serves the new content, and
 * its old files are removed. Call it on the state lane, between transactions. After -ENOSPC nothing
 * has changed, and the call can be retried. After other errors the node has to stop.
 */
[[nodiscard]] int loader_switch(struct loader *loader, struct state *state,
                                struct failure *failure);
