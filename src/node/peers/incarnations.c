/*
 * incarnations: stores the latest known incarnation of each member in the file `runs`. A member
 * that starts with older data is thus refused even if all others have restarted (copies.c). The
 * file is written in the background, shortly after a member was admitted, so a crash may lose the
 * latest update. The hellos that have arrived since this node started are kept by known_members.c.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/peers/peers.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"

#define RUNS_FILE "runs"

static const char *next_line(const char *line) {
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

/* Parses "MEMBER=INCARNATION NONCE PROTOCOL", with the id and the nonce in hexadecimal. Earlier
 * releases write no protocol. */
static bool parse_member(const char *line, struct past_incarnation *ret) {
    *ret = (struct past_incarnation){0};
    return sscanf(line, "%" SCNx64 "=%" SCNu64 " %" SCNx64 "%*[ ]%" SCNu32, &ret->id,
                  &ret->incarnation, &ret->nonce, &ret->protocol) >= 3;
}

/* After the members, the lines "copy=MEMBER NONCE" list the known copies, the oldest first. */
static void parse(struct node *node, const char *text) {
    struct incarnations *file = &node->peers->incarnations;

    for (const char *line = text; *line; line = next_line(line)) {
        struct past_incarnation past;
        struct known_copy copy;

        if (sscanf(line, "copy=%" SCNx64 " %" SCNx64, &copy.member_id, &copy.nonce) == 2) {
            copy_proofs_add(node, copy);
        } else if (file->count < MEMBERS_MAX && parse_member(line, &past)) {
            /* This node has no link to an older member anyway. Such a member, if it stays down,
             * must not hold back the node's later restarts. */
            past.protocol = MAX(past.protocol, PROTOCOL_MIN);
            file->past[file->count++] = past;
        }
    }
}

uint64_t node_find_old_member(const char *directory) {
    _cleanup_free_ char *text = NULL;
    struct past_incarnation past;

    if (store_read_file(directory, RUNS_FILE, &text) < 0)
        return 0;
    for (const char *line = text; *line; line = next_line(line))
        if (parse_member(line, &past) && past.protocol < PROTOCOL_MIN)
            return past.id;
    return 0;
}

/* Read errors are ignored: the members will send their hellos again. */
void incarnations_load(struct node *node) {
    if (store_read_file(node->directory.path, RUNS_FILE, &node->peers->incarnations.text) == 0)
        parse(node, node->peers->incarnations.text);
}

bool incarnations_name_others(const char *directory, bool otherwise) {
    _cleanup_free_ char *text = NULL;
    int r = store_read_file(directory, RUNS_FILE, &text);

    return r == -ENOENT ? otherwise : r < 0 || text[0];
}

const struct past_incarnation *incarnations_past(const struct node *node, uint64_t id) {
    for (size_t i = 0; i < node->peers->incarnations.count; i++)
        if (node->peers->incarnations.past[i].id == id)
            return &node->peers->incarnations.past[i];
    return NULL;
}

static char *format(struct node *node) {
    struct configuration members;
    char *text = xstrdup("");

    member_peers(node->member, &members);
    for (size_t i = 0; i < members.count; i++) {
        uint64_t id = members.servers[i].id;
        const struct known_member *known = known_find(node, id);
        const struct past_incarnation *past = incarnations_past(node, id);
        _cleanup_free_ char *before = text;

        if (id == node->identity.member_id || (!known && !past))
            text = TAKE(before);
        else
            text = xasprintf("%s%016" PRIx64 "=%" PRIu64 " %" PRIx64 " %" PRIu32 "\n", before, id,
                             known ? known->incarnation : past->incarnation,
                             known ? known->nonce : past->nonce,
                             known ? known->protocol : past->protocol);
    }
    for (size_t i = COPIES_KNOWN; i > 0 && text[0]; i--) {
        const struct known_copy *copy = &node->peers->copies.known[i - 1];
        _cleanup_free_ char *before = NULL;

        if (!configuration_find(&members, copy->member_id))
            continue;
        before = text;
        text =
            xasprintf("%scopy=%016" PRIx64 " %" PRIx64 "\n", before, copy->member_id, copy->nonce);
    }
    return text;
}

/* Saves again, because a hello may have arrived during the write. */
static void saved(struct node *node, bool is_written) {
    node->peers->incarnations.is_unsaved = !is_written;
    incarnations_save(node);
    copy_proofs_publish(node);
}

static const struct node_record runs_record = {
    .file = RUNS_FILE, .lane = LANE_BACKGROUND, .done = saved};

static bool is_alone(const struct node *node) {
    struct configuration members;

    member_peers(node->member, &members);
    return members.count == 1 && members.servers[0].id == node->identity.member_id;
}

void incarnations_save(struct node *node) {
    struct incarnations *file = &node->peers->incarnations;
    _cleanup_free_ char *text = NULL;

    if (records_is_writing(node, &runs_record) || node->stopping)
        return;
    text = format(node);
    /* Write an empty file only if this node is the only member. A damaged node takes an empty file
     * to mean that it has no other member to wait for. */
    if (!text[0] && !is_alone(node))
        return;
    if (file->text ? strcmp(text, file->text) == 0
                   : !text[0] && node->repair_policy != REPAIR_EMPTY)
        return;
    free(file->text);
    file->text = TAKE(text);
    file->is_unsaved = true;
    records_write_text(node, &runs_record, file->text);
}

bool incarnations_file_is_missing(const struct node *node) {
    return store_is_missing(node->directory.path, RUNS_FILE);
}

void incarnations_save_again(struct node *node) {
    if (records_is_writing(node, &runs_record) || !node->peers->incarnations.text)
        return;
    free(TAKE(node->peers->incarnations.text));
    incarnations_save(node);
}

void incarnations_deinit(struct node *node) {
    free(TAKE(node->peers->incarnations.text));
}
