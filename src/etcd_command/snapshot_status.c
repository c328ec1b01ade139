/* snapshot status: prints the same output as etcdutl, because scripts parse it. The output includes
 * a version only if the snapshot has one, as those of etcd 3.6 and later do. */
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/crc32c.h"
#include "etcd_command/snapshot.h"

enum { COLUMNS_MAX = 5, CELL_SIZE = 32 };

struct cells {
    char text[COLUMNS_MAX][CELL_SIZE];
    size_t count;
};

/* Formats a size with decimal units (kB, MB), and with a fraction only for numbers below 10. */
static void format_size(uint64_t size, char ret[static CELL_SIZE]) {
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    uint64_t unit = 1, tenths;
    size_t i = 0;

    for (; size / unit >= 1000 && i + 1 < countof(units); i++)
        unit *= 1000;
    tenths = (size * 10 + unit / 2) / unit;
    snprintf(ret, CELL_SIZE, "%.*f %s", tenths < 100, (double)tenths / 10, units[i]);
}

static struct cells cells_of(const struct etcd_status *status, const char *version) {
    struct cells cells = {.count = version[0] ? COLUMNS_MAX : COLUMNS_MAX - 1};

    snprintf(cells.text[0], CELL_SIZE, "%" PRIx32, status->hash);
    snprintf(cells.text[1], CELL_SIZE, "%" PRIu64, status->revision);
    snprintf(cells.text[2], CELL_SIZE, "%" PRIu64, status->keys);
    format_size(status->size, cells.text[3]);
    snprintf(cells.text[4], CELL_SIZE, "%s", version);
    return cells;
}

static void print_rule(const int *widths, size_t count) {
    for (size_t i = 0; i < count; i++) {
        putchar('+');
        for (int k = 0; k < widths[i] + 2; k++)
            putchar('-');
    }
    puts("+");
}

static void print_table(const struct cells *cells) {
    static const char *const titles[] = {"HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "VERSION"};
    int widths[COLUMNS_MAX] = {0};

    for (size_t i = 0; i < cells->count; i++)
        widths[i] = (int)MAX(strlen(titles[i]), strlen(cells->text[i]));
    print_rule(widths, cells->count);
    for (size_t i = 0; i < cells->count; i++) {
        int indent = (widths[i] - (int)strlen(titles[i])) / 2;

        printf("| %*s%-*s ", indent, "", widths[i] - indent, titles[i]);
    }
    puts("|");
    print_rule(widths, cells->count);
    for (size_t i = 0; i < cells->count; i++)
        printf("| %*s ", widths[i], cells->text[i]);
    puts("|");
    print_rule(widths, cells->count);
}

static void print_status(const struct etcd_status *status, const char *version,
                         enum status_format format) {
    const struct cells cells = cells_of(status, version);

    switch (format) {
    case FORMAT_SIMPLE:
        for (size_t i = 0; i < cells.count; i++)
            printf("%s%s", cells.text[i], i + 1 < cells.count ? ", " : "\n");
        break;
    case FORMAT_TABLE:
        print_table(&cells);
        break;
    case FORMAT_JSON:
        printf("{\"hash\":%" PRIu32 ",\"revision\":%" PRIu64 ",\"totalKey\":%" PRIu64
               ",\"totalSize\":%" PRIu64,
               status->hash, status->revision, status->keys, status->size);
        if (version[0])
            printf(",\"version\":\"%s\"", version);
        puts("}");
        break;
    case FORMAT_FIELDS:
        printf("\"Hash\" : %" PRIu32 "\n\"Revision\" : %" PRIu64 "\n\"Keys\" : %" PRIu64
               "\n\"Size\" : %" PRIu64 "\n",
               status->hash, status->revision, status->keys, status->size);
        if (version[0])
            printf("\"Version\" : %s\n", version);
        break;
    }
}

/* Verifies a backup, and computes its status. The hash covers the keys and their values. */
static int read_backup(struct backup_keys *keys, struct etcd_status *status,
                       struct failure *failure) {
    const struct snapshot_record *item;
    int r = backup_keys_verify(keys, failure);

    if (r != 0)
        return r;
    status->revision = keys->summary.header.snapshot.index;
    status->size = keys->summary.size;
    while ((r = backup_keys_next(keys, &item, failure)) == 0) {
        status->hash = crc32c(status->hash, item->key, item->key_size);
        status->hash = crc32c(status->hash, item->record.value, item->record.value_size);
        status->keys++;
    }
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int snapshot_status(const char *file, enum status_format format,
                    const struct backup_context *context, struct failure *failure) {
    const struct backup_source_options options = {
        .context = *context, .only_reads = true, .keep_etcd_file = true};
    _cleanup_(backup_source_close) struct backup_source source = {0};
    struct etcd_status status = {0};
    int r = backup_source_open(&source, file, &options, failure);

    if (r == 0 && source.etcd.size > 0)
        r = etcd_file_status(&source.etcd, &source.context, &status, failure);
    else if (r == 0)
        r = read_backup(&source.keys, &status, failure);
    if (r != 0)
        return r;
    backup_source_warn_if_stale(&source, &source.keys.summary.header);
    print_status(&status, source.etcd.version, format);
    return 0;
}
