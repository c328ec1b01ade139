/*
 * lineage_file: keeps the member's lineage when the log is compacted (docs/internals/rollbacks.md).
 * A node runs without the file, and then knows only the terms in its log.
 */
#include <errno.h>
#include <inttypes.h>

#include "base/base64.h"
#include "node/storage/storage.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

#define LINEAGE_FILE "lineage"

enum { RETRY_MS = 5000 };

struct lineage_write {
    struct job job;
    struct node *node;
    char *text;
    int result;
};

/* A file that is left from before a recovery or a repair describes another log. */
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
    if (strncmp(text, header, strlen(header)) != 0)
        return -ENOENT;
    encoded = text_bytes(text + strlen(header));
    if (base64_decode_strict(encoded, buffer_reserve(ret, base64_decoded_max(encoded.size)),
                             &ret->size))
        return 0;
    ret->size = 0;
    return -EBADMSG;
}

static void write_work(struct job *job) {
    struct lineage_write *write = container_of(job, struct lineage_write, job);

    write->result = store_space_error(
        store_replace_file(write->node->directory.path, LINEAGE_FILE, write->text));
}

static void write_done(struct job *job) {
    struct lineage_write *write = container_of(job, struct lineage_write, job);
    struct lineage_file *file = &write->node->storage->lineage;

    file->writes--;
    /* The scrub reports a directory that was deleted. */
    if (write->result < 0 && write->result != -ENOSPC && write->result != -ENOENT) {
        node_fatal(write->node, "Cannot write the file `" LINEAGE_FILE "`", write->result);
    } else if (write->result < 0 && file->writes == 0) {
        file->unwritten = TAKE(write->text);
        file->retry_at = node_now(write->node) + RETRY_MS;
    }
    free(write->text);
    free(write);
}

/* The log lane is serial, so the file is durable before the log loses what it describes. */
static void start_write(struct node *node, char *text) {
    struct lineage_write *write = xmalloc(sizeof *write);

    *write = (struct lineage_write){
        .job = {.run = write_work, .done = write_done},
        .node = node,
        .text = text,
    };
    free(TAKE(node->storage->lineage.unwritten));
    node->storage->lineage.writes++;
    node->host->submit(node->host, LANE_LOG, &write->job);
}

void lineage_file_save(void *data, struct bytes lineage) {
    const struct identity *own = &((struct node *)data)->identity;
    _cleanup_free_ char *header = format_header(own->cluster_id, own->member_id);
    _cleanup_free_ char *encoded = xcalloc(1, base64_encoded_size(lineage.size) + 1);

    base64_encode(lineage, encoded);
    start_write(data, xasprintf("%s%s\n", header, encoded));
}

uint64_t lineage_file_deadline(const struct node *node) {
    const struct lineage_file *file = &node->storage->lineage;

    return file->unwritten && !node->stopping ? file->retry_at : UINT64_MAX;
}

void lineage_file_tick(struct node *node) {
    if (node_now(node) >= lineage_file_deadline(node))
        start_write(node, TAKE(node->storage->lineage.unwritten));
}

bool lineage_file_busy(const struct node *node) {
    return node->storage->lineage.writes > 0;
}

void lineage_file_deinit(struct node *node) {
    free(TAKE(node->storage->lineage.unwritten));
}
