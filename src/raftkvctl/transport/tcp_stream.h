/* A blocking connection, with or without TLS. Deadlines are times of transport_now(). */
#pragma once

#include "tls/tls.h"

/* A connection to a server, with its buffers. A zero-initialized stream is closed. */
struct tcp_stream {
    bool is_open;
    int fd;
    struct tls *tls;             /* the caller may set it after connecting; the stream frees it */
    struct buffer input, output; /* in plain text */
    const char *reason;          /* describes the last error, without a final period */
    enum connect_fault fault;    /* of that error */
};

/* Connects to `address`, a valid HOST:PORT, by the deadline. Looking up the host may take up to
 * `lookup_ms`. The host's addresses are then dialled in turn, and the function gives up
 * `connect_ms` after dialling the last one. Returns 0 or a negative errno. */
[[nodiscard]] int tcp_stream_open(struct tcp_stream *stream, const char *address,
                                  uint64_t lookup_ms, uint64_t connect_ms, uint64_t deadline);
/* Sends as much of stream->output as possible, waits for the socket, and reads once into
 * stream->input. Returns the number of bytes received, which may be 0, or a negative errno, which
 * is -EPROTO if TLS has failed. */
[[nodiscard]] int tcp_stream_exchange(struct tcp_stream *stream, uint64_t deadline);
/* Closes the stream, and wipes its input buffer, which may contain a private key. */
void tcp_stream_close(struct tcp_stream *stream);
