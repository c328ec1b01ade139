#include "raftkvctl/setup/restored_access.h"

#include "base/text_join.h"
#include "raftkvctl/core/invocation.h"

enum { NAMES_SHOWN_MAX = 50 };

typedef Raftkv__V1__StoredUser StoredUser;
typedef Raftkv__V1__AccessRole Role;

static int compare_name(const void *name, const void *element) {
    return strcmp(name, access_record_name(*(ProtobufCMessage *const *)element));
}

static const void *find_namesake(const struct access_records *records,
                                 const ProtobufCMessage *record) {
    ProtobufCMessage **found;

    if (records->count == 0)
        return NULL;
    found = bsearch(access_record_name(record), records->items, records->count,
                    sizeof(ProtobufCMessage *), compare_name);
    return found ? *found : NULL;
}

static bool has_role(const Raftkv__V1__User *user, const char *role) {
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], role) == 0)
            return true;
    return false;
}

static void compare_user(const StoredUser *stored, const StoredUser *later) {
    const Raftkv__V1__User *user = stored->user;

    if (!later || later->id != stored->id) {
        warning("The restore undoes the removal of the user %s. Afterwards, run \"raftkvctl user "
                "remove %s\".%s",
                user->name, user->name,
                later ? " That also locks out the later user of that name: invite it again." : "");
        return;
    }
    if (stored->password && later->password_revision != stored->password_revision)
        warning("The restore makes an earlier password of %s valid again.", user->name);
    if (user->account > 0 && later->user->account != user->account)
        warning("The restore gives the account %u back to %s.", user->account, user->name);
    for (size_t i = 0; i < user->n_roles; i++)
        if (!has_role(later->user, user->roles[i]))
            warning("The restore gives the role %s back to %s.", user->roles[i], user->name);
}

static bool are_equal(const ProtobufCMessage *a, const ProtobufCMessage *b) {
    size_t a_size, b_size;
    _cleanup_free_ uint8_t *a_data = pack(a, 0, &a_size), *b_data = pack(b, 0, &b_size);

    return a_size == b_size && memcmp(a_data, b_data, a_size) == 0;
}

static void compare_with_end(const struct backup_access *access) {
    for (size_t i = 0; i < access->users.count; i++)
        compare_user((const StoredUser *)access->users.items[i],
                     find_namesake(&access->end->users, access->users.items[i]));
    for (size_t i = 0; i < access->roles.count; i++) {
        const ProtobufCMessage *role = access->roles.items[i],
                               *later = find_namesake(&access->end->roles, role);

        if (!later || !are_equal(role, later))
            warning("The restore undoes %s of the role %s.", later ? "a change" : "the removal",
                    access_record_name(role));
    }
}

void restored_access_warn(const struct backup_access *access) {
    _cleanup_free_ char *names = NULL;

    if (access->users.count == 0)
        return;
    if (access->end) {
        compare_with_end(access);
        notice("Any removals of users, revocations and password changes after the end of the "
               "archive are undone too.");
        return;
    }
    for (size_t i = 0; i < access->users.count && i < NAMES_SHOWN_MAX; i++)
        text_join(&names, ", ", access_record_name(access->users.items[i]));
    warning(
        "Later removals of users, changes of passwords and roles, and revocations that this "
        "machine does not know are undone; repeat them afterwards. The restored users are: %s%s.",
        names, access->users.count > NAMES_SHOWN_MAX ? ", and others" : "");
}
