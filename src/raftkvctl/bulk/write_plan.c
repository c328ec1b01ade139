#include "raftkvctl/bulk/write_plan.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/arena.h"
#include "cluster/key_lease_ids.h"
#include "base/limits.h"
#include "base/temporary.h"
#include "proto/copy.h"
#include "raftkvctl/bulk/known_leases.h"
#include "raftkvctl/bulk/lock_keys.h"
#include "raftkvctl/compare/comparison.h"
#include "raftkvctl/compare/unfinished.h"
#include "raftkvctl/core/point.h"
#include "raftkvctl/output/text.h"

/* A plan stores each step as this header, followed by the value to write. */
struct step_header {
    uint64_t action, lease, expected, needs_lease, sets_mode, mode;
};

enum { WAITING_MAX = KNOWN_LEASES_MAX, WAITING_BYTES_MAX = 8 * 1024 * 1024 };

struct planner {
    struct write_plan *plan;
    const struct comparison *comparison;
    const struct key_stream *before;

    /* Differences that wait until their leases are looked up together. Those without a lease wait
     * behind them, because steps are made in key order. */
    struct {
        const Raftkv__V1__KeyValue *old, *current;
    } waiting[WAITING_MAX];
    size_t waiting_count, waiting_bytes;
    struct arena copies;
    struct known_leases leases;
};

static int find_out_if_foreign(struct write_plan *plan, const struct key_stream *before) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    if (!before->path || plan->keeps_leased)
        return 0;
    body.stale = true;
    invocation_restart_timeout(plan->invocation);
    status = invocation_call(plan->invocation, REQUEST_OF(MEMBERS, members, &body), &response);
    if (status == 0)
        plan->foreign =
            response->members->cluster_id != before->source.keys.summary.header.cluster_id;
    return status;
}

/* Returns whether `lease`, which exists in the cluster now, is the same lease that the key `old`
 * was attached to. An equal ID does not prove that, because lease IDs can be reused. And if the key
 * comes from another cluster's backup, the IDs may match by chance, because earlier releases count
 * them from 1 in every cluster. */
static bool is_same_lease(const struct planner *planner, const Raftkv__V1__KeyValue *old,
                          const struct lease_identity *lease) {
    const struct write_plan *plan = planner->plan;
    const struct lease_identity *original = key_stream_find_lease(planner->before, lease->id);

    /* This case is a revert from the cluster's own history. An ID that the cluster has assigned
     * equals the revision of the grant, and is never reused. An ID that a client has chosen can be
     * reused, so the lease is the same only if it already existed when the old key was written. */
    if (!planner->before->path)
        return lease->granted == lease->id || lease->granted <= old->modify_revision;
    /* With a backup of another cluster, unrelated leases can look equal by chance, because all new
     * clusters count their revisions from 1. So treat the leases as different, unless this cluster
     * was itself restored from a backup. Then the comparison below is reliable: each lease was
     * either inherited, or granted at a revision that no other cluster uses. */
    if (plan->foreign && MAX(plan->preview_revision, lease->granted) < RESTORED_REVISION_MIN)
        return false;
    return original && original->granted == lease->granted && original->ttl_ms == lease->ttl_ms &&
           original->owner == lease->owner;
}

/* Whether the key `old` can be restored with its lease, which must still exist in the cluster. Also
 * true if `old` is NULL or has no lease. */
static bool has_usable_lease(const struct planner *planner, const Raftkv__V1__KeyValue *old) {
    const struct lease_identity *found;

    if (!old || old->lease == 0)
        return true;
    if (planner->plan->keeps_leased)
        return false;
    found = known_leases_find(&planner->leases, old->lease);
    return found && is_same_lease(planner, old, found);
}

static int store_step(struct write_plan *plan, struct sorter *store, const struct plan_step *step) {
    const struct step_header header = {step->action,         step->item.lease,
                                       step->item.expected,  step->item.needs_lease,
                                       step->item.sets_mode, step->item.mode};
    struct failure failure = {0};

    plan->record.size = 0;
    buffer_append(&plan->record, &header, sizeof header);
    if (step->action != ACTION_SKIP_LEASE)
        buffer_append(&plan->record, step->item.value.data, step->item.value.size);
    if (sorter_add(store, step->item.key, buffer_bytes(&plan->record), &failure) != 0)
        return fail_local(plan->invocation, "%s", failure.message);
    return 0;
}

