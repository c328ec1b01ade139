/* What following over TCP (follow.c) and over D-Bus (bus_follow.c) share. */
#pragma once

#include <errno.h>

#include "client/transport/follow.h"

enum {
    /* Results of a wait, in addition to 0 and failures. */
    ENDED = -EINTR,
    SILENT = -ETIMEDOUT,
};

/* Waits until `fd` (-1: none) is readable. Returns 0, ENDED, or SILENT at the time `until`. */
int follow_wait(const struct follow *follow, int fd, uint64_t until);
