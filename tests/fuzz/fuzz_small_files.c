/*
 * The small files of a data directory: see the table at the end.
 *
 * Input: 1 byte (which file; with the highest bit set the content is given its checksum first), the
 * content.
 */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "fuzz.h"
#include "node/forming/formation_file.h"
#include "node/parts.h"
#include "store/fs/directory.h"
#include "store/fs/last_address.h"
#include "store/log/log_synced.h"
#include "store/repair/repair.h"
#include "store/scrub/scrub_record.h"
#include "store/state/current.h"
#include "store/fs/sync.h"

enum { NEW_MEMBER = 99 };

/* Who refuses has to say why. */
static void check_refusal(int r, const struct failure *failure) {
    check(r > 0 && r == (int)failure->code && failure->message[0]);
}

static void take_identity(const char *where) {
    struct directory opened;
    struct failure failure;
    uint64_t incarnation;
    int r;

    for (size_t i = 0; i < 2; i++) {
        _cleanup_free_ char *path = xasprintf("%s/%s", where, i ? "log" : "state");

        check(mkdir(path, 0700) == 0);
    }
    r = directory_open(&opened, where, "node", NEW_MEMBER, &failure);
    if (r != 0) {
        check_refusal(r, &failure);
        return;
    }
    check(!opened.fresh && opened.member_id != 0 && opened.incarnation > 1);
    check(strcmp(opened.name, "node") == 0);
    incarnation = opened.incarnation;
    check(directory_record_run(&opened, &failure) == 0);
    directory_deinit(&opened);
    r = directory_open(&opened, where, "node", NEW_MEMBER, &failure);
    check(r == 0 || incarnation == UINT64_MAX);
    if (r == 0)
        directory_deinit(&opened);
}

static void take_current(const char *where) {
    char *name, *again;
    struct failure failure;
    int r = state_read_current(where, &name, &failure);

    if (r != 0) {
        check_refusal(r, &failure);
        return;
    }
    /* It is the name of a directory here, and of nothing elsewhere. */
    check(strncmp(name, "state-", 6) == 0 && !strchr(name, '/'));
    check(state_write_current(where, name) == 0);
    check(state_read_current(where, &again, &failure) == 0 && strcmp(name, again) == 0);
    free(name);
    free(again);
}

static void take_floor(const char *where) {
    struct log_floor floor, again;
    int r = log_floor_read(where, &floor);

    if (r < 0) {
        check(r == -EBADMSG);
        return;
    }
    check(log_floor_write(where, &floor) == 0);
    check(log_floor_read(where, &again) == 0);
    check(floor.member_id == again.member_id && floor.first == again.first &&
          floor.file == again.file && floor.sequence == again.sequence &&
          floor.has_synced == again.has_synced);
}

static void take_synced(const char *where) {
    struct log_synced synced = {.sequence = 1}, again;
    int r = log_synced_read(where, &synced);

    check(r == 0 || r == -EBADMSG);
    check(log_synced_replace(where, synced) == 0);
    check(log_synced_read(where, &again) == 0 && memcmp(&again, &synced, sizeof synced) == 0);
}

static void check_same_request(const struct repair_request *a, const struct repair_request *b) {
    check(a->damage == b->damage && a->cluster_id == b->cluster_id &&
          a->member_id == b->member_id && a->count == b->count && strcmp(a->cause, b->cause) == 0);
}

static void take_wanted_repair(const char *where) {
    struct wanted_repair wanted = wanted_repair_read(where), again;

    if (wanted.request.damage == DAMAGE_NONE)
        return;
    check(wanted_repair_write(where, &wanted) == 0);
    again = wanted_repair_read(where);
    check_same_request(&wanted.request, &again.request);
    check(wanted.unusable == again.unusable && wanted.has_failed == again.has_failed &&
          wanted.log_only == again.log_only && wanted.granted_at == again.granted_at);
}

static void take_last_repair(const char *where) {
    struct last_repair last = last_repair_read(where), again;

    if (last.request.damage == DAMAGE_NONE)
        return;
    check(last_repair_write(where, &last) == 0);
    again = last_repair_read(where);
    check_same_request(&last.request, &again.request);
    check(last.finished == again.finished && last.time == again.time);
}

static void take_scrub(const char *where) {
    _cleanup_(scrub_record_deinit) struct scrub_record record = {0}, again = {0};

    record = scrub_record_read(where);
    check(record.kind <= ITEM_KINDS && scrub_record_write(where, &record) == 0);
    again = scrub_record_read(where);
    check(record.kind == again.kind && record.finished_at == again.finished_at &&
          record.finding_count == again.finding_count);
}

static void take_address(const char *where) {
    char address[ADDRESS_MAX + 1];

    last_address_read(where, address);
    check(!address[0] || address_valid(address));
}

static void take_formation(const char *where) {
    struct formation formation, again;

    if (formation_file_read(where, &formation) < 0)
        return;
    check(formation_file_write(where, &formation) == 0 && formation_file_read(where, &again) == 0);
    check(again.promised == formation.promised && again.size == formation.size &&
          memcmp(again.configuration, formation.configuration, again.size) == 0);
}

static void take_peers(const char *where) {
    _cleanup_free_ char *path = xstrdup(where);
    struct peers peers = {.relocation.hint_count = 1};
    struct node node = {.directory.path = path, .peers = &peers};

    incarnations_load(&node);
    relocation_load(&node);
    check(peers.incarnations.count <= MEMBERS_MAX && peers.relocation.count <= MEMBERS_MAX);
    for (size_t i = 0; i < peers.relocation.count; i++)
        check(address_valid(peers.relocation.redirections[i].configured));
    free(peers.incarnations.text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct {
        const char *name;
        void (*take)(const char *where);
    } files[] = {{"identity", take_identity},
                 {"current", take_current},
                 {"floor", take_floor},
                 {LOG_SYNCED_NAME, take_synced},
                 {REPAIR_WANTED_FILE, take_wanted_repair},
                 {REPAIR_LAST_FILE, take_last_repair},
                 {SCRUB_RECORD_NAME, take_scrub},
                 {"peer-address", take_address},
                 {FORMATION_FILE, take_formation},
                 {"runs", take_peers},
                 {"addresses", take_peers}};
    struct input input = {data, size};
    uint8_t first = take_byte(&input);
    size_t which = (first & 0x7f) % (sizeof files / sizeof *files);
    const char *where = fuzz_directory();

    if (first & 0x80) {
        _cleanup_free_ char *text = take_text(&input, input.size);

        check(store_replace_file(where, files[which].name, text) == 0);
    } else {
        fuzz_write_file(where, files[which].name, input.data, input.size);
    }
    files[which].take(where);
    return 0;
}
