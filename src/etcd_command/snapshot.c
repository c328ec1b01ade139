#include "etcd_command/snapshot.h"

#include <stdio.h>
#include <stdlib.h>

int snapshot_command(int argc, char **argv) {
    (void)argc;
    (void)argv;
    fputs("raftkv-etcd: Use raftkvctl check and raftkvd --restore for snapshots.\n", stderr);
    return EXIT_FAILURE;
}
