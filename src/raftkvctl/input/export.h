/*
 * Reads the keys that "raftkvctl list --output=json", "etcdctl get -w json" or "consul kv export"
 * printed. All three use the members "key" and "value" but encode them differently, so input that
 * cannot be identified is refused. So is an export that was made with --keys-only.
 */
#pragma once

#include "proto/unpack.h"
#include "raftkvctl/input/source.h"

struct export_item {
    ProtobufCBinaryData key, value; /* malloc'd */
    uint64_t lease;                 /* 0: none */
    bool has_mode; /* the export says which `mode` the key has (base/file_modes_root.h) */
    unsigned mode;
    bool is_mode; /* the key only holds the mode of a file, whose item has that mode too */
};

/* Receives each item from export_read(). The item is valid only during the call. A result other
 * than 0 stops the reading. */
typedef int export_taker(void *data, const struct export_item *item, struct failure *failure);

/*
 * Reads one or more exports up to the end of the source, and calls `take` for all items after the
 * first `skip`. Returns 0, the result of `take`, ERROR_INVALID_ARGUMENT, or a negative errno.
 */
[[nodiscard]] int export_read(struct source *source, uint64_t skip, export_taker *take, void *data,
                              struct failure *failure);
