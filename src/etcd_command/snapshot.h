/* raftkv-etcd snapshot status|restore. */
#pragma once

/* argv[0] is "snapshot". Returns the exit status. */
int snapshot_command(int argc, char **argv);
