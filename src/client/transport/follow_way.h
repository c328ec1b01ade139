/* What following over TCP (follow.c) and over D-Bus (bus_follow.c) share. */
#pragma once

#include <errno.h>

#include "client/transport/follow.h"

enum {
    /* What became of waiting, beside 0 and failures. */
    ENDED = -EINTR,
    SILENT = -ETIMEDOUT,
};

/* Waits for something to read from `fd` (-1: for the time alone). Returns 0, ENDED or SILENT. */
int follow_wait(const struct follow *follow, int fd, uint64_t until);
