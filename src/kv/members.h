/* What the state holds about members, apart from the raft configuration. */
#pragma once

#include "proto/unpack.h"

struct log_entry;
struct state;

/* Reads the stored records of the members. Call it on the state lane. The caller frees *ret, which
 * is NULL if nothing is stored. */
[[nodiscard]] int kv_read_members(struct state *state, Raftkv__V1__StoredMembers **ret);
/* The protocol version that all members must speak for this command. */
uint32_t kv_protocol_of_updates(const Raftkv__V1__UpdateMembersCommand *command);
/* Applies the command, and returns the new records. */
[[nodiscard]] int kv_update_members(struct state *state,
                                    const Raftkv__V1__UpdateMembersCommand *command,
                                    Raftkv__V1__StoredMembers **ret);
/* Returns the value that StoredMember.differs will have for the member `id` after the entry is
 * applied. `differs` is the value before the entry. This function does not apply the entry. */
bool kv_member_differs_after(const struct log_entry *entry, uint64_t id, bool differs);

/* Returns the member's record, or an empty one. `all` may be NULL. */
static inline Raftkv__V1__StoredMember kv_member(const Raftkv__V1__StoredMembers *all,
                                                 uint64_t cluster_id, uint64_t id) {
    Raftkv__V1__StoredMember empty;

    for (size_t i = 0; all && all->cluster_id == cluster_id && i < all->n_members; i++)
        if (all->members[i]->id == id)
            return *all->members[i];
    raftkv__v1__stored_member__init(&empty);
    empty.id = id;
    return empty;
}
