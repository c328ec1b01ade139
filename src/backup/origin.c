#include "backup/origin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/address.h"
#include "base/cleanup.h"

#define SHOWN_VARIABLE "_RAFTKV_SHOWN_ORIGIN"

enum { SKEW_S = 60 }; /* tolerated between the clocks of two machines */

/* Parses the raft configuration in the header. docs/internals/disk-format.md has its encoding. */
size_t backup_members(const struct backup_header *header,
                      struct backup_member ret[static MEMBERS_MAX]) {
    enum { HEADER_SIZE = 1 + 8, ID_SIZE = 8, END_SIZE = 1 + 1 };
    const struct snapshot_header *snapshot = &header->snapshot;
    size_t at = HEADER_SIZE + ID_SIZE, count = 0;

    for (; count < MEMBERS_MAX && at < snapshot->configuration_size; count++) {
        _cleanup_free_ char *text = xasprintf("%.*s", (int)(snapshot->configuration_size - at),
                                              (const char *)snapshot->configuration + at);
        struct backup_member *member = &ret[count];
        const char *rest = text;

        at += strlen(text) + END_SIZE + ID_SIZE;
        if (!address_list_next(&rest, member->name) ||
            !address_list_next(&rest, member->peer_address) ||
            !address_list_next(&rest, member->client_address) ||
            !address_valid(member->client_address))
            break;
    }
    return count;
}

struct cluster_ids backup_clusters(const struct backup_source *source,
                                   const struct backup_header *header) {
    struct cluster_ids clusters = header->replaces;

    cluster_ids_add(&clusters, header->cluster_id);
    cluster_ids_add(&clusters, source->point.last_cluster_id);
    return clusters;
}

/* Leaves the descriptor's offset as it is. */
static bool read_header(int fd, struct backup_header *ret) {
    _cleanup_(backup_file_deinit) struct backup_file file = {.fd = fd};
    const off_t offset = lseek(fd, 0, SEEK_CUR);
    struct failure ignored;
    bool is_read = lseek(fd, 0, SEEK_SET) == 0 && backup_file_begin(&file, ret, &ignored) == 0;

    lseek(fd, offset, SEEK_SET);
    return is_read;
}

struct origin origin_of_header(const struct backup_header *header) {
    if (header->stale && header->last_write > 0)
        return (struct origin){header->cluster_id, header->last_write, ORIGIN_LAST_WRITE};
    return (struct origin){header->cluster_id, header->taken,
                           header->stale ? ORIGIN_SAVED : ORIGIN_CURRENT};
}

struct origin origin_of_source(const struct backup_source *source) {
    _cleanup_(backup_header_deinit) struct backup_header header = {0};

    if (source->kind == BACKUP_SOURCE_ARCHIVE)
        return (struct origin){source->point.cluster_id, source->point.position.time,
                               ORIGIN_CURRENT};
    return read_header(source->keys.fd, &header) ? origin_of_header(&header) : (struct origin){0};
}

struct age_text age_format(uint64_t seconds) {
    static const struct {
        uint64_t seconds;
        const char *name;
    } units[] = {{24 * 3600, "days"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    struct age_text age;
    size_t unit = 0;

    while (units[unit].seconds > 1 && seconds < 2 * units[unit].seconds)
        unit++;
    snprintf(age.text, sizeof age.text, "%" PRIu64 " %s", seconds / units[unit].seconds,
             units[unit].name);
    return age;
}

char *origin_describe(struct origin origin) {
    static const char *const meanings[] = {
        [ORIGIN_CURRENT] = " at",
        [ORIGIN_LAST_WRITE] = ", last written at",
        [ORIGIN_SAVED] = ", of unknown age, and saved at",
    };
    const uint64_t now = (uint64_t)time(NULL), then = MIN(origin.time, BACKUP_TAKEN_MAX);
    const bool is_ahead = then > now + SKEW_S;
    _cleanup_free_ char *cluster = origin.cluster_id != 0
                                       ? xasprintf("cluster %016" PRIx64, origin.cluster_id)
                                       : xstrdup("an unknown cluster");

    if (then == 0)
        return xasprintf("The data is that of %s at an unknown time.", cluster);
    return xasprintf("The data is that of %s%s %s, %s %s.", cluster, meanings[origin.meaning],
                     moment_format_utc((int64_t)then).text,
                     age_format(is_ahead ? then - now : now - MIN(now, then)).text,
                     is_ahead ? "ahead of this machine's clock" : "ago");
}

static char *format_mark(struct origin origin) {
    return xasprintf("%016" PRIx64 " %" PRIu64, origin.cluster_id, origin.time);
}

void origin_mark_shown(struct origin origin) {
    _cleanup_free_ char *mark = format_mark(origin);

    (void)setenv(SHOWN_VARIABLE, mark, true);
}

bool origin_was_shown(struct origin origin) {
    _cleanup_free_ char *mark = format_mark(origin);

    return strcmp(getenv(SHOWN_VARIABLE) ?: "", mark) == 0;
}
