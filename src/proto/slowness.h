/* Finds the disks and lines that make writes slow, from the status of all members. */
#pragma once

#include "proto/unpack.h"

/* Returns a sentence (malloc'd), or NULL if writes are not slow. */
char *slowness_explain(const Raftkv__V1__StatusResponse *status,
                       const Raftkv__V1__MemberStatus *leader);