static void count_step(struct write_plan *plan, const struct plan_step *step) {
    if (plan->steps < PLAN_EXAMPLES_MAX) {
        plan->examples[plan->steps].action = step->action;
        buffer_append(&plan->examples[plan->steps].key, step->item.key.data, step->item.key.size);
    }
    plan->steps++;
    plan->counts.of[step->action]++;
    if (step->action != ACTION_SKIP_LEASE) {
        plan->writes++;
        plan->writes_size += batch_item_size(&step->item);
    }
}

enum key_action write_plan_action_of(const struct write_plan *plan, const struct batch_item *item) {
    if (item->deletes)
        return ACTION_DELETE;
    if (item->expected > 0)
        return ACTION_OVERWRITE;
    return plan->pushes ? ACTION_CREATE : ACTION_RESTORE;
}

bool write_plan_add_marker(struct write_plan *plan, struct bytes key, uint64_t revision) {
    for (size_t i = 0; i < plan->marker_count; i++)
        if (bytes_compare(buffer_bytes(&plan->markers[i].key), key) == 0)
            return false;
    plan->markers = xrealloc(plan->markers, (plan->marker_count + 1) * sizeof *plan->markers);
    plan->markers[plan->marker_count].key = BUFFER_NULL;
    plan->markers[plan->marker_count].revision = revision;
    buffer_set(&plan->markers[plan->marker_count++].key, key);
    return true;
}

static void note_marker(struct write_plan *plan, const Raftkv__V1__KeyValue *old,
                        const Raftkv__V1__KeyValue *current) {
    if (old) {
        warning(
            "At that point, a push or revert was not finished, so pulls will reject the result. "
            "It started after revision %" PRIu64 ".",
            old->create_revision - 1);
        return;
    }
    write_plan_add_marker(plan, bytes_in(current->key), current->modify_revision);
    plan->undo_revision = MIN(plan->undo_revision ?: UINT64_MAX, current->create_revision - 1);
}

/* Prints one key's changes for --diff. With JSON output they go to standard error, because standard
 * output must be one JSON document. */
static void show_lines(const struct planner *planner, const Raftkv__V1__KeyValue *current,
                       const Raftkv__V1__KeyValue *file) {
    const struct comparison *comparison = planner->comparison;
    const struct output *output = &planner->plan->invocation->output, errors = {.file = stderr};
    struct output_changes changes = {.output = output->json ? &errors : output};
    const struct bytes key = bytes_in((file ?: current)->key);
    const struct compared_key from = comparison_side(&comparison->new_modes, current),
                              to = comparison_side(&comparison->old_modes, file);
    const bool hides_values = (from.mode | to.mode) & FILE_PRIVATE;
    _cleanup_free_ char *name = text_escape(key.data, key.size);

    output_mode_change(changes.output, from, to);
    if (file && current && bytes_compare(bytes_in(file->value), bytes_in(current->value)) == 0)
        return;
    if (hides_values)
        fprintf(changes.output->file, "Private file %s differs (contents not shown)\n", name);
    else if (!file && comparison->old_modes.has_private)
        /* The key may hold a private file that has been renamed, and that was pushed without its
         * mode. */
        fprintf(changes.output->file, "Deleted file %s may be private (contents not shown)\n",
                name);
    else
        output_difference(&changes, (struct compared_key){.item = current},
                          (struct compared_key){.item = file}, false);
    fflush(changes.output->file);
}

/* Whether the key is the marker that an unfinished revert leaves behind. A revert must delete that
 * marker even with --only-deleted, which normally leaves existing keys alone. Otherwise repeating
 * an interrupted revert would never remove it. */
static bool is_marker_of_revert(struct bytes key) {
    size_t size = unfinished_folder_size(key);

    return size > 0 && key.size - size != strlen(UNFINISHED_PUSH);
}

/* Whether a program, or an earlier revert, has put the old value again with a lease. */
static bool is_back(const Raftkv__V1__KeyValue *old, const Raftkv__V1__KeyValue *current) {
    return current && current->lease > 0 &&
           bytes_compare(bytes_in(current->value), bytes_in(old->value)) == 0;
}

