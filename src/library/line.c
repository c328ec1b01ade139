#include "library/line.h"

#include <sys/param.h>

enum {
    ROUND_TRIP_GOOD_MS = 300, /* the library's fixed deadlines allow for this much */
    ROUND_TRIP_MAX_MS = 5000,
    RECEIPT_MS = 2000, /* an upload counts as moving for at least this long after a receipt */
    GAP_MAX_MS = 30000,
    HELD_UP_MS = 1000,
};

void line_note_handshake(struct line *line, bool is_first, uint64_t now) {
    if (is_first)
        line->round_trip = MIN(now - MIN(now, line->opened_at), ROUND_TRIP_MAX_MS);
    line->opened_at = now;
}

void line_note_answer(struct line *line, uint64_t sent_at, bool is_prompt, uint64_t now) {
    uint64_t since = MAX(sent_at, line->opened_at);
    uint64_t taken = now > since ? MIN(now - since, ROUND_TRIP_MAX_MS) : 0;

    if (taken < line->round_trip || (is_prompt && line->loaded_at < sent_at))
        line->round_trip = taken;
}

/* A transfer may pause for as long as it has run, which is the work that a new start would lose. So
 * a long one outlasts a gap, and a short one does not delay the failover from a node that hangs. */
static uint64_t moves_until(struct line_transfer transfer, uint64_t pause_min) {
    uint64_t pause = MIN(transfer.moved - transfer.began, GAP_MAX_MS);

    return transfer.moved ? transfer.moved + MAX(pause, pause_min) : 0;
}

static uint64_t uploads_until(const struct line *line) {
    return moves_until(line->upload, RECEIPT_MS + line_allowance(line));
}

void line_note_receipt(struct line *line, uint64_t now) {
    /* The end of an upload goes unnoticed if its call has ended first. */
    if (uploads_until(line) <= now)
        line->upload.began = now;
    line->upload.moved = line->loaded_at = now;
}

void line_note_part(struct line *line, uint64_t now) {
    if (line->download.moved == 0)
        line->download.began = now;
    line->download.moved = line->loaded_at = now;
}

uint64_t line_allowance(const struct line *line) {
    /* Twice the excess, because a long round trip also varies more. */
    return 2 * (MAX(line->round_trip, ROUND_TRIP_GOOD_MS) - ROUND_TRIP_GOOD_MS);
}

uint64_t line_transfers_until(const struct line *line) {
    uint64_t upload = uploads_until(line), download = moves_until(line->download, 0);

    return MAX(upload, download);
}

bool line_is_held_up(const struct line *line, uint64_t now) {
    return (line->upload.moved >= line->upload.began + HELD_UP_MS && uploads_until(line) > now) ||
           (line->download.moved >= line->download.began + HELD_UP_MS &&
            moves_until(line->download, 0) > now);
}
