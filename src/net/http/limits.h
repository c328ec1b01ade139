/* The limits of the HTTP server; docs/reference/errors-and-limits.md#grpc-json-and-http states them
 * for users. */
#pragma once

enum {
    /* The size of a request's headers; each field counts 32 extra bytes, as in HTTP/2. */
    HTTP_HEADER_BYTES_MAX = 16 * 1024,
    HTTP_STREAMS_MAX = 10000, /* on one connection */
    /* Open requests for pages (see http_server_add_page()) on one connection. */
    HTTP_PAGES_MAX = 128,
    HTTP_RESETS_BURST = 2 * HTTP_STREAMS_MAX,
    HTTP_RESETS_PER_SECOND = 1000,
    HTTP_STREAM_WINDOW = 65535,                  /* bytes that a client may send on a new stream */
    HTTP_DISCARDED_BYTES_MAX = 32 * 1024 * 1024, /* the size of a body that no handler reads */

    /* Unsent bytes at which no more output is produced. */
    HTTP_STREAM_OUTPUT_MAX = 512 * 1024,
    HTTP_CLIENT_OUTPUT_MAX = 32 * 1024 * 1024, /* for all streams of a connection together */

    /* The time that a client has to send a request. Each byte of the body extends the deadline by a
     * millisecond, but never to more than this time from now. */
    HTTP_REQUEST_TIMEOUT_MS = 10 * 1000,
    HTTP_STALL_TIMEOUT_MS = 120 * 1000, /* for a client that reads nothing of a response */
    HTTP_IDLE_TIMEOUT_MS = 15 * 60 * 1000,
};
