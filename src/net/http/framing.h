/*
 * framing: checks the lines of an HTTP/1 request before the parser gets them. http-parser accepts
 * ambiguous lines, so it and a proxy in front of the node could disagree on where a request ends
 * (RFC 9112, sections 2.2, 5 and 7.1).
 */
#pragma once

#include "base/memory.h"

enum framing_part {
    FRAMING_REQUEST_LINE,
    FRAMING_FIELD_NAME,
    FRAMING_FIELD_VALUE,
    FRAMING_CHUNK_SIZE,
    FRAMING_CHUNK_SIZE_END, /* white space after the size */
    FRAMING_CHUNK_EXTENSION,
    FRAMING_CHUNK_END,
};

/* Zero-initialised before each request. */
struct framing {
    enum framing_part part;
    uint64_t data_left; /* the remaining bytes of the body or the current chunk */
    bool in_line, after_cr, is_chunked;
    bool has_bare_lf; /* a line before the body did not end with CRLF */
};

/*
 * Consumes the next piece of `input`, which must not be empty: at most up to the end of the next
 * line, or of the announced body or chunk. On success, returns NULL and stores the piece in *ret.
 * Otherwise returns a static description of the error. Parse each piece before taking the next one.
 * If a piece announces a body or a chunk, report that with the functions below.
 *
 * llhttp refuses some lines that RFC 9112 allows. So in the pieces, each line ends with CRLF, and
 * chunks have no extensions, which the server would ignore anyway. A piece may be empty.
 */
const char *framing_take(struct framing *framing, struct bytes *input, struct bytes *ret);

void framing_begin_body(struct framing *framing, uint64_t size);
void framing_begin_chunks(struct framing *framing);
void framing_begin_chunk(struct framing *framing, uint64_t size);
