/* Status, alarms and hashes. */
#include <inttypes.h>
#include <stdio.h>

#include "api/etcd/admin/admin.h"
#include "base/without_const.h"
#include "proto/bytes.h"
#include "proto/health.h"

#define NOSPACE ETCD__ALARM_TYPE__NOSPACE
#define CORRUPT ETCD__ALARM_TYPE__CORRUPT

enum {
    ALARM_TYPES = 2,
    /* etcdctl lists the alarms in each health check, so a hung member must not delay it much. */
    ALARMS_TIMEOUT_MS = 500,
};

static bool contains(char *const *names, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

bool etcd_has_alarm(const Raftkv__V1__MemberStatus *member, Etcd__AlarmType alarm) {
    if (alarm != NOSPACE)
        return health_has_alarm(member, ALARM_DATA_DIFFERS) || health_has_unreadable_keys(member);
    return health_has_alarm(member, ALARM_NO_SPACE) ||
           health_has_alarm(member, ALARM_QUOTA_REACHED);
}

const char *etcd_alarm_name(Etcd__AlarmType alarm) {
    return alarm == NOSPACE ? "NOSPACE" : "CORRUPT";
}

/* ---- Status ---- */

static void reply_status(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const Raftkv__V1__MemberStatus *self = response->status->self;
    const uint64_t quota = call->etcd->settings.quota_bytes;
    Etcd__DowngradeInfo downgrade;
    Etcd__StatusResponse reply;
    char texts[ALARM_TYPES + 1][64], *errors[ALARM_TYPES + 1];

    etcd__status_response__init(&reply);
    reply.header = etcd_header(call, 0);
    reply.version = without_const(ETCD_VERSION);
    reply.storageversion = without_const(ETCD_CLUSTER_VERSION);
    etcd__downgrade_info__init(&downgrade);
    reply.downgradeinfo = &downgrade;
    /* If there is a quota, report the size that counts towards it, because tools compare that size
     * with the quota. Never report 0, because etcdctl divides by the size. */
    reply.dbsize = reply.dbsizeinuse =
        (int64_t)(quota > 0 ? self->data_bytes : self->state_bytes) ?: 1;
    reply.dbsizequota = (int64_t)quota ?: reply.dbsize + (int64_t)self->free_bytes;
    reply.leader =
        service_public_id(call->etcd->service, service_position(call->etcd->service).leader);
    reply.raftindex = self->commit_index;
    reply.raftterm = self->term;
    reply.raftappliedindex = self->applied_index;
    reply.islearner = self->role == RAFTKV__V1__ROLE__ROLE_NONVOTER;
    reply.errors = errors;
    if (reply.leader == 0)
        errors[reply.n_errors++] = without_const("etcdserver: no leader");
    for (Etcd__AlarmType alarm = NOSPACE; alarm <= CORRUPT; alarm++) {
        if (!etcd_has_alarm(self, alarm))
            continue;
        snprintf(texts[alarm], sizeof *texts, "memberID:%" PRIu64 " alarm:%s ",
                 reply.header->member_id, etcd_alarm_name(alarm));
        errors[reply.n_errors++] = texts[alarm];
    }
    etcd_reply(call, &reply.base);
}

static void read_status(struct etcd_call *call) {
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;

    etcd_submit(call, REQUEST_OF(STATUS, status, &status), reply_status);
}

static void handle_status(struct etcd_call *call) {
    etcd_authorize_status(call, read_status);
}

/* ---- Alarm ---- */

/* Whether to list this alarm for the member. NOSPACE is listed only if the cluster refuses writes,
 * because that is its meaning for etcd's clients. CORRUPT includes the alarm data-differs, which is
 * replicated and thus also known for members that are down. */
static bool is_raised(const Raftkv__V1__StatusResponse *status,
                      const Raftkv__V1__MemberStatus *member, Etcd__AlarmType alarm) {
    const Raftkv__V1__MemberStatus *newest = status->self;

    if (alarm != CORRUPT)
        return health_has_alarm(member, ALARM_QUOTA_REACHED) ||
               (etcd_has_alarm(member, alarm) && health_lacks_space(status));
    for (size_t i = 0; i < status->n_members; i++)
        if (status->members[i]->applied_index > newest->applied_index)
            newest = status->members[i];
    return health_has_unreadable_keys(member) ||
           contains(newest->differing, newest->n_differing, member->name);
}

static Etcd__AlarmResponse *select_alarms(struct etcd_call *call,
                                          const Raftkv__V1__StatusResponse *status) {
    Etcd__AlarmResponse *reply = etcd_alloc(call, sizeof *reply);
    const Etcd__AlarmRequest *request = call->request;

    etcd__alarm_response__init(reply);
    reply->alarms = etcd_alloc(call, ALARM_TYPES * status->n_members * sizeof *reply->alarms);
    for (size_t i = 0; i < status->n_members; i++)
        for (Etcd__AlarmType alarm = NOSPACE; alarm <= CORRUPT; alarm++) {
            const Raftkv__V1__MemberStatus *member = status->members[i];
            uint64_t id = service_public_id(call->etcd->service, member->id);
            Etcd__AlarmMember *found;

            if (request->memberid != 0 && request->memberid != id)
                continue; /* the request selects another member */
            if (request->alarm != ETCD__ALARM_TYPE__NONE && request->alarm != alarm)
                continue; /* the request selects another alarm */
            if (!is_raised(status, member, alarm))
                continue;
            found = reply->alarms[reply->n_alarms++] = etcd_alloc(call, sizeof *found);
            etcd__alarm_member__init(found);
            found->memberid = id;
            found->alarm = alarm;
        }
    return reply;
}

static void reply_alarms(struct etcd_call *call, const Raftkv__V1__Response *) {
    Etcd__AlarmResponse *reply = call->data;

    reply->header = etcd_header(call, 0);
    etcd_reply(call, &reply->base);
}

static const Raftkv__V1__MemberStatus *find_member(const struct etcd_call *call,
                                                   const Raftkv__V1__StatusResponse *status,
                                                   const Etcd__AlarmMember *raised) {
    size_t i = 0;

    while (service_public_id(call->etcd->service, status->members[i]->id) != raised->memberid)
        i++;
    return status->members[i];
}

static void disarm(struct etcd_call *call, const Etcd__AlarmResponse *raised,
                   const Raftkv__V1__StatusResponse *status) {
    Raftkv__V1__UpdateMembersRequest body = RAFTKV__V1__UPDATE_MEMBERS_REQUEST__INIT;

    body.n_updates = raised->n_alarms;
    body.updates = etcd_alloc(call, raised->n_alarms * sizeof *body.updates);
    for (size_t i = 0; i < raised->n_alarms; i++) {
        const Raftkv__V1__MemberStatus *member = find_member(call, status, raised->alarms[i]);

        if (raised->alarms[i]->alarm == NOSPACE) {
            etcd_fail(
                call, RPC_FAILED_PRECONDITION,
                "raftkv: NOSPACE ends by itself once there is space; see \"raftkvctl usage\"");
            return;
        }
        if (health_has_unreadable_keys(member)) {
            etcd_fail(call, RPC_FAILED_PRECONDITION,
                      "raftkv: CORRUPT lasts while a file is damaged; see \"raftkvctl status\"");
            return;
        }
        body.updates[i] = etcd_alloc(call, sizeof **body.updates);
        raftkv__v1__member_update__init(body.updates[i]);
        body.updates[i]->id = member->id;
        body.updates[i]->attribute_case = RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_DIFFERS;
    }
    etcd_submit(call, REQUEST_OF(UPDATE_MEMBERS, update_members, &body), reply_alarms);
}

static void alarms_collected(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__AlarmResponse *raised = select_alarms(call, response->status);
    const Etcd__AlarmRequest *request = call->request;

    call->data = raised;
    if (request->action == ETCD__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE && raised->n_alarms > 0)
        disarm(call, raised, response->status);
    else
        reply_alarms(call, response);
}

static void collect_alarms(struct etcd_call *call) {
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;

    status.cluster = true;
    etcd_submit(call, REQUEST_OF(STATUS, status, &status, .timeout_ms = ALARMS_TIMEOUT_MS),
                alarms_collected);
}

static void run_alarm_action(struct etcd_call *call) {
    const Etcd__AlarmRequest *request = call->request;

    if (request->action == ETCD__ALARM_REQUEST__ALARM_ACTION__GET)
        collect_alarms(call);
    else if (request->action == ETCD__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE)
        etcd_authorize_administrator(call, collect_alarms);
    else
        etcd_fail(
            call, RPC_UNIMPLEMENTED,
            "raftkv: only nodes raise alarms; see \"raftkvctl status\" and \"raftkvctl verify\"");
}

static void handle_alarm(struct etcd_call *call) {
    etcd_authorize_status(call, run_alarm_action);
}

/* ---- Hash, HashKV and Defragment ---- */

static void reply_hash(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__HashKVResponse reply = ETCD__HASH_KVRESPONSE__INIT;
    const Etcd__HashKVRequest *request = call->data;

    /* If the request names no revision, the header tells the client which one was hashed. */
    reply.header =
        etcd_header(call, request && request->revision > 0 ? 0 : response->hash->revision);
    reply.hash = (uint32_t)response->hash->hash;
    if (request) {
        reply.compact_revision = (int64_t)response->hash->compacted_revision ?: -1;
        reply.hash_revision = (int64_t)response->hash->revision;
    }
    etcd_reply(call, &reply.base);
}

static void handle_hash(struct etcd_call *call) {
    Raftkv__V1__HashRequest hash = RAFTKV__V1__HASH_REQUEST__INIT;
    const Etcd__HashKVRequest *request = call->data;

    if (request && request->revision > 0)
        hash.revision = (uint64_t)request->revision;
    etcd_submit(call, REQUEST_OF(HASH, hash, &hash, .timeout_ms = ETCD_LONG_TIMEOUT_MS),
                reply_hash);
}

static void revision_exists(struct etcd_call *call, const Raftkv__V1__Response *) {
    handle_hash(call);
}

/* If this node has not applied the revision yet, a linearizable read first checks that it exists.
 * The native hash request would wait for a future revision instead of refusing it. */
static void handle_hash_kv(struct etcd_call *call) {
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    const Etcd__HashKVRequest *request = call->request;

    call->data = without_const(request);
    if (request->revision <= (int64_t)service_position(call->etcd->service).applied) {
        handle_hash(call);
        return;
    }
    get.key = bytes_field_of("\xff");
    get.revision = (uint64_t)request->revision;
    get.allow_missing = true;
    etcd_submit(call, REQUEST_OF(GET, get, &get), revision_exists);
}

static void reply_defragmented(struct etcd_call *call) {
    etcd_reply_header(call, 0);
}

/* raftkv frees space by itself, so this only checks that the caller is an administrator. */
static void handle_defragment(struct etcd_call *call) {
    etcd_authorize_administrator(call, reply_defragmented);
}

const struct rpc_method etcd_maintenance_methods[] = {
    ETCD_UNARY("/etcdserverpb.Maintenance/Status", empty, handle_status, "maintenance/status"),
    ETCD_UNARY("/etcdserverpb.Maintenance/Alarm", alarm_request, handle_alarm, "maintenance/alarm"),
    ETCD_UNARY("/etcdserverpb.Maintenance/Hash", empty, handle_hash, NULL),
    ETCD_UNARY("/etcdserverpb.Maintenance/HashKV", hash_kvrequest, handle_hash_kv,
               "maintenance/hashkv", "maintenance/hash"),
    ETCD_UNARY("/etcdserverpb.Maintenance/Defragment", empty, handle_defragment,
               "maintenance/defragment"),
    ETCD_UNIMPLEMENTED("/etcdserverpb.Maintenance/Downgrade",
                       "raftkv: to downgrade, see \"Downgrades\" in raftkv's guide to upgrades",
                       "maintenance/downgrade"),
    {0},
};
