#include "client/commands/revert_plan.h"

#include "base/temporary.h"
#include "client/compare/comparison.h"

/* Stored before the value of each step. */
struct step_header {
    uint64_t action, lease, expected;
};

enum { KNOWN_LEASES = 1021 };

struct planner {
    struct revert_plan *plan;
    bool foreign; /* the old keys are another cluster's, whose lease IDs mean nothing here */
    struct {
        uint64_t id;
        bool exists;
    } leases[KNOWN_LEASES];
    struct buffer record;
};

static int report_store(const struct revert_plan *plan, const struct failure *failure) {
    fprintf(plan->invocation->errors, "raftkvctl: %s\n", failure->message);
    return EXIT_STATUS_LOCAL;
}

static int find_out_if_foreign(struct planner *planner, const struct key_stream *before) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
    struct failure failure = {0};
    int r, status;

    if (!before->path)
        return 0;
    body.stale = true;
    request.body_case = RAFTKV__V1__REQUEST__BODY_MEMBERS;
    request.members = &body;
    r = invocation_try(planner->plan->invocation, &request, &response, &failure);
    status = report_call(planner->plan->invocation, r, response, &failure);
    if (status == 0)
        planner->foreign =
            response->members->cluster_id != before->source.keys.summary.header.cluster_id;
    return status;
}

static int check_lease(struct planner *planner, uint64_t lease, bool *ret_usable) {
    __auto_type known = &planner->leases[lease % KNOWN_LEASES];
    int status = 0;

    if (lease == 0 || planner->foreign) {
        *ret_usable = lease == 0;
        return 0;
    }
    if (known->id != lease)
        status = lease_exists(planner->plan->invocation, lease, &known->exists);
    known->id = lease;
    *ret_usable = known->exists;
    return status;
}

static int store_step(struct planner *planner, const struct plan_step *step) {
    const struct step_header header = {step->action, step->item.lease, step->item.expected};
    struct revert_plan *plan = planner->plan;
    struct failure failure = {0};

    if (plan->steps < PLAN_EXAMPLES_MAX) {
        plan->examples[plan->steps].action = step->action;
        buffer_append(&plan->examples[plan->steps].key, step->item.key.data, step->item.key.size);
    }
    plan->steps++;
    plan->counts.of[step->action]++;
    planner->record.size = 0;
    buffer_append(&planner->record, &header, sizeof header);
    if (step->action != ACTION_SKIP_LEASE) {
        plan->writes++;
        plan->writes_size += batch_item_size(&step->item);
        buffer_append(&planner->record, step->item.value.data, step->item.value.size);
    }
    if (sorter_add(plan->store, step->item.key, buffer_bytes(&planner->record), &failure) != 0)
        return report_store(plan, &failure);
    return 0;
}

enum key_action revert_action_of(const struct batch_item *item) {
    if (item->deletes)
        return ACTION_DELETE;
    return item->expected > 0 ? ACTION_OVERWRITE : ACTION_RESTORE;
}

static int add_step(struct planner *planner, const Raftkv__V1__KeyValue *old,
                    const Raftkv__V1__KeyValue *current) {
    const ProtobufCBinaryData *key = old ? &old->key : &current->key;
    struct plan_step step = {.item = {.key = {key->data, key->len}, .deletes = !old}};
    bool usable;
    int status;

    if (current && planner->plan->invocation->arguments->only_deleted)
        return 0;
    if (current)
        step.item.expected = current->modify_revision;
    if (old) {
        step.item.value = (struct bytes){old->value.data, old->value.len};
        step.item.lease = old->lease;
    }
    status = check_lease(planner, step.item.lease, &usable);
    if (status != 0)
        return status;
    step.action = usable ? revert_action_of(&step.item) : ACTION_SKIP_LEASE;
    return store_step(planner, &step);
}

int revert_plan_make(struct revert_plan *plan, struct invocation *invocation) {
    _cleanup_(comparison_close) struct comparison comparison = {0};
    struct planner planner = {.plan = plan};
    int status = comparison_open(&comparison, invocation, invocation->arguments->to_point,
                                 (struct point){0});

    *plan = (struct revert_plan){
        .invocation = invocation,
        .to_revision = comparison.before.revision,
        .has_points =
            !comparison.before.path || comparison.before.source.kind == BACKUP_SOURCE_ARCHIVE,
        .preview_revision = comparison.after.revision,
        .store = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT),
    };
    if (status == 0)
        status = find_out_if_foreign(&planner, &comparison.before);
    while (status == 0 && !comparison_ended(&comparison)) {
        status = add_step(&planner, comparison.old_item, comparison.new_item);
        if (status == 0)
            status = comparison_next(&comparison);
    }
    buffer_deinit(&planner.record);
    return status;
}

int revert_plan_next(struct revert_plan *plan, struct plan_step *ret) {
    struct failure failure = {0};
    struct step_header header;
    struct bytes key, record;

    if (sorter_next(plan->store, &key, &record, &failure) != 0)
        return report_store(plan, &failure);
    memcpy(&header, record.data, sizeof header);
    *ret = (struct plan_step){
        .action = (enum key_action)header.action,
        .item = {.key = key,
                 .value = {record.data + sizeof header, record.size - sizeof header},
                 .lease = header.lease,
                 .deletes = header.action == ACTION_DELETE,
                 .expected = header.expected},
    };
    return 0;
}

void revert_plan_deinit(struct revert_plan *plan) {
    for (size_t i = 0; i < PLAN_EXAMPLES_MAX; i++)
        buffer_deinit(&plan->examples[i].key);
    sorter_free(plan->store);
}
