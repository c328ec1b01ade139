/* The properties of org.raftkv1.Node: dbus/org.raftkv1.Node.xml. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/memory.h"
#include "api/dbus/interfaces/interfaces.h"

static void status_free(Raftkv__V1__MemberStatus **status) {
    raftkv__v1__member_status__free_unpacked(*status, NULL);
}

#define PROGRESS_TYPE "(" BUS_PROGRESS_TYPES ")"

/* The field of MemberStatus that a property shows: commit_index for CommitIndex. */
static char *field_of(const char *property) {
    char *field, *end;

    if (strcmp(property, "MemberID") == 0)
        return xstrdup("id");
    field = end = xcalloc(2, strlen(property) + 1);
    for (const char *at = property; *at; at++) {
        *end++ = (char)tolower(*at);
        if (islower(at[0]) && isupper(at[1]))
            *end++ = '_';
    }
    return field;
}

static int get_property(sd_bus *connection, const char *at, const char *interface,
                        const char *property, sd_bus_message *reply, void *userdata,
                        sd_bus_error *error) {
    const struct bus *bus = userdata;
    _cleanup_(status_free) Raftkv__V1__MemberStatus *status = service_local_status(bus->service);
    _cleanup_free_ char *field = field_of(property);

    (void)connection;
    (void)at;
    (void)interface;
    (void)error;
    return mapping_append_field(reply, &status->base, field);
}

/* What PropertiesChanged tells of. */
struct announced {
    uint64_t cluster_id;
    uint64_t term;
    int role;
    int state;
    char alarm[32];
    uint32_t alarms; /* a checksum of their messages */
    char leader[MEMBER_NAME_MAX + 1];
};

static size_t list(const struct bus *bus, void *ret) {
    _cleanup_(status_free) Raftkv__V1__MemberStatus *status = service_local_status(bus->service);
    struct announced *node = ret;

    *node = (struct announced){.cluster_id = status->cluster_id,
                               .term = status->term,
                               .role = (int)status->role,
                               .state = (int)status->state};
    snprintf(node->alarm, sizeof node->alarm, "%s", status->alarm);
    for (size_t i = 0; i < status->n_alarms; i++)
        node->alarms =
            crc32c(node->alarms, status->alarms[i]->message, strlen(status->alarms[i]->message));
    snprintf(node->leader, sizeof node->leader, "%s", status->leader);
    return 1;
}

static uint64_t id(const void *object) {
    (void)object;
    return 0; /* it stays */
}

static char *path(const void *object) {
    (void)object;
    return xstrdup(OBJECT_PATH);
}

static size_t compare(const void *before, const void *after,
                      const char *ret[static OBJECT_CHANGES_MAX]) {
    const struct announced *old = before, *new = after;
    size_t count = 0;

    if (new->cluster_id != old->cluster_id)
        ret[count++] = "ClusterID";
    if (new->role != old->role)
        ret[count++] = "Role";
    if (new->state != old->state)
        ret[count++] = "State";
    if (new->term != old->term)
        ret[count++] = "Term";
    if (strcmp(new->leader, old->leader) != 0)
        ret[count++] = "Leader";
    if (strcmp(new->alarm, old->alarm) != 0)
        ret[count++] = "Alarm";
    if (new->alarms != old->alarms)
        ret[count++] = "Alarms";
    return count;
}

/* clang-format off */
static const sd_bus_vtable vtable[] = {
    SD_BUS_VTABLE_START(0),
    SD_BUS_PROPERTY("Name", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_CONST),
    SD_BUS_PROPERTY("MemberID", "t", get_property, 0, SD_BUS_VTABLE_PROPERTY_CONST),
    SD_BUS_PROPERTY("ClusterID", "t", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_PROPERTY("Role", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_PROPERTY("State", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_PROPERTY("Term", "t", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_PROPERTY("Leader", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_PROPERTY("CommitIndex", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("AppliedIndex", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("LastIndex", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("CompactedRevision", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("HistoryMilliseconds", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("HistoryBytes", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("SnapshotCount", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("SnapshotIndex", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("SnapshotMilliseconds", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("SnapshotBytes", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("Receiving", "a" PROGRESS_TYPE, get_property, 0, 0),
    SD_BUS_PROPERTY("Sending", "a" PROGRESS_TYPE, get_property, 0, 0),
    SD_BUS_PROPERTY("PeerAddress", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_CONST),
    SD_BUS_PROPERTY("ClientAddress", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_CONST),
    SD_BUS_PROPERTY("Version", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_CONST),
    SD_BUS_PROPERTY("AvoidsLeadership", "b", get_property, 0, 0),
    SD_BUS_PROPERTY("LastBackup", "t", get_property, 0, 0),
    SD_BUS_PROPERTY("Alarm", "s", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_PROPERTY("Alarms", "a(ss)", get_property, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
    SD_BUS_VTABLE_END,
};
/* clang-format on */

const struct object_kind node_object = {
    .interface = "org.raftkv1.Node",
    .vtable = vtable,
    .size = sizeof(struct announced),
    .max = 1,
    .list = list,
    .id = id,
    .path = path,
    .compare = compare,
};
