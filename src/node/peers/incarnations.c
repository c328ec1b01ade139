/*
 * runs: the last run of each member that this node has met, kept in the file `runs`. So a member
 * that is started with older data is refused also when all others were restarted meanwhile
 * (copies.c). What was met since this start is in memory, too (known_members.c). The file is
 * written in the background, a moment after a member was let in: it is no promise to that member.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/defect.h"
#include "node/node_internal.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"

#define RUNS_FILE "runs"

/* Lines "MEMBER=INCARNATION RUN PROTOCOL", the ids and runs in hexadecimal digits. Earlier releases
 * write no protocol. */
static void parse(struct runs *runs, const char *text) {
    for (const char *line = text; *line && runs->count < MEMBERS_MAX;) {
        struct past_run *past = &runs->past[runs->count];

        if (sscanf(line, "%" SCNx64 "=%" SCNu64 " %" SCNx64 "%*[ ]%" SCNu32, &past->id,
                   &past->incarnation, &past->run, &past->protocol) >= 3)
            runs->count++;
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
}

/* What can't be read is forgotten: the members are met again. */
void runs_load(struct node *node) {
    if (DEFECT(RUNS_FORGOTTEN))
        return;
    if (store_read_file(node->directory.path, RUNS_FILE, &node->runs.text) == 0)
        parse(&node->runs, node->runs.text);
}

const struct past_run *runs_past(const struct node *node, uint64_t id) {
    for (size_t i = 0; i < node->runs.count; i++)
        if (node->runs.past[i].id == id)
            return &node->runs.past[i];
    return NULL;
}

static char *format(struct node *node) {
    struct configuration members;
    char *text = xstrdup("");

    member_peers(node->member, &members);
    for (size_t i = 0; i < members.count; i++) {
        uint64_t id = members.servers[i].id;
        const struct known_member *known = known_find(node, id);
        const struct past_run *past = runs_past(node, id);
        _cleanup_free_ char *before = text;

        if (id == node->identity.member_id || (!known && !past))
            text = TAKE(before);
        else
            text =
                xasprintf("%s%016" PRIx64 "=%" PRIu64 " %" PRIx64 " %" PRIu32 "\n", before, id,
                          known ? known->incarnation : past->incarnation,
                          known ? known->run : past->run, known ? known->protocol : past->protocol);
    }
    return text;
}

static void run_write(struct job *job) {
    struct runs *runs = container_of(job, struct runs, job);
    const struct node *node = container_of(runs, struct node, runs);

    runs->result = store_replace_file(node->directory.path, RUNS_FILE, runs->text);
}

static void write_done(struct job *job) {
    struct runs *runs = container_of(job, struct runs, job);
    struct node *node = container_of(runs, struct node, runs);

    runs->writing = false;
    /* Without space it is written with the next change. */
    if (runs->result < 0 && runs->result != -ENOSPC && runs->result != -EDQUOT)
        node_fatal(node, "Cannot write the file `runs`", runs->result);
    else if (runs->result < 0)
        free(TAKE(runs->text));
    else
        runs_note(node);
}

void runs_note(struct node *node) {
    struct runs *runs = &node->runs;
    _cleanup_free_ char *text = NULL;

    if (runs->writing || node->stopping)
        return;
    text = format(node);
    if (strcmp(text, runs->text ? runs->text : "") == 0)
        return;
    free(runs->text);
    runs->text = TAKE(text);
    runs->writing = true;
    runs->job = (struct job){.run = run_write, .done = write_done};
    node->host->submit(node->host, LANE_BACKGROUND, &runs->job);
}

bool runs_file_is_missing(const struct node *node) {
    return store_is_missing(node->directory.path, RUNS_FILE);
}

void runs_write_again(struct node *node) {
    if (node->runs.writing || !node->runs.text)
        return;
    free(TAKE(node->runs.text));
    runs_note(node);
}

void runs_deinit(struct node *node) {
    free(TAKE(node->runs.text));
}
