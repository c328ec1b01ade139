#pragma once

#include <stdio.h>

/* Skips a cmocka test. scripts/test collects the reason from this line. */
#define skip_because(reason)      \
    do {                          \
        puts("skipped: " reason); \
        fflush(stdout);           \
        skip();                   \
    } while (0)
