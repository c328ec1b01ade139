#include "bench/reach.h"

#include <errno.h>
#include <string.h>

#include "raftkvctl/transport/tcp_stream.h"

enum { STEP_MS = 2000 }; /* the timeout for the name lookup, and again for connecting */

int endpoint_reach(const char *endpoint, struct sockaddr_storage *ret, socklen_t *ret_size,
                   struct failure *failure) {
    _cleanup_(tcp_stream_close) struct tcp_stream stream = {0};

    if (tcp_stream_open(&stream, endpoint, STEP_MS, STEP_MS, UINT64_MAX) < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, stream.reason);
    *ret_size = sizeof *ret;
    if (getpeername(stream.fd, (struct sockaddr *)ret, ret_size) < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, strerror(errno));
    return 0;
}
