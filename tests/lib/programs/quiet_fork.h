/* ASan's allocator does not survive a fork() while another thread allocates, unlike glibc's. */
#pragma once

#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

static inline int count_running_threads(void) {
    glob_t threads;
    int count = 0;

    if (glob("/proc/self/task/*/stat", 0, NULL, &threads) != 0)
        return 0;
    for (size_t i = 0; i < threads.gl_pathc; i++) {
        FILE *file = fopen(threads.gl_pathv[i], "re");
        char state;

        if (!file)
            continue;
        count += fscanf(file, "%*d (%*[^)]) %c", &state) == 1 && state != 'S';
        fclose(file);
    }
    globfree(&threads);
    return count;
}

/* Forks once the library's thread sleeps. */
static inline pid_t quiet_fork(void) {
    while (count_running_threads() > 1)
        poll(NULL, 0, 1);
    return fork();
}