/* A key on a program's own lease, such as a registration, must still disappear with that program.
 */
static bool may_get_new_ttl(const Raftkv__V1__KeyValue *old, const Raftkv__V1__KeyValue *current) {
    return !is_back(old, current) &&
           !(current && current->lease > 0 && !is_key_lease_id(current->lease));
}

/* Makes the item also store the wanted mode. That is left out only if both sides are ordinary, so
 * that most items need one write. */
static void add_mode(const struct comparison *comparison, struct batch_item *item) {
    const unsigned mode = item->deletes ? 0 : file_modes_find(&comparison->old_modes, item->key);

    if (mode != 0 || file_modes_find(&comparison->new_modes, item->key) != 0)
        batch_item_set_mode(item, mode);
}

/* Whether the plan leaves a key out because it has a lease wherever it exists, as the registration
 * of a running program does. With --ttl=, a missing key is brought back nonetheless. */
static bool is_only_leased(const struct write_plan *plan, const Raftkv__V1__KeyValue *old,
                           const Raftkv__V1__KeyValue *current) {
    if (!plan->keeps_leased || (old && old->lease == 0))
        return false;
    return current ? current->lease > 0 : plan->invocation->arguments->revert_ttl_ms == 0;
}

static int add_step(struct planner *planner, const Raftkv__V1__KeyValue *old,
                    const Raftkv__V1__KeyValue *current) {
    const ProtobufCBinaryData *key = old ? &old->key : &current->key;
    struct plan_step step = {.item = {.key = {key->data, key->len}, .deletes = !old}};
    const bool is_left_alone =
        planner->plan->keeps_leased && current && (current->lease > 0 || (old && old->lease > 0));
    bool usable;

    if (current && planner->plan->invocation->arguments->only_deleted &&
        !is_marker_of_revert(step.item.key))
        return 0;
    if (is_only_leased(planner->plan, old, current)) {
        planner->plan->keys_with_lease++;
        return 0;
    }
    /* Deleting such a key would kill the holder, and restoring it would block all others. */
    if (!planner->plan->pushes && (is_key_of_lock(old) || is_key_of_lock(current))) {
        planner->plan->keys_of_locks++;
        return 0;
    }
    if (current)
        step.item.expected = current->modify_revision;
    if (old) {
        step.item.value = (struct bytes){old->value.data, old->value.len};
        step.item.lease = old->lease;
    }
    add_mode(planner->comparison, &step.item);
    usable = !is_left_alone && has_usable_lease(planner, old);
    if (!usable && !is_left_alone && may_get_new_ttl(old, current)) {
        usable = step.item.needs_lease = planner->plan->invocation->arguments->revert_ttl_ms > 0;
        planner->plan->keys_needing_ttl += !usable;
    } else if (!usable && planner->plan->invocation->arguments->revert_ttl_ms > 0 &&
               is_back(old, current)) {
        return 0;
    }
    step.action = usable ? write_plan_action_of(planner->plan, &step.item) : ACTION_SKIP_LEASE;
    if (unfinished_folder_size(step.item.key) > 0)
        note_marker(planner->plan, old, current);
    else if (usable && planner->plan->invocation->arguments->diff)
        show_lines(planner, current, old);
    count_step(planner->plan, &step);
    return store_step(planner->plan, planner->plan->store, &step);
}

static int add_waiting_steps(struct planner *planner) {
    int status = known_leases_look_up(&planner->leases, planner->plan->invocation);

    for (size_t i = 0; status == 0 && i < planner->waiting_count; i++)
        status = add_step(planner, planner->waiting[i].old, planner->waiting[i].current);
    planner->waiting_count = planner->waiting_bytes = planner->leases.count = 0;
    arena_deinit(&planner->copies);
    planner->copies = (struct arena){0};
    return status;
}

static const Raftkv__V1__KeyValue *keep_copy(struct planner *planner,
                                             const Raftkv__V1__KeyValue *item) {
    if (!item)
        return NULL;
    planner->waiting_bytes += item->key.len + item->value.len;
    return message_copy_into(&planner->copies, &item->base);
}

