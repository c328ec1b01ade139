#include "watch_answers.h"

#include <inttypes.h>
#include <string.h>

#include "model.h"
#include "node/parts.h"

static uint64_t id_of(const struct watched *watched) {
    return watched->request->id;
}

void watch_answers_expect(struct watched *watched, Raftkv__V1__Request *request) {
    const Raftkv__V1__WatchRequest *watch = request->watch;

    *watched = (struct watched){.request = request};
    for (size_t i = 0; i < watch->n_keys; i++)
        watched->keys |= (uint64_t)1 << model_key_of(&watch->keys[i]);
    for (size_t i = 0; i < watch->n_ranges; i++)
        watched->keys |=
            model_keys_in(watch->ranges[i]->prefix, watch->ranges[i]->from, watch->ranges[i]->to);
}

/* ---- expected events ---- */

/* The keys for which the watch must get an event at this revision. */
static uint64_t wanted_at(const struct watched *watched, uint64_t revision) {
    const Raftkv__V1__WatchRequest *watch = watched->request->watch;
    struct changes changes = model_changes(revision);

    /* A put may also stand for an earlier delete of its key that has not been reported yet. */
    return watched->keys & ((watch->without_puts ? changes.put_removed : changes.put) |
                            (watch->without_deletes ? 0 : changes.removed));
}

static uint64_t missing(const struct watched *watched) {
    return wanted_at(watched, watched->next) & ~watched->came;
}

/* Advances the watch to `revision`, and checks that all earlier events have arrived. */
static void come_to(struct watched *watched, uint64_t revision) {
    must(revision <= model_last() + 1, "watch #%" PRIu64 " is past revision %" PRIu64,
         id_of(watched), model_last());
    for (; watched->next < revision; watched->next++, watched->came = 0)
        must(missing(watched) == 0,
             "watch #%" PRIu64 " was not sent what revision %" PRIu64 " changed: keys %" PRIx64,
             id_of(watched), watched->next, missing(watched));
}

bool watch_answers_complete(const struct watched *watched) {
    struct watched rest = *watched;

    if (!watched->under_way || !watched->begun)
        return false;
    for (; rest.next <= model_last(); rest.next++, rest.came = 0)
        if (missing(&rest))
            return false;
    return true;
}

/* ---- events ---- */

static bool is_retained(const struct machine *machine, uint64_t revision) {
    return revision > state_floor(machine->node->state);
}

static void check_item(const struct watched *watched, const Raftkv__V1__KeyValue *item,
                       uint64_t revision, bool lost) {
    unsigned key = model_key_of(&item->key);
    const struct version *version = model_at(key, revision);
    size_t size = lost || watched->request->watch->keys_only ? 0 : version->value.len;

    must(item->modify_revision == version->revision &&
             item->create_revision == version->create_revision &&
             item->version == version->version && item->value.len == size &&
             (lost || item->lease == version->lease) &&
             (size == 0 || memcmp(item->value.data, version->value.data, size) == 0),
         "watch #%" PRIu64 " was sent another k%02u than that of revision %" PRIu64, id_of(watched),
         key, revision);
}

static void check_previous(const struct watched *watched, const struct machine *machine,
                           const Raftkv__V1__Event *event) {
    const Raftkv__V1__WatchRequest *watch = watched->request->watch;
    unsigned key = model_key_of(&event->item->key);
    uint64_t before = model_at(key, event->item->modify_revision)->revision - 1;
    const struct version *version = model_at(key, before);
    /* A range delete without whole_ranges reports keys late, when their versions may be gone. */
    bool may_be_lost =
        before + 1 < event->item->modify_revision && !is_retained(machine, before + 1);

    must((event->previous != NULL) == (watch->previous && version->exists),
         "watch #%" PRIu64 " was sent k%02u %s what it was before revision %" PRIu64,
         id_of(watched), key, event->previous ? "with" : "without", before + 1);
    must(!event->previous_lost || may_be_lost,
         "%s has the previous value of k%02u, but watch #%" PRIu64 " was not sent it",
         machine->name, key, id_of(watched));
    if (event->previous)
        check_item(watched, event->previous, before,
                   watch->keys_only ? may_be_lost : event->previous_lost);
}

