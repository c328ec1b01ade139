/* access: lists users and roles, without passwords. Any member can answer this request. */
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "service/auth/auth.h"
#include "service/core/core.h"
#include "service/core/read.h"
#include "service/core/read_index.h"

/* Pointers to the elements of a response. The users are shallow copies. */
struct listing {
    struct buffer roles, users;
    const Raftkv__V1__User *revocations; /* may be NULL */
};

static void add_role(struct listing *listing, const Raftkv__V1__AccessRole *role) {
    buffer_append(&listing->roles, &role, sizeof(Raftkv__V1__AccessRole *));
}

static void add_user(struct listing *listing, const Raftkv__V1__StoredUser *stored) {
    Raftkv__V1__User *user = xmemdup(stored->user, sizeof *user);

    user->has_password = stored->password != NULL;
    buffer_append(&listing->users, &user, sizeof(Raftkv__V1__User *));
}

/* The result points into the listing. */
static Raftkv__V1__AccessResponse response_of(const struct listing *listing) {
    Raftkv__V1__AccessResponse list = RAFTKV__V1__ACCESS_RESPONSE__INIT;

    list.roles = (Raftkv__V1__AccessRole **)listing->roles.data;
    list.n_roles = listing->roles.size / sizeof(Raftkv__V1__AccessRole *);
    list.users = (Raftkv__V1__User **)listing->users.data;
    list.n_users = listing->users.size / sizeof(Raftkv__V1__User *);
    list.revocations = listing->revocations ? listing->revocations->certificates : NULL;
    list.n_revocations = listing->revocations ? listing->revocations->n_certificates : 0;
    return list;
}

static void list_all(struct listing *listing, const struct kv_access *access) {
    const Raftkv__V1__AccessRole *role;
    const Raftkv__V1__StoredUser *user;

    for (size_t i = 0; (role = kv_role_at(access, i)); i++)
        add_role(listing, role);
    for (size_t i = 0; (user = kv_user_at(access, i)); i++)
        if (strcmp(user->user->name, REVOCATION_LIST) == 0)
            listing->revocations = user->user;
        else
            add_user(listing, user);
}

static void list_role_once(struct listing *listing, const struct kv_access *access,
                           const char *name) {
    const Raftkv__V1__AccessResponse listed = response_of(listing);
    const Raftkv__V1__AccessRole *role = kv_find_role(access, name);

    if (role && !role_find(&listed, name))
        add_role(listing, role);
}

static void list_named(struct listing *listing, const struct kv_access *access,
                       const Raftkv__V1__AccessRequest *request) {
    const struct kv_user *user = kv_find_user(access, request->user);

    list_role_once(listing, access, request->role);
    if (!user || !user_name_valid(request->user))
        return;
    add_user(listing, user->stored);
    for (size_t i = 0; i < user->role_count; i++)
        list_role_once(listing, access, kv_role_name(user->roles[i]));
}

static void answer_access(struct read *read) {
    const Raftkv__V1__AccessRequest *request = read->call->request->access;
    Raftkv__V1__AccessResponse list;
    struct listing listing = {0};

    if (request->only_named)
        list_named(&listing, read->access, request);
    else
        list_all(&listing, read->access);
    list = response_of(&listing);
    list.disabled = kv_access_is_disabled(read->access);
    list.enforced = !kv_access_is_open(read->access);
    list.revision = kv_access_version(read->access);
    call_answer(read->call, RESPONSE_OF(ACCESS, access, &list));
    for (size_t i = 0; i < list.n_users; i++)
        free(list.users[i]);
    buffer_deinit(&listing.users);
    buffer_deinit(&listing.roles);
}

static int validate_listing(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__AccessRequest *body = request->access;

    if (!body->only_named && (body->user[0] || body->role[0]))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A user or a role can only be given together with only_named.");
    return 0;
}

static const struct reader access_reader = {.answer = answer_access};

const struct request_handler access_listing_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_ACCESS,
        .needs = NEEDS_INSPECTOR,
        .validate = validate_listing,
        .execute = read_index_wait,
        .reads_state = true,
        .reader = &access_reader,
    },
    {0},
};
