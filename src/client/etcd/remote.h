/*
 * etcd: reads the keys and users of a running etcd, and never changes it. May use grpc, transport
 * and output.
 *
 * Functions of this folder return 0, an error_code that remote->failure explains, or a negative
 * errno if a local file fails.
 */
#pragma once

#include "client/grpc/channel.h"
#include "proto/etcd/messages.h"

struct remote {
    /* Set by the caller. */
    struct channel *channel;
    const char *url;
    const char *user, *password; /* NULL: no login */
    uint32_t timeout_ms;
    bool has_certificate;

    char *token; /* the caller frees it with password_free() */
    bool reached;
    struct failure failure;
};

/*
 * Calls a read-only method, and stores the response, a message of `type`, in *ret. Logs in again
 * when the token expires, and retries until the timeout if etcd becomes unavailable.
 * ERROR_COMPACTED: the revision is gone. ERROR_TOO_LARGE: the response exceeds the channel's limit.
 */
int remote_call(struct remote *remote, const char *path, const ProtobufCMessage *request,
                const ProtobufCMessageDescriptor *type, void *ret);
/* For _cleanup_() on a pointer to any response. */
void remote_response_free(void *pointer);

/* Returns whether etcd has authentication turned on. Call this only after keys have been read
 * successfully. */
bool remote_has_auth_enabled(struct remote *remote);
