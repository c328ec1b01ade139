/*
 * lineage_file: keeps the member's lineage when the log is compacted
 * (docs/internals/repair.md#rolled-back-disks). The file is optional: without it, a node knows only
 * the terms in its log.
 *
 * The member writes the file when it applies the first entry of a term, and before it installs a
 * snapshot. A starting node uses only the part of the file that agrees with its log.
 */
#include <errno.h>
#include <inttypes.h>

#include "base/base64.h"
#include "base/starts_with.h"
#include "node/storage/storage.h"
#include "store/fs/sync.h"

#define LINEAGE_FILE "lineage"

/* The file is written on the log lane, so that it is durable before the entries that it describes
 * are compacted. */
static const struct node_record lineage_record = {.file = LINEAGE_FILE, .lane = LANE_LOG};

/* Returns the file's header. It names the cluster and the member, because a file that is left from
 * before a recovery or a repair describes another log. */
static char *format_header(uint64_t cluster_id, uint64_t member_id) {
    return xasprintf("cluster=%016" PRIx64 "\nmember=%016" PRIx64 "\nterms=", cluster_id,
                     member_id);
}

static uint64_t stored_id(const char *text, const char *key) {
    char digits[17];

    return store_text_get(text, key, digits, sizeof digits) < 0 ? 0 : strtoull(digits, NULL, 16);
}

int lineage_file_read(const char *directory, uint64_t cluster_id, uint64_t member_id,
                      struct buffer *ret) {
    _cleanup_free_ char *header = NULL, *text = NULL;
    int r = store_read_file(directory, LINEAGE_FILE, &text);
    struct bytes encoded;

    if (r < 0)
        return r;
    header = format_header(cluster_id ?: stored_id(text, "cluster"),
                           member_id ?: stored_id(text, "member"));
    if (!starts_with(text, header))
        return -ENOENT;
    encoded = text_bytes(text + strlen(header));
    if (base64_decode_strict(encoded, buffer_reserve(ret, base64_decoded_max(encoded.size)),
                             &ret->size))
        return 0;
    ret->size = 0;
    return -EBADMSG;
}

void lineage_file_save(void *data, struct bytes lineage) {
    const struct identity *own = &((struct node *)data)->identity;
    _cleanup_free_ char *header = format_header(own->cluster_id, own->member_id);
    _cleanup_free_ char *encoded = xcalloc(1, base64_encoded_size(lineage.size) + 1);
    _cleanup_free_ char *text = NULL;

    base64_encode(lineage, encoded);
    text = xasprintf("%s%s\n", header, encoded);
    records_write_text(data, &lineage_record, text);
}
