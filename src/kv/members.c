#include "kv/members.h"

#include <errno.h>

#include "base/error.h"
#include "base/limits.h"
#include "kv/command.h"
#include "kv/core/shared.h"
#include "cluster/entry.h"

static struct bytes record_name(struct buffer *memory) {
    return shared_name(SHARED_MEMBERS, 0, (struct bytes){0}, memory);
}

int kv_read_members(struct state *state, Raftkv__V1__StoredMembers **ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    Raftkv__V1__StoredMembers *members;
    struct bytes content;
    int r = state_get_shared(state, record_name(&memory), &content);

    if (r == ERROR_NOT_FOUND) {
        *ret = NULL;
        return 0;
    }
    if (r != 0)
        return r;
    members = raftkv__v1__stored_members__unpack(NULL, content.size, content.data);
    if (!members)
        return -EIO;
    *ret = members;
    return 0;
}

static void apply_update(Raftkv__V1__StoredMember *member, const Raftkv__V1__MemberUpdate *update) {
    if (update->id != member->id)
        return;
    if (update->attribute_case == RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_DIFFERS)
        member->differs = update->differs;
    else if (update->attribute_case == RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_ETCD_URL &&
             strlen(update->etcd_url) <= ETCD_URL_MAX)
        member->etcd_url = update->etcd_url;
    else if (update->attribute_case == RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_ETCD_NAME &&
             strlen(update->etcd_name) <= MEMBER_NAME_MAX)
        member->etcd_name = update->etcd_name;
}

uint32_t kv_protocol_of_updates(const Raftkv__V1__UpdateMembersCommand *command) {
    for (size_t i = 0; i < command->n_updates; i++)
        if (command->updates[i]->attribute_case == RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_ETCD_NAME)
            return PROTOCOL_V7;
    return PROTOCOL_V5;
}

int kv_update_members(struct state *state, const Raftkv__V1__UpdateMembersCommand *command,
                      Raftkv__V1__StoredMembers **ret) {
    Raftkv__V1__StoredMembers stored = RAFTKV__V1__STORED_MEMBERS__INIT, *old;
    Raftkv__V1__StoredMember members[MEMBERS_MAX], *pointers[MEMBERS_MAX];
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r;

    if (command->n_members == 0 || command->n_members > MEMBERS_MAX)
        return ERROR_INTERNAL;
    r = kv_read_members(state, &old);
    if (r != 0)
        return r;
    for (size_t i = 0; i < command->n_members; i++) {
        members[i] = kv_member(old, command->cluster_id, command->members[i]);
        pointers[i] = &members[i];
        for (size_t j = 0; j < command->n_updates; j++)
            apply_update(&members[i], command->updates[j]);
    }
    stored.cluster_id = command->cluster_id;
    stored.members = pointers;
    stored.n_members = command->n_members;
    r = shared_put_message(state, record_name(&memory), &stored.base);
    raftkv__v1__stored_members__free_unpacked(old, NULL);
    return r != 0 ? r : kv_read_members(state, ret);
}

bool kv_member_differs_after(const struct log_entry *entry, uint64_t id, bool differs) {
    ARENA_ON_STACK(arena, 1024);
    const Raftkv__V1__Command *command =
        entry->type == ENTRY_COMMAND ? command_decode(&arena, entry->data, entry->size) : NULL;
    Raftkv__V1__StoredMember member = kv_member(NULL, 0, id);

    if (!command || command->body_case != RAFTKV__V1__COMMAND__BODY_UPDATE_MEMBERS)
        return differs;
    member.differs = differs;
    for (size_t i = 0; i < command->update_members->n_updates; i++)
        apply_update(&member, command->update_members->updates[i]);
    return member.differs;
}
