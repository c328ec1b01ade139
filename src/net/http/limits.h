/* The limits of the HTTP server; docs/reference/http.md states them for users. */
#pragma once

enum {
    HTTP_HEADER_BYTES_MAX = 16 * 1024, /* of a request; each field counts 32 more, as in HTTP/2 */
    HTTP_STREAMS_MAX = 10000,          /* on one connection */
    HTTP_PAGES_MAX = 128,              /* the streams of one connection that request pages */
    HTTP_RESETS_BURST = 2 * HTTP_STREAMS_MAX,
    HTTP_RESETS_PER_SECOND = 1000,
    HTTP_STREAM_WINDOW = 65535,                  /* bytes that a client may send on a new stream */
    HTTP_DISCARDED_BYTES_MAX = 32 * 1024 * 1024, /* of a body that no handler reads */

    /* Unsent bytes at which no more output is produced. */
    HTTP_STREAM_OUTPUT_MAX = 512 * 1024,
    HTTP_CLIENT_OUTPUT_MAX = 32 * 1024 * 1024, /* of all streams of a connection */

    HTTP_REQUEST_TIMEOUT_MS = 10 * 1000, /* each byte of the body wins back 1 ms */
    HTTP_STALL_TIMEOUT_MS = 120 * 1000,  /* for a client that reads nothing of a response */
    HTTP_IDLE_TIMEOUT_MS = 15 * 60 * 1000,
};
