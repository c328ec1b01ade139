#include "daemon/host/process.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"

static void add_memory(struct statistics *statistics) {
    uint64_t page_size = (uint64_t)sysconf(_SC_PAGESIZE);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    char *rest;

    if (file_load("/proc/self/statm", 0, page_size, &text) < 0)
        return;
    statistics_add(statistics, STATISTIC_PROCESS_VIRTUAL, NULL,
                   strtoull((char *)text.data, &rest, 10) * page_size);
    statistics_add(statistics, STATISTIC_PROCESS_RESIDENT, NULL,
                   strtoull(rest, NULL, 10) * page_size);
}

/* Counts the open descriptors by listing /proc/self/fd. Returns 0 if that fails. */
static uint64_t list_descriptors(void) {
    DIR *directory = opendir("/proc/self/fd");
    uint64_t count = 0;

    if (!directory)
        return 0;
    for (const struct dirent *entry; (entry = readdir(directory));)
        count += entry->d_name[0] != '.';
    closedir(directory);
    return count - 1; /* minus the directory's own descriptor */
}

/* Returns the number of open descriptors. Since Linux 6.2, that is the size of /proc/self/fd. Older
 * kernels need a listing, which takes milliseconds with thousands of connections. Its result is
 * therefore reused, for one second per thousand descriptors. */
static uint64_t count_descriptors(void) {
    static uint64_t count, valid_until;
    uint64_t now = clock_ms(CLOCK_MONOTONIC) / 1000;
    struct stat found;

    if (stat("/proc/self/fd", &found) == 0 && found.st_size > 0)
        return (uint64_t)found.st_size;
    if (now >= valid_until) {
        count = list_descriptors();
        valid_until = now + count / 1000;
    }
    return count;
}

void process_add_statistics(struct statistics *statistics) {
    uint64_t descriptors = count_descriptors();
    struct rlimit limit;

    check(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    statistics_add(statistics, STATISTIC_PROCESS_CPU, NULL, clock_us(CLOCK_PROCESS_CPUTIME_ID));
    statistics_add(statistics, STATISTIC_PROCESS_FDS_MAX, NULL, limit.rlim_cur);
    if (descriptors > 0)
        statistics_add(statistics, STATISTIC_PROCESS_FDS, NULL, descriptors);
    add_memory(statistics);
}
