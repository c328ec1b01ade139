/*
 * etcd: reads the keys of a running etcd, and never changes it. May use grpc, transport
 * and output.
 *
 * Functions of this folder return 0, an error_code that remote->failure explains, or a negative
 * errno if a local file fails.
 */
#pragma once

#include "proto/etcd/messages.h"
#include "raftkvctl/grpc/channel.h"

struct remote {
    /* Set by the caller. */
    struct channel *channel;
    const char *url;
    uint32_t timeout_ms;

    bool reached;
    struct failure failure;
};

/*
 * Calls a read-only method, and stores the response, a message of `type`, in *ret. Retries
 * until the timeout if etcd becomes unavailable.
 * ERROR_COMPACTED: the revision is gone. ERROR_TOO_LARGE: the response exceeds the channel's limit.
 */
[[nodiscard]] int remote_call(struct remote *remote, const char *path,
                              const ProtobufCMessage *request,
                              const ProtobufCMessageDescriptor *type, void *ret);
/* The same in two steps, for up to CHANNEL_CALLS_MAX requests in one round trip. `ret` is valid
 * until the next call. */
[[nodiscard]] int remote_call_many(struct remote *remote, const char *path,
                                   const ProtobufCMessage *const requests[], size_t count,
                                   struct bytes ret[]);
[[nodiscard]] int remote_unpack(struct remote *remote, struct bytes response,
                                const ProtobufCMessageDescriptor *type, void *ret);
/* For _cleanup_() on a pointer to any response. */
void remote_response_free(void *pointer);

/* Fails with ERROR_UNSUPPORTED if etcd has authentication turned on. */
[[nodiscard]] int remote_require_no_logins(struct remote *remote);
/* Counts the users and roles. */
[[nodiscard]] int remote_count_accounts(struct remote *remote, size_t *ret);