static void check_event(struct watched *watched, const struct machine *machine,
                        const Raftkv__V1__Event *event) {
    const Raftkv__V1__KeyValue *item = event->item;
    uint64_t revision = item->modify_revision, bit = (uint64_t)1 << model_key_of(&item->key);
    bool deletes = event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE;

    must(revision >= watched->next && revision <= model_last(),
         "watch #%" PRIu64 " was sent revision %" PRIu64 ", but had come to %" PRIu64,
         id_of(watched), revision, watched->next);
    come_to(watched, revision);
    must(missing(watched) & bit,
         "watch #%" PRIu64 " was sent a change of k%02u at revision %" PRIu64
         " that it does not want, or had already",
         id_of(watched), model_key_of(&item->key), revision);
    must(deletes ==
             (watched->request->watch->without_puts || (model_changes(revision).removed & bit)),
         "watch #%" PRIu64 " takes a put for a delete, or a delete for a put", id_of(watched));
    must(event->ended_lease ==
             (model_changes(revision).deleted & bit ? model_changes(revision).ended_lease : 0),
         "watch #%" PRIu64 " is told that revision %" PRIu64 " ended lease %" PRIu64,
         id_of(watched), revision, event->ended_lease);
    if (!deletes)
        check_item(watched, item, revision, false);
    must(!deletes || (item->create_revision == 0 && item->version == 0 && item->value.len == 0),
         "watch #%" PRIu64 " is told what k%02u is, which was deleted", id_of(watched),
         model_key_of(&item->key));
    check_previous(watched, machine, event);
    watched->came |= bit;
}

/* ---- answers ---- */

/* Whether the watch's position is before the start of the node's history. If such a watch has
 * missed nothing, it skips to that start before its first response. */
static bool may_skip_ahead(const struct watched *watched, const struct machine *machine) {
    return watched->next > 0 && !is_retained(machine, watched->next);
}

static void check_first(struct watched *watched, const struct machine *machine,
                        const Raftkv__V1__WatchResponse *answer) {
    must(answer->n_events == 0 && !answer->more, "watch #%" PRIu64 " begins with changes",
         id_of(watched));
    if (may_skip_ahead(watched, machine))
        come_to(watched, answer->revision + 1);
    must(watched->next > 0 ? answer->revision + 1 == watched->next
                           : answer->revision >= watched->shown,
         "watch #%" PRIu64 " begins behind revision %" PRIu64 ", not %" PRIu64, id_of(watched),
         answer->revision, watched->next > 0 ? watched->next - 1 : watched->shown);
    watched->begun = true;
    watched->next = answer->revision + 1;
    come_to(watched, watched->next);
}

void watch_answers_check(struct watched *watched, const struct machine *machine,
                         const Raftkv__V1__WatchResponse *answer) {
    if (!watched->begun) {
        check_first(watched, machine, answer);
        return;
    }
    for (size_t i = 0; i < answer->n_events; i++)
        check_event(watched, machine, answer->events[i]);
    must(answer->more == (answer->n_events > 0 && answer->revision < watched->next),
         "watch #%" PRIu64 " is told that revision %" PRIu64 " has %s", id_of(watched),
         watched->next, answer->more ? "further changes" : "no further ones");
    come_to(watched, answer->revision + 1);
    must(watched->next == answer->revision + 1,
         "watch #%" PRIu64 " is told that it has come to revision %" PRIu64 ", not %" PRIu64,
         id_of(watched), answer->revision, watched->next - 1);
}

/* ---- ends ---- */

void watch_answers_check_resume(struct watched *watched, const struct machine *machine,
                                uint64_t resume) {
    if (watched->begun || may_skip_ahead(watched, machine))
        come_to(watched, resume);
    must(watched->next == resume,
         "watch #%" PRIu64 " ends, and can go on from revision %" PRIu64 ", not %" PRIu64,
         id_of(watched), resume, watched->next);
}

void watch_answers_check_error(struct watched *watched, const struct machine *machine,
                               const Raftkv__V1__Error *error) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    if (error->resume_revision > 0)
        watch_answers_check_resume(watched, machine, error->resume_revision);
    switch (error->code) {
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED:
        if (strstr(error->message, "cannot report changes")) {
            must(watched->request->watch->keys_only && watched->request->watch->without_puts,
                 "%s ends watch #%" PRIu64 " as if it were a lock's", machine->name,
                 id_of(watched));
            watched->next = 0;
            break;
        }
        must(!is_retained(machine, watched->next),
             "%s has the changes from revision %" PRIu64 " on, but ends watch #%" PRIu64,
             machine->name, watched->next, id_of(watched));
        must(error->compacted_revision > watched->next,
             "%s reports the compacted revision %" PRIu64, machine->name,
             error->compacted_revision);
        watched->next = 0;
        break;
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE:
        must(error->resume_revision > 0 || !watched->begun,
             "%s ends watch #%" PRIu64 " and does not say where it can go on", machine->name,
             id_of(watched));
        break;
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_NO_LEADER:
        must(!watched->begun && view.leader == 0, "%s ends watch #%" PRIu64 ": %s", machine->name,
             id_of(watched), error->message);
        break;
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_INVALID_ARGUMENT:
        must(view.leader != 0 && !watched->begun && watched->next > view.applied_index + 1,
             "%s refuses watch #%" PRIu64 ": %s", machine->name, id_of(watched), error->message);
        break;
    default:
        must(machine->disk_trouble, "%s ends watch #%" PRIu64 ": %s", machine->name, id_of(watched),
             error->message);
        break;
    }
}
