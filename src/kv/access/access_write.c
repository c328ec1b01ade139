/* Loads and changes the shared records of users and roles. */
#include "kv/access/access_write.h"

#include <errno.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "kv/core/shared.h"

/* ---- reading ---- */

static struct bytes name_of(enum shared_kind kind, const char *name, struct buffer *memory) {
    return shared_name(kind, 0, (struct bytes){(const uint8_t *)name, strlen(name)}, memory);
}

struct loading {
    struct kv_access *access;
    int result;
};

static bool load_role(void *data, struct bytes name, struct bytes content) {
    struct loading *loading = data;
    Raftkv__V1__AccessRole *role;

    if (name.data[0] != SHARED_ROLE)
        return false;
    role = raftkv__v1__access_role__unpack(NULL, content.size, content.data);
    if (role)
        access_add_role(loading->access, role);
    else
        loading->result = -EIO;
    return role;
}

static bool load_user(void *data, struct bytes name, struct bytes content) {
    struct loading *loading = data;
    Raftkv__V1__StoredUser *user;

    if (name.data[0] != SHARED_USER)
        return false;
    user = raftkv__v1__stored_user__unpack(NULL, content.size, content.data);
    if (user && user->user) {
        access_add_user(loading->access, user);
        return true;
    }
    if (user)
        raftkv__v1__stored_user__free_unpacked(user, NULL);
    loading->result = -EIO;
    return false;
}

static int load_disabled(struct state *state, struct kv_access *access) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes content;
    int r = state_get_shared(state, name_of(SHARED_OPEN, "", &memory), &content);

    if (r == 0)
        access_disable(access);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

static int load(struct state *state, uint64_t version, struct kv_access **ret) {
    struct loading loading = {.access = access_new(version)};
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r = state_walk_shared(state, name_of(SHARED_ROLE, "", &memory), load_role, &loading);

    if (r == 0 && loading.result == 0)
        r = state_walk_shared(state, name_of(SHARED_USER, "", &memory), load_user, &loading);
    if (r == 0)
        r = loading.result;
    if (r == 0)
        r = load_disabled(state, loading.access);
    if (r != 0) {
        kv_access_unref(loading.access);
        return r;
    }
    *ret = loading.access;
    return 0;
}

static void *ref(void *access) {
    return kv_access_ref(access);
}

static void unref(void *access) {
    kv_access_unref(access);
}

/* Reads the revision of the last change to users or roles, or 0 if there was none. Each command
 * that changes them stores its revision in the record SHARED_ACCESS. */
static int get_version(struct state *state, uint64_t *ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r = shared_get_number(state, name_of(SHARED_ACCESS, "", &memory), ret);

    if (r == ERROR_NOT_FOUND)
        *ret = 0;
    return r == ERROR_NOT_FOUND ? 0 : r;
}

/* Reloads users and roles, unless the cached version is still current. */
static int refresh(struct state *state, struct state_memory *known) {
    struct kv_access *loaded;
    uint64_t version;
    int r = get_version(state, &version);

    if (r == 0 && (!known->data || kv_access_version(known->data) != version)) {
        r = load(state, version, &loaded);
        if (r != 0)
            return r;
        kv_access_unref(known->data);
        *known = (struct state_memory){.data = loaded, .free = unref, .copy = ref};
    }
    known->in_doubt = r != 0;
    return r;
}

int kv_get_access(struct state *state, struct kv_access **ret) {
    struct state_memory *known = state_lasting_memory(state);
    int r = !known->data || known->in_doubt ? refresh(state, known) : 0;

    if (r == 0)
        *ret = kv_access_ref(known->data);
    return r;
}

int access_check_unchanged(struct state *state, uint64_t version) {
    struct kv_access *access;
    int r = version > 0 ? kv_get_access(state, &access) : 0;

    if (r != 0 || version == 0)
        return r;
    if (kv_access_version(access) != version)
        r = ERROR_PERMISSION_DENIED;
    kv_access_unref(access);
    return r;
}

/* ---- writing ---- */

/* Whether a record's name and size are within the limits. The service checks both too. If a command
 * has bypassed the service's check, this one makes it fail in the same way on all members. */
static bool fits(const char *name, size_t size) {
    return name && name[0] && strlen(name) <= USER_NAME_MAX && size <= ACCESS_RECORD_MAX;
}

/* Records the name as changed if `r`, the result of the change, is 0. Returns `r`. */
static int note_change(const struct writer *writer, struct bytes name, int r) {
    if (r == 0)
        shared_add_name(writer->records, name);
    return r;
}

int access_put(const struct writer *writer, enum shared_kind kind, const char *name,
               const ProtobufCMessage *message) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    _cleanup_free_ uint8_t *data = NULL;
    size_t size = protobuf_c_message_get_packed_size(message);
    struct bytes full;

    if (!fits(name, size))
        return ERROR_INTERNAL;
    data = xmalloc(size);
    protobuf_c_message_pack(message, data);
    full = name_of(kind, name, &memory);
    return note_change(writer, full,
                       state_put_shared(writer->state, full, (struct bytes){data, size}));
}

int access_remove(const struct writer *writer, enum shared_kind kind, const char *name) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes full;

    if (!fits(name, 0))
        return ERROR_INTERNAL;
    full = name_of(kind, name, &memory);
    return note_change(writer, full, state_delete_shared(writer->state, full));
}

