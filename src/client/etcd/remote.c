#include "client/etcd/remote.h"

#include <errno.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/without_const.h"
#include "client/transport/transport.h"

#define AUTHENTICATE "/etcdserverpb.Auth/Authenticate"
#define AUTH_IS_OFF "authentication is not enabled"

enum { RETRY_DELAY_MS = 100 };

static const struct unpack_limits limits = {
    .size = CHANNEL_RESPONSE_MAX,
    .repeated = (size_t)2 * LEASES_MAX,
    .fields = (size_t)4 * LEASES_MAX,
    .depth = 4,
};

void remote_response_free(void *pointer) {
    protobuf_c_message_free_unpacked(*(ProtobufCMessage **)pointer, NULL);
}

/* etcd's errors are identified by their texts; the codes differ between releases. */
static bool error_has(const struct remote *remote, const char *text) {
    return strstr(channel_error(remote->channel), text) != NULL;
}

static int fail(struct remote *remote, enum error_code code, const char *advice) {
    return failure_set(&remote->failure, code, "etcd at %s: %s.%s", remote->url,
                       channel_error(remote->channel), advice);
}

static int classify(struct remote *remote, int status) {
    if (status == -EMSGSIZE || error_has(remote, "larger than max"))
        return fail(remote, ERROR_TOO_LARGE, "");
    if (!remote->reached)
        return fail(remote, ERROR_UNAVAILABLE,
                    " Check the client URL, and for https also --cacert, --cert and --key.");
    if (status < 0 || status == GRPC_UNAVAILABLE || status == GRPC_NO_STATUS ||
        status == GRPC_RESOURCE_EXHAUSTED || error_has(remote, "deadline exceeded"))
        return fail(remote, ERROR_UNAVAILABLE, "");
    if (error_has(remote, "has been compacted"))
        return fail(remote, ERROR_COMPACTED, "");
    if (status == GRPC_PERMISSION_DENIED || error_has(remote, "permission denied"))
        return fail(remote, ERROR_PERMISSION_DENIED, " Use a user with the role root.");
    if (status == GRPC_UNAUTHENTICATED || error_has(remote, "user name is empty") ||
        error_has(remote, "authentication failed") || error_has(remote, "invalid auth token") ||
        (error_has(remote, "revision") && error_has(remote, "is old")))
        return fail(remote, ERROR_UNAUTHENTICATED, remote->user ? "" : " Log in with --user=root.");
    return fail(remote, ERROR_INTERNAL, "");
}

static int send_once(struct remote *remote, const char *path, const ProtobufCMessage *request,
                     const ProtobufCMessageDescriptor *type, void *ret) {
    struct bytes response = {0};
    int status = channel_call(remote->channel, path, remote->token, request, &response);
    const char *reason;

    remote->reached |= status >= 0 && status != GRPC_NO_STATUS;
    if (status != GRPC_OK)
        return classify(remote, status);
    if (unpack(type, response.data, response.size, &limits, ret, &reason) < 0)
        return failure_set(&remote->failure, ERROR_INTERNAL, "Invalid response to %s: %s", path,
                           reason);
    return 0;
}

static int log_in(struct remote *remote) {
    _cleanup_(remote_response_free) Etcd__AuthenticateResponse *response = NULL;
    Etcd__AuthenticateRequest request;
    int r;

    etcd__authenticate_request__init(&request);
    request.name = without_const(remote->user);
    request.password = without_const(remote->password);
    r = send_once(remote, AUTHENTICATE, &request.base, &etcd__authenticate_response__descriptor,
                  &response);
    if (r != 0 && error_has(remote, AUTH_IS_OFF)) {
        remote->user = NULL;
        return 0;
    }
    if (response)
        remote->token = xstrdup(response->token);
    return r;
}

int remote_call(struct remote *remote, const char *path, const ProtobufCMessage *request,
                const ProtobufCMessageDescriptor *type, void *ret) {
    uint64_t deadline = transport_now() + remote->timeout_ms;

    for (;;) {
        int r = remote->user && !remote->token ? log_in(remote) : 0;

        if (r == 0)
            r = send_once(remote, path, request, type, ret);
        if (r == ERROR_UNAUTHENTICATED && remote->token)
            remote->token = password_free(remote->token);
        else if (r != ERROR_UNAVAILABLE || !remote->reached)
            return r;
        if (transport_left(deadline) == 0)
            return r;
        usleep(RETRY_DELAY_MS * 1000);
    }
}

bool remote_has_auth_enabled(struct remote *remote) {
    Etcd__AuthenticateRequest anonymous;
    struct bytes ignored;

    if (remote->user || !remote->has_certificate)
        return remote->user != NULL;
    /* etcd 3.4 has no AuthStatus. Its error for an empty login shows whether authentication is
     * on. */
    etcd__authenticate_request__init(&anonymous);
    return channel_call(remote->channel, AUTHENTICATE, NULL, &anonymous.base, &ignored) <= 0 ||
           !error_has(remote, AUTH_IS_OFF);
}
