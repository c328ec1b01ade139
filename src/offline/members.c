#include "offline/members.h"

#include "base/cleanup.h"
#include "kv/members.h"
#include "store/log/log_salvage.h"

struct configuration offline_configuration(const struct state *state) {
    struct configuration configuration;
    const uint8_t *data;
    const char *reason;
    uint64_t index;
    size_t size;

    state_configuration(state, &index, &data, &size);
    if (!data || configuration_decode(data, size, &configuration, &reason) != 0)
        return (struct configuration){0};
    return configuration;
}

/* Looks up a member's id, for a directory that has lost its identity. Returns 0 if the state does
 * not have the name. */
static uint64_t id_by_name(const struct state *state, const char *name) {
    const struct configuration configuration = offline_configuration(state);
    const struct server *server = configuration_find_name(&configuration, name);

    return server ? server->id : 0;
}

bool offline_data_differs(const struct directory *directory, struct state *state,
                          const char *name) {
    _cleanup_(log_salvage_deinit) struct log_salvage log = {0};
    uint64_t id = directory->member_id ?: id_by_name(state, name);
    uint64_t cluster_id = directory->cluster_id, index, term;
    Raftkv__V1__StoredMembers *members = NULL;
    Raftkv__V1__StoredMember record;

    if (kv_read_members(state, &members) == 0 && members && cluster_id == 0)
        cluster_id = members->cluster_id;
    record = kv_member(members, cluster_id, id);
    state_applied(state, &index, &term);
    log = log_salvage_read(directory->log_path, directory->member_id, index, term);
    for (size_t i = 0; i < log.count; i++)
        record.differs = kv_member_differs_after(&log.entries[i], id, record.differs);
    raftkv__v1__stored_members__free_unpacked(members, NULL);
    return record.differs;
}
