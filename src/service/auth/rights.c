#include "service/auth/rights.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/file_modes_root.h"
#include "base/memory.h"
#include "kv/kv.h"
#include "service/auth/ticket.h"
#include "service/core/clients.h"

/* ---- callers ---- */

const struct kv_user *rights_find_user(const struct kv_access *access, const struct asker *asker) {
    const struct kv_user *user;

    if (kv_certificate_is_revoked(access, &asker->certificate))
        return NULL;
    if (!asker->user[0])
        return kv_find_account(access, asker->account);
    user = kv_find_user(access, asker->user);
    if (user && asker->password_revision == PASSWORD_UNVERIFIED)
        return ticket_matches(asker, user->stored->password) ? user : NULL;
    if (user && asker->password_revision > 0 &&
        asker->password_revision != user->stored->password_revision)
        return NULL;
    if (user && asker->password_revision == 0 && asker->certificate.invitation > 0 &&
        asker->certificate.invitation < user->stored->id)
        return NULL;
    return user;
}

bool rights_administers(const struct kv_access *access, const struct asker *asker) {
    const struct kv_user *user;

    if (asker->objection && !rights_find_user(access, asker))
        return false;
    if (asker->machine || kv_access_is_open(access))
        return !kv_certificate_is_revoked(access, &asker->certificate);
    user = rights_find_user(access, asker);
    return user && user->administers;
}

bool rights_inspects(const struct kv_access *access, const struct asker *asker) {
    const struct kv_user *user = rights_find_user(access, asker);

    return rights_administers(access, asker) || (user && user->inspects);
}

uint64_t rights_lease_owner(const struct kv_access *access, const struct asker *asker) {
    const struct kv_user *user;

    if (rights_administers(access, asker))
        return 0;
    user = rights_find_user(access, asker);
    /* No user has this ID, so a removed user owns no leases. */
    return user ? user->stored->id : UINT64_MAX;
}

/* Returns the access version to store in the caller's commands. It is needed even while there are
 * no roles, because the first role may be in flight. In a cluster without users, no role can be in
 * flight, because a user must exist first. The version is then 0, and takes no space in
 * commands. */
uint64_t rights_version(const struct kv_access *access, const struct asker *asker) {
    return asker->machine ? 0 : kv_access_version(access);
}

/* ---- keys ---- */

/* SHOWN_MAX limits the characters for one key, so that three keys fit into a message. */
enum { SHOWN_MAX = 96, KEY_TEXT_MAX = SHOWN_MAX + 16, SPAN_TEXT_MAX = 2 * KEY_TEXT_MAX + 32 };

/* Appends `start` and the key, together in quotes. */
static void show_quoted(const char *start, struct bytes key, char **text) {
    const char *limit = *text + SHOWN_MAX;
    size_t i;

    *text += sprintf(*text, "\"%s", start);
    for (i = 0; i < key.size && *text < limit; i++)
        *text += sprintf(*text,
                         key.data[i] >= ' ' && key.data[i] <= '~' && key.data[i] != '"' ? "%c"
                                                                                        : "\\x%02x",
                         key.data[i]);
    *text += sprintf(*text, i < key.size ? "...\"" : "\"");
}

static void show_key(struct bytes key, char **text) {
    show_quoted("", key, text);
}

static bool is_within_prefix(const struct kv_span *span, struct bytes prefix) {
    _cleanup_free_ uint8_t *memory = NULL;
    const struct bytes end = range_end(&(struct kv_range){.prefix = prefix}, &memory);

    return end.size == 0 || (span->end.size > 0 && bytes_compare(span->end, end) <= 0);
}

/* Writes the narrowest permission that covers the span, as "raftkvctl role set" takes it. */
static void show_permission(enum kv_right right, const struct kv_span *span, char *text) {
    struct bytes prefix = {span->first.data, MIN(span->first.size, SHOWN_MAX)};

    while (!is_within_prefix(span, prefix))
        prefix.size--;
    show_quoted(right == KV_READ ? "read:" : "write:", prefix, &text);
}

