/* The exit status that raftkvctl, raftkvd and raftkv-etcd share. */
#pragma once

enum { EXIT_STATUS_INCOMPLETE = 7 }; /* a part of the job is left out, or left to the user */
