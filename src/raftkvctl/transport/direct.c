#include "raftkvctl/transport/direct.h"

#include <endian.h>
#include <sys/param.h>

#include "base/limits.h"

enum { HEADER_SIZE = sizeof(uint32_t) };

static void send_request(struct tcp_stream *stream, Request *request, uint64_t deadline) {
    uint64_t left = transport_left(deadline);
    _cleanup_free_ uint8_t *frame = NULL;
    uint32_t header;
    size_t size;

    request->id = 1;
    request->timeout_ms = (uint32_t)MAX(left - MIN(left / 2, DIRECT_ANSWER_MS), 1);
    frame = pack(&request->base, HEADER_SIZE, &size);
    header = htobe32((uint32_t)size);
    memcpy(frame, &header, HEADER_SIZE);
    if (stream->tls)
        tls_seal(stream->tls, frame, HEADER_SIZE + size);
    else
        buffer_append(&stream->output, frame, HEADER_SIZE + size);
    explicit_bzero(frame, HEADER_SIZE + size);
}

/* Returns the size of the response's frame, including its header. Until the whole header has
 * arrived in `input`, returns only the header's size. */
static size_t frame_size(const struct buffer *input) {
    uint32_t header = 0;

    if (input->size >= HEADER_SIZE)
        memcpy(&header, input->data, HEADER_SIZE);
    return HEADER_SIZE + MIN(be32toh(header), CLIENT_FRAME_SIZE_MAX);
}

int direct_call(struct tcp_stream *stream, const char *address, Request *request, uint64_t deadline,
                Response **ret, struct failure *failure) {
    _cleanup_(response_free) Response *response = NULL;
    ProtobufCMessage *message;
    const char *reason;
    int r = 0;

    send_request(stream, request, deadline);
    while (r >= 0 && stream->input.size < frame_size(&stream->input))
        r = tcp_stream_exchange(stream, deadline);
    if (r < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s did not answer: %s.", address, stream->reason);
        failure->fault = stream->fault;
        failure->outcome_unknown = request_has_effect(request);
        return r;
    }
    if (unpack(&raftkv__v1__response__descriptor, stream->input.data + HEADER_SIZE,
               frame_size(&stream->input) - HEADER_SIZE, &unpack_client_limits, &message,
               &reason) < 0)
        return failure_set(failure, ERROR_INTERNAL, "%s: %s", address, reason);
    response = (Response *)message;
    if (!response->error && response_fits(request->body_case, false, response)) {
        *ret = TAKE(response);
        return 0;
    }
    if (!response->error || (int)response->error->code <= 0)
        return failure_set(failure, ERROR_INTERNAL, "%s sent an invalid response.", address);
    failure_set(failure, response_code(response), "%s", response->error->message);
    failure->outcome_unknown = response->error->outcome_unknown;
    return (int)failure->code;
}