static void show_span(const struct kv_span *span, char text[static SPAN_TEXT_MAX]) {
    if (is_one_key(span->first, span->end)) {
        text += sprintf(text, "the key ");
        show_key(span->first, &text);
        return;
    }
    text += sprintf(text, span->first.size == 0 && span->end.size == 0 ? "all keys" : "the keys ");
    if (span->first.size > 0) {
        text += sprintf(text, "from ");
        show_key(span->first, &text);
        text += sprintf(text, span->end.size > 0 ? " to just " : " onward");
    }
    if (span->end.size > 0) {
        text += sprintf(text, "before ");
        show_key(span->end, &text);
    }
}

/* The check of one request's keys. It stops at the first key that is refused. */
struct look {
    const struct kv_user *user;
    struct failure *failure;
    int result;
};

/* Whether the span holds only the modes of pushed files to which the user has this right. Without
 * this rule, a role for one prefix would get private files without their protection. */
static bool may_use_modes(const struct kv_user *user, enum kv_right right,
                          const struct kv_span *modes) {
    const size_t skipped = strlen(FILE_MODES_ROOT);
    struct kv_span files, allowed;
    bool partly;

    /* An end that is the root itself would become the empty end, which means no limit. */
    if (!is_below_file_modes_root(modes->first) || !is_below_file_modes_root(modes->end) ||
        modes->end.size == skipped)
        return false;
    files = (struct kv_span){{modes->first.data + skipped, modes->first.size - skipped},
                             {modes->end.data + skipped, modes->end.size - skipped}};
    return kv_user_may(user, right, &files, &partly, &allowed);
}

static void look_at(struct look *look, enum kv_right right, const struct kv_span *wanted) {
    const char *name = look->user->stored->user->name, *does = right == KV_READ ? "read" : "write";
    char all[SPAN_TEXT_MAX], part[SPAN_TEXT_MAX], permission[KEY_TEXT_MAX];
    struct kv_span allowed;
    bool partly;

    if (look->result != 0 || kv_user_may(look->user, right, wanted, &partly, &allowed) ||
        may_use_modes(look->user, right, wanted))
        return;
    show_span(wanted, all);
    show_permission(right, wanted, permission);
    if (partly)
        show_span(&allowed, part);
    look->result =
        partly ? failure_set(
                     look->failure, ERROR_PERMISSION_DENIED,
                     "User %s may %s only part of this range: %s. The permission %s is missing.",
                     name, does, part, permission)
               : failure_set(look->failure, ERROR_PERMISSION_DENIED,
                             "User %s may not %s %s. The permission %s is missing.", name, does,
                             all, permission);
}

/* Checks one key as a range. The range ends at the next possible key, which is `key` with a zero
 * byte appended. */
void look_at_key(struct look *look, enum kv_right right, ProtobufCBinaryData key) {
    struct buffer next = BUFFER_NULL;

    buffer_append(&next, key.data, key.len);
    buffer_append(&next, "", 1);
    look_at(look, right, &(struct kv_span){{next.data, key.len}, {next.data, next.size}});
    buffer_deinit(&next);
}

/* Whether the range starts after the end of its prefix, and the user has the right to that whole
 * prefix. Such a range has no keys, so it is allowed even if no permission covers its start. */
static bool is_empty_part_of_permitted_prefix(const struct kv_user *user, enum kv_right right,
                                              const struct kv_range *range) {
    const struct kv_range whole = {.prefix = range->prefix};
    _cleanup_free_ uint8_t *memory = NULL;
    struct kv_span allowed;
    bool partly;

    return range_has_ended(&whole, range->from) &&
           kv_user_may(user, right, &(struct kv_span){whole.prefix, range_end(&whole, &memory)},
                       &partly, &allowed);
}

void look_at_range(struct look *look, enum kv_right right, const struct kv_range *range) {
    _cleanup_free_ uint8_t *memory = NULL;
    const struct kv_span wanted = {range_first(range), range_end(range, &memory)};

    if (!is_empty_part_of_permitted_prefix(look->user, right, range))
        look_at(look, right, &wanted);
}

void look_at_unknown(struct look *look) {
    if (look->result == 0)
        look->result =
            failure_set(look->failure, ERROR_PERMISSION_DENIED,
                        "The keys of this request cannot be determined, so it is not permitted.");
}

static int look_at_keys(const struct kv_user *user, const struct request_handler *handler,
                        const Raftkv__V1__Request *request, struct failure *failure) {
    struct look look = {.user = user, .failure = failure};

    if (handler->keys)
        handler->keys(&look, request);
    else
        look_at_unknown(&look);
    return look.result;
}

