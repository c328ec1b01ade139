#include "archiver.h"

#include <inttypes.h>
#include <string.h>

#include "backup/format/shared_name.h"
#include "base/released_phrases.h"
#include "clients.h"
#include "model_history.h"
#include "model_times.h"
#include "oracle.h"
#include "requests.h"
#include "rights.h"

#define KIND(name) RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_##name

static struct {
    bool active, stopping;
    struct happening happening;
    Raftkv__V1__ChangePosition position; /* revision 0: none yet */
    uint64_t committed;                  /* the commit index when the request was sent */

    /* `seen` and `saw_access` are the changes received so far for the revision after `checked`. */
    uint64_t checked;
    struct changes seen;
    bool saw_access;
} all;

static void check_through(uint64_t revision) {
    for (; all.checked < revision; all.checked++) {
        struct changes expected = model_changes(all.checked + 1);

        must(all.seen.put == expected.put && all.seen.deleted == expected.deleted &&
                 all.seen.granted_lease == expected.granted_lease &&
                 all.seen.ended_lease == expected.ended_lease &&
                 all.saw_access == rights_changed_at(all.checked + 1),
             "the archive has other changes at revision %" PRIu64 " than the model",
             all.checked + 1);
        all.seen = (struct changes){0};
        all.saw_access = false;
    }
}

static void take_put(const Raftkv__V1__Change *change) {
    unsigned key = model_key_of(&change->key);
    const struct version *version = model_at(key, change->revision);

    must(!(all.seen.put >> key & 1) && version->create_revision == change->create_revision &&
             version->version == change->version && version->lease == change->lease &&
             bytes_compare(bytes_in(version->value), bytes_in(change->value)) == 0,
         "the archive has a wrong put of k%02u at revision %" PRIu64, key, change->revision);
    all.seen.put |= (uint64_t)1 << key;
}

static void take_range(const Raftkv__V1__Change *change) {
    uint64_t keys = model_keys_in((ProtobufCBinaryData){0}, change->key, change->range_end);

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        if (keys >> key & 1 && model_at(key, change->revision - 1)->exists)
            all.seen.deleted |= (uint64_t)1 << key;
}

static void take_record(const Raftkv__V1__Change *change) {
    if (change->key.data[0] != SHARED_LEASE)
        all.saw_access = true;
    else if (change->kind == KIND(SET_RECORD))
        all.seen.granted_lease = shared_lease_of(bytes_in(change->key));
    else
        all.seen.ended_lease = shared_lease_of(bytes_in(change->key));
}

static void take_change(const Raftkv__V1__Change *change) {
    must(change->revision > all.checked && change->time == model_times_of(change->revision),
         "the archive gets revision %" PRIu64 " again, or with a wrong time", change->revision);
    check_through(change->revision - 1);
    if (change->kind == KIND(PUT))
        take_put(change);
    else if (change->kind == KIND(DELETE))
        all.seen.deleted |= (uint64_t)1 << model_key_of(&change->key);
    else if (change->kind == KIND(DELETE_RANGE))
        take_range(change);
    else
        take_record(change);
}

static void take_page(const Raftkv__V1__ChangesResponse *page) {
    Raftkv__V1__Changes *changes =
        raftkv__v1__changes__unpack(NULL, page->changes.len, page->changes.data);
    uint64_t time = all.position.time;

    must(changes, "a page of changes cannot be decoded");
    must(page->more || page->through->revision >= all.committed,
         "the archive is complete at revision %" PRIu64 ", although %" PRIu64 " was committed",
         page->through->revision, all.committed);
    if (all.position.revision == 0)
        all.checked = page->through->revision;
    for (size_t i = 0; i < changes->n_changes; i++) {
        take_change(changes->changes[i]);
        if (time < changes->changes[i]->time) /* the leader's clock may have been set back */
            time = changes->changes[i]->time;
    }
    check_through(page->through->revision);
    raftkv__v1__changes__free_unpacked(changes, NULL);
    all.position = *page->through;
    if (all.position.time < time)
        all.position.time = time;
    all.active = !all.stopping || page->more;
}

static void take_error(const Raftkv__V1__Error *error) {
    must(error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_INVALID_ARGUMENT &&
             !strstr(error->message, "rolled back"),
         "the archive's position is refused: %s", error->message);
    if (strstr(error->message, CLOCK_WAS_SET))
        must(all.position.revision < model_times_step(model_last()),
             "the position %" PRIu64 " is refused without a step", all.position.revision);
    else if (error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED)
        must(all.position.revision < model_history_maybe_compacted(),
             "the changes after revision %" PRIu64 " are refused as compacted",
             all.position.revision);
    else
        return;
    all.position.revision = 0;
    all.seen = (struct changes){0};
    all.saw_access = false;
}

static void next(struct happening *happening);

/* `response` is NULL if the node has crashed. */
static void told(void *data, const Raftkv__V1__Response *response) {
    bool more = response && !response->error && response->changes->more;

    (void)data;
    if (response && response->error)
        take_error(response->error);
    else if (response)
        take_page(response->changes);
    if (all.active)
        world_after(chance_between(MS, more ? 10 * MS : SECOND / 2), &all.happening, next);
}

static void next(struct happening *happening) {
    Raftkv__V1__ChangesRequest changes = RAFTKV__V1__CHANGES_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    struct machine *machine = clients_choose_machine();

    changes.after = all.position.revision > 0 ? &all.position : NULL;
    request.body_case = RAFTKV__V1__REQUEST__BODY_CHANGES;
    request.changes = &changes;
    all.committed = oracle_committed();
    if (machine)
        clients_ask(machine, requests_copy(&request), SECOND, told, NULL);
    else
        world_after(SECOND, happening, next);
}

void archiver_start(uint64_t seed) {
    all.active = seed % 2 == 1 && model_times_enabled();
    if (all.active)
        world_after(MS, &all.happening, next);
}

void archiver_stop(void) {
    all.stopping = true;
}

uint64_t archiver_revision(void) {
    return all.checked;
}

bool archiver_behind(void) {
    return all.active;
}
