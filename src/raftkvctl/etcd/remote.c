#include "raftkvctl/etcd/remote.h"

#include <errno.h>
#include <unistd.h>

#include "base/check.h"
#include "base/limits.h"
#include "raftkvctl/transport/transport.h"

#define AUTH "/etcdserverpb.Auth/"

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
    return fail(remote, ERROR_INTERNAL, "");
}

static int send_once(struct remote *remote, const char *path,
                     const ProtobufCMessage *const requests[], size_t count, struct bytes ret[]) {
    int status = channel_call(remote->channel, path, requests, count, ret);

    remote->reached |= status >= 0 && status != GRPC_NO_STATUS;
    return status == GRPC_OK ? 0 : classify(remote, status);
}

int remote_call_many(struct remote *remote, const char *path,
                     const ProtobufCMessage *const requests[], size_t count, struct bytes ret[]) {
    uint64_t deadline = transport_now() + remote->timeout_ms;

    for (;;) {
        int r = send_once(remote, path, requests, count, ret);

        if (r != ERROR_UNAVAILABLE || !remote->reached || transport_left(deadline) == 0)
            return r;
        usleep(RETRY_DELAY_MS * 1000);
    }
}

int remote_unpack(struct remote *remote, struct bytes response,
                  const ProtobufCMessageDescriptor *type, void *ret) {
    const char *reason;

    if (unpack(type, response.data, response.size, &limits, ret, &reason) < 0)
        return failure_set(&remote->failure, ERROR_INTERNAL, "Invalid %s: %s", type->short_name,
                           reason);
    return 0;
}

int remote_call(struct remote *remote, const char *path, const ProtobufCMessage *request,
                const ProtobufCMessageDescriptor *type, void *ret) {
    struct bytes response = {0};

    return remote_call_many(remote, path, &request, 1, &response)
               ?: remote_unpack(remote, response, type, ret);
}

/* etcd 3.4 has no AuthStatus. Its error for an empty login shows whether authentication is on. */
int remote_require_no_logins(struct remote *remote) {
    _cleanup_(remote_response_free) Etcd__AuthenticateResponse *response = NULL;
    Etcd__AuthenticateRequest anonymous;
    int r;

    etcd__authenticate_request__init(&anonymous);
    r = remote_call(remote, AUTH "Authenticate", &anonymous.base,
                    &etcd__authenticate_response__descriptor, &response);
    if (r != 0 && error_has(remote, "authentication is not enabled"))
        return 0;
    if (r != 0 && !error_has(remote, "authentication failed"))
        return r;
    return failure_set(&remote->failure, ERROR_UNSUPPORTED,
                       "etcd at %s requires logins, and does not reveal its passwords, so a copy "
                       "would be open to everyone. Use \"etcdctl snapshot save\" instead: raftkv "
                       "restores a snapshot with its users and passwords.",
                       remote->url);
}

int remote_count_accounts(struct remote *remote, size_t *ret) {
    _cleanup_(remote_response_free) Etcd__AuthRoleListResponse *roles = NULL;
    _cleanup_(remote_response_free) Etcd__AuthUserListResponse *users = NULL;
    const Etcd__Empty request = ETCD__EMPTY__INIT;
    int r = remote_call(remote, AUTH "RoleList", &request.base,
                        &etcd__auth_role_list_response__descriptor, &roles);

    if (r == 0)
        r = remote_call(remote, AUTH "UserList", &request.base,
                        &etcd__auth_user_list_response__descriptor, &users);
    if (r != 0)
        return r;
    check(roles && users);
    *ret = roles->n_roles + users->n_users;
    return 0;
}
