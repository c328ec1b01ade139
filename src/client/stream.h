/*
 * A connection to one endpoint that gives up at a deadline: connect, send, receive frames. It has
 * TLS where the user has the files for that (src/tls/user.h).
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"

struct tls;

struct stream {
    int fd;              /* -1: not connected */
    struct tls *tls;     /* NULL: plain */
    struct buffer input; /* has come, and nobody has taken it yet */
};

#define STREAM_NULL ((struct stream){.fd = -1})

/*
 * Looks the endpoint (HOST:PORT) up and connects to the first of its addresses that answers, until
 * the deadline (transport_now()) and for at most 2 s. Returns 0 and the descriptor, or a negative
 * errno with a message that names the endpoint and the reason: -EAGAIN when no name server
 * answered.
 */
int stream_connect(const char *endpoint, uint64_t deadline, int *ret_fd, struct failure *failure);
/* The same, and agrees on TLS with the node. For a stream that is not connected. */
int stream_open(struct stream *stream, const char *endpoint, uint64_t deadline,
                struct failure *failure);
void stream_close(struct stream *stream);

/*
 * Sends it all. A negative errno (-ETIMEDOUT at the deadline) means that the last byte was not
 * handed over, so a frame can't have been understood by the other side.
 */
int stream_send(struct stream *stream, const uint8_t *data, size_t size, uint64_t deadline);

/*
 * Receives one frame and gives its content (without the length) in `frame`, whose old content is
 * dropped. Returns 0 or a negative errno: -ETIMEDOUT at the deadline, -ECONNRESET when the other
 * side has closed, -EMSGSIZE when it announced more than size_max, -EACCES when it does not take
 * this user's certificate, and so nothing that was sent.
 */
int stream_receive_frame(struct stream *stream, size_t size_max, uint64_t deadline,
                         struct buffer *frame);
/* Whether something has come that the descriptor does not show any more. */
bool stream_has_input(const struct stream *stream);
/* What a negative errno of sending or receiving means, for a person. */
const char *stream_explain(const struct stream *stream, int r);
