/* temporary: the directory, configuration and ports of "raftkvd --temporary". */
#pragma once

#include "base/error.h"

struct temporary {
    char *directory;
    char *file; /* the node's configuration */
    char *data;
    int clients, peers, etcd; /* sockets that reserve the node's ports */
};

#define TEMPORARY_NULL ((struct temporary){.clients = -1, .peers = -1, .etcd = -1})

/* Creates a directory in $TMPDIR, with the configuration of a node that forms a cluster at once.
 * Call temporary_remove() afterwards, also after a failure. */
[[nodiscard]] int temporary_create(struct temporary *temporary, struct failure *failure);
void temporary_remove(struct temporary *temporary);