static int add_difference(struct planner *planner, const Raftkv__V1__KeyValue *old,
                          const Raftkv__V1__KeyValue *current) {
    const uint64_t lease = old && !planner->plan->keeps_leased ? old->lease : 0;

    if (lease == 0 && planner->waiting_count == 0)
        return add_step(planner, old, current);
    known_leases_add(&planner->leases, lease);
    planner->waiting[planner->waiting_count].old = keep_copy(planner, old);
    planner->waiting[planner->waiting_count++].current = keep_copy(planner, current);
    if (planner->waiting_count < WAITING_MAX && planner->waiting_bytes < WAITING_BYTES_MAX)
        return 0;
    return add_waiting_steps(planner);
}

static int add_steps(struct write_plan *plan, struct comparison *comparison) {
    struct planner planner = {
        .plan = plan, .comparison = comparison, .before = &comparison->before};
    int status = 0;

    while (status == 0 && !comparison_ended(comparison)) {
        status = add_difference(&planner, comparison->old_item, comparison->new_item);
        if (status == 0)
            status = comparison_next(comparison);
    }
    if (status == 0)
        status = add_waiting_steps(&planner);
    arena_deinit(&planner.copies);
    plan->keys_without_lease = comparison->new_without_lease;
    return status;
}

int write_plan_make_revert(struct write_plan *plan, struct invocation *invocation) {
    _cleanup_(comparison_close) struct comparison comparison = {0};
    int status = comparison_open(&comparison, invocation, invocation->arguments->to_point,
                                 (struct point){0});

    *plan = (struct write_plan){
        .invocation = invocation,
        .to_revision = comparison.before.revision,
        .has_points =
            comparison.source.kind == KEY_SOURCE_NONE || key_source_has_points(&comparison.source),
        .keeps_leased = comparison_is_of_copy(&comparison),
        .preview_revision = comparison.after.revision,
        .store = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT),
    };
    if (status == 0 && comparison.source.kind == KEY_SOURCE_ARCHIVE)
        status = point_confirm_archived(invocation, invocation->arguments->to_point,
                                        &comparison.before.source.point);
    if (status == 0)
        status = find_out_if_foreign(plan, &comparison.before);
    return status != 0 ? status : add_steps(plan, &comparison);
}

int write_plan_make_push(struct write_plan *plan, struct invocation *invocation,
                         struct directory_keys *files) {
    _cleanup_(comparison_close) struct comparison comparison = {.old_modes = files->modes};
    int status = comparison_open_sorted(&comparison, invocation, files->sorted);

    files->modes = (struct file_modes){0};
    *plan = (struct write_plan){
        .invocation = invocation,
        .pushes = true,
        .keeps_leased = true,
        .preview_revision = comparison.after.revision,
        .store = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT),
    };
    return status != 0 ? status : add_steps(plan, &comparison);
}

int write_plan_next(struct write_plan *plan, struct plan_step *ret) {
    struct failure failure = {0};
    struct step_header header;
    struct bytes key, record;

    if (sorter_next(plan->store, &key, &record, &failure) != 0)
        return fail_local(plan->invocation, "%s", failure.message);
    memcpy(&header, record.data, sizeof header);
    *ret = (struct plan_step){
        .action = (enum key_action)header.action,
        .item = {.key = key,
                 .value = {record.data + sizeof header, record.size - sizeof header},
                 .lease = header.lease,
                 .needs_lease = header.needs_lease,
                 .sets_mode = header.sets_mode,
                 .mode = (unsigned)header.mode,
                 .deletes = header.action == ACTION_DELETE,
                 .expected = header.expected},
    };
    return 0;
}

int write_plan_postpone(struct write_plan *plan, const struct batch_item *item) {
    if (plan->postponed_steps++ == 0)
        plan->postponed = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT);
    return store_step(plan, plan->postponed,
                      &(struct plan_step){write_plan_action_of(plan, item), *item});
}

void write_plan_resume(struct write_plan *plan) {
    sorter_free(plan->store);
    plan->store = TAKE(plan->postponed);
}

void write_plan_deinit(struct write_plan *plan) {
    for (size_t i = 0; i < PLAN_EXAMPLES_MAX; i++)
        buffer_deinit(&plan->examples[i].key);
    sorter_free(plan->store);
    sorter_free(plan->postponed);
    for (size_t i = 0; i < plan->marker_count; i++)
        buffer_deinit(&plan->markers[i].key);
    free(plan->markers);
    buffer_deinit(&plan->record);
}
