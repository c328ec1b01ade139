/*
 * line: what a connection has measured about the way to its node. Deadlines follow these
 * measurements, so that a slow line is not taken for a dead node. On a good line they add nothing.
 * Times are milliseconds on the clock of loop_now(). Everything here is valid when zeroed.
 */
#pragma once

#include <stdint.h>

/* The progress of one large request or response. */
struct line_transfer {
    uint64_t began, moved; /* when it first and last made progress; 0: there is no transfer */
};

struct line {
    uint64_t round_trip;
    uint64_t opened_at; /* when the connection was made, or its TLS handshake last advanced */
    uint64_t loaded_at; /* when a transfer last moved; it delays the answers behind it */
    struct line_transfer upload, download;
};

/* Notes that data of the TLS handshake has arrived. `is_first` is set for the node's first data. */
void line_note_handshake(struct line *line, bool is_first, uint64_t now);

/* Notes the answer to a request. If the node may have waited before it answered, the answer can
 * only lower the round trip. If `is_prompt` is set, it can also raise it. */
void line_note_answer(struct line *line, uint64_t sent_at, bool is_prompt, uint64_t now);
/* Notes a receipt for a part of a request (proto/receipts.h). */
void line_note_receipt(struct line *line, uint64_t now);
/* Notes that a part of a response has arrived, and that more is to come. */
void line_note_part(struct line *line, uint64_t now);

/* Returns what to add to a fixed deadline for one answer. */
uint64_t line_allowance(const struct line *line);
/* Returns until when the line counts as carrying a large request or response, or 0. */
uint64_t line_transfers_until(const struct line *line);
/* Whether one request or response has been holding up the connection for a second or more. */
bool line_is_held_up(const struct line *line, uint64_t now);