/* ---- all requests ---- */

static int refuse_unknown(const struct kv_access *access, const struct asker *asker,
                          struct failure *failure) {
    if (kv_certificate_is_revoked(access, &asker->certificate))
        return failure_set(failure, ERROR_UNAUTHENTICATED, CERTIFICATE_REVOKED);
    if (asker->objection && kv_access_is_open(access))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "Without TLS, this node serves only root, its own account and users who "
                           "log in, and %s. Log in, set up TLS, or set AllowPlain=yes on the node.",
                           asker->objection);
    if (asker->unvouched)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "This node is not a member of the cluster; use another node.");
    if (asker->password_revision == PASSWORD_UNVERIFIED)
        return failure_set(failure, ERROR_UNAUTHENTICATED,
                           "The token is not valid or has expired; log in again.");
    if (asker->password_revision > 0)
        return failure_set(failure, ERROR_UNAUTHENTICATED,
                           "The password that %s logged in with is no longer valid.", asker->user);
    if (asker->user[0] && asker->certificate.invitation > 0)
        return failure_set(failure, ERROR_UNAUTHENTICATED,
                           "The user %s that this certificate was issued to has been removed. Ask "
                           "an administrator for a new invitation.",
                           asker->user);
    if (asker->user[0])
        return failure_set(failure, ERROR_UNAUTHENTICATED, "There is no user %s.", asker->user);
    if (asker->account > 0)
        return failure_set(failure, ERROR_UNAUTHENTICATED,
                           "This request requires a user, and account %u does not belong to one.",
                           asker->account);
    return failure_set(
        failure, ERROR_UNAUTHENTICATED,
        "This request requires a user; log in with a password, token or certificate.");
}

/* Returns the rights that a restricted port requires for a request that is otherwise open to all.
 * Statistics stay open to all, like /metrics. */
static enum request_needs needs_on_port(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_AUTHENTICATE:
    case RAFTKV__V1__REQUEST__BODY_WHO_AM_I:
    case RAFTKV__V1__REQUEST__BODY_STATS:
    case RAFTKV__V1__REQUEST__BODY_METRICS:
        return NEEDS_NOTHING;
    default:
        return NEEDS_USER;
    }
}

int rights_check(const struct kv_access *access, const struct asker *asker,
                 const struct request_handler *handler, const Raftkv__V1__Request *request,
                 struct failure *failure) {
    enum request_needs needs;
    const struct kv_user *user;

    if (rights_administers(access, asker))
        return 0;
    needs = handler_needs(handler, request);
    if (needs == NEEDS_NOTHING && asker->status_rule != STATUS_IS_OPEN)
        needs = needs_on_port(request);
    if (needs == NEEDS_NOTHING && !kv_certificate_is_revoked(access, &asker->certificate))
        return 0;
    user = rights_find_user(access, asker);
    if (!user)
        return refuse_unknown(access, asker, failure);
    if (needs == NEEDS_USER || (needs == NEEDS_INSPECTOR && user->inspects))
        return 0;
    if (needs == NEEDS_KEYS)
        return look_at_keys(user, handler, request, failure);
    return failure_set(failure, ERROR_PERMISSION_DENIED,
                       "User %s is not an administrator, and lacks the permission %s.",
                       user->stored->user->name,
                       needs == NEEDS_INSPECTOR ? "inspect" : "administer");
}

int rights_check_reading(const struct kv_access *access, const struct asker *asker,
                         const struct kv_range *range, struct failure *failure) {
    struct look look = {.failure = failure};

    if (rights_administers(access, asker))
        return 0;
    look.user = rights_find_user(access, asker);
    if (!look.user)
        return refuse_unknown(access, asker, failure);
    look_at_range(&look, KV_READ, range);
    return look.result;
}

bool rights_may_read(const struct kv_access *access, const struct asker *asker,
                     ProtobufCBinaryData key) {
    struct failure unused;
    struct look look = {.user = rights_find_user(access, asker), .failure = &unused};

    if (rights_administers(access, asker))
        return true;
    if (!look.user)
        return false;
    look_at_key(&look, KV_READ, key);
    return look.result == 0;
}