int access_put_disabled(const struct writer *writer, bool disabled) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    const struct bytes name = name_of(SHARED_OPEN, "", &memory);
    int r = disabled ? shared_put_number(writer->state, name, 1)
                     : state_delete_shared(writer->state, name);

    return r == ERROR_NOT_FOUND ? 0 : note_change(writer, name, r);
}

/* The user's record after the command. `old` is NULL for a new user. */
static Raftkv__V1__StoredUser changed_user(const struct writer *writer,
                                           const Raftkv__V1__SetUserCommand *command,
                                           const Raftkv__V1__StoredUser *old) {
    Raftkv__V1__StoredUser stored = RAFTKV__V1__STORED_USER__INIT;

    stored.id = old ? old->id : writer->revision;
    stored.user = old && command->only_password ? old->user : command->user;
    if (command->password) {
        stored.password = command->password;
        stored.password_revision = writer->revision;
    } else if (old && !command->remove_password) {
        stored.password = old->password;
        stored.password_revision = old->password_revision;
    }
    return stored;
}

static int set_user(const struct writer *writer, const Raftkv__V1__SetUserCommand *command) {
    Raftkv__V1__StoredUser stored;
    struct kv_access *access;
    const struct kv_user *old;
    int r;

    if (!command->user || !fits(command->user->name, 0))
        return ERROR_INTERNAL;
    r = kv_get_access(writer->state, &access);
    if (r != 0)
        return r;
    old = kv_find_user(access, command->user->name);
    if (old && command->only_new) {
        r = ERROR_ALREADY_EXISTS;
    } else if (old || !command->only_password) {
        stored = changed_user(writer, command, old ? old->stored : NULL);
        r = access_put(writer, SHARED_USER, command->user->name, &stored.base);
    } else {
        r = ERROR_NOT_FOUND;
    }
    kv_access_unref(access);
    return r;
}

static int change(const struct writer *writer, const Raftkv__V1__Command *command) {
    switch (command->body_case) {
    case RAFTKV__V1__COMMAND__BODY_SET_ROLE:
        return access_put(writer, SHARED_ROLE, command->set_role->name, &command->set_role->base);
    case RAFTKV__V1__COMMAND__BODY_REMOVE_ROLE:
        return access_remove(writer, SHARED_ROLE, command->remove_role->name);
    case RAFTKV__V1__COMMAND__BODY_SET_USER:
        return set_user(writer, command->set_user);
    default:
        return access_remove(writer, SHARED_USER, command->remove_user->name);
    }
}

/* Replaces the user or role of this record with what the state has now. */
static int reload_record(struct state *state, struct bytes record, struct kv_access *access) {
    const struct bytes rest = shared_key_of(record);
    _cleanup_free_ char *name = xasprintf("%.*s", (int)rest.size, (const char *)rest.data);
    Raftkv__V1__AccessRole *role = NULL;
    Raftkv__V1__StoredUser *user = NULL;
    bool is_role = record.data[0] == SHARED_ROLE;
    struct bytes content;
    int r = state_get_shared(state, record, &content);

    if (r != 0 && r != ERROR_NOT_FOUND)
        return r;
    if (r == 0 && is_role)
        role = raftkv__v1__access_role__unpack(NULL, content.size, content.data);
    if (r == 0 && !is_role)
        user = raftkv__v1__stored_user__unpack(NULL, content.size, content.data);
    if (r == 0 && !role && !user)
        return -EIO;
    if (is_role)
        access_replace_role(access, name, role);
    else
        access_replace_user(access, name, user);
    return 0;
}

/* Updates the cached users and roles by reading only the records that this command has changed.
 * Does nothing unless the cache has the version from just before the command. */
static int reload_changed(const struct writer *writer) {
    struct state_memory *known = state_lasting_memory(writer->state);
    struct bytes records = buffer_bytes(writer->records), record;
    struct kv_access *access;
    uint64_t version;
    int r = get_version(writer->state, &version);

    known->in_doubt = true;
    if (r != 0 || !known->data || kv_access_version(known->data) != version)
        return r;
    access = access_copy(known->data, writer->revision);
    r = load_disabled(writer->state, access);
    while (r == 0 && shared_next_name(&records, &record))
        if (record.data[0] == SHARED_ROLE || record.data[0] == SHARED_USER)
            r = reload_record(writer->state, record, access);
    if (r != 0) {
        kv_access_unref(access);
        return r;
    }
    kv_access_unref(known->data);
    known->data = access;
    return 0;
}

int access_finish(const struct writer *writer, struct kv_access **ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    const struct bytes name = name_of(SHARED_ACCESS, "", &memory);
    struct kv_access *access;
    int r = reload_changed(writer);

    if (r != 0)
        return r;
    r = note_change(writer, name, shared_put_number(writer->state, name, writer->revision));
    if (r == 0)
        r = kv_get_access(writer->state, &access);
    if (r != 0)
        return r;
    r = access_check(access, kv_access_limits(writer->protocol >= PROTOCOL_V8));
    if (r == 0 && !access_is_within(access, kv_access_limits(false)))
        state_set_protocol(writer->state, PROTOCOL_V8);
    /* When no role is left, clear the flag "disabled", so that creating a role enables access
     * control again. */
    if (r == 0 && !kv_role_at(access, 0))
        r = access_put_disabled(writer, false);
    if (r == 0)
        *ret = access;
    else
        kv_access_unref(access);
    return r;
}

int access_write(const struct writer *writer, const Raftkv__V1__Command *command,
                 struct kv_access **ret) {
    int r = change(writer, command);

    return r != 0 ? r : access_finish(writer, ret);
}
