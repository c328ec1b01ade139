/*
 * The files that raftkvctl keeps next to TLS files. A refusal has a message, an accepted rotation
 * survives a round trip, and saved addresses that were revised have the new member.
 *
 * Input: 1 byte (enum setup_file), the content.
 */
#include "cluster/saved_endpoints.h"
#include "fuzz.h"
#include "raftkvctl/setup/marker.h"
#include "seeds.h"
#include "tls/rotation/replaced.h"
#include "tls/rotation/rotation.h"

/* Loads a saved rotation. Nodes parse the same message when they receive it in a request. */
static void take_rotation(const char *directory) {
    _cleanup_(rotation_deinit) struct rotation rotation = {0}, again = {0};
    _cleanup_(buffer_deinit) struct buffer packed = BUFFER_NULL;
    struct failure failure = {0};

    if (rotation_load(&rotation, directory, &failure) != 0) {
        check(failure.message[0]);
        return;
    }
    rotation_pack(rotation.message, &packed);
    check(rotation_unpack(&again, buffer_bytes(&packed), &failure) == 0);
    check(rotation_has_reached(&again, &rotation));
    fuzz_trace("a rotation to %s\n", rotation.name);
}

static void take_replaced(const char *directory) {
    _cleanup_(trust_deinit) struct trust replaced = {0};
    struct failure failure = {0};

    check(replaced_load(directory, &replaced, &failure) == 0 || failure.message[0]);
}

static void take_marker(const char *directory) {
    struct task task = {.command = SETUP_JOIN, .name = (char[]){"nodeA"}};
    _cleanup_(marker_deinit) struct marker marker = {0};

    if (marker_load(&task, directory, &marker) != 0)
        check(task.failure.message[0]);
    else
        check((marker.left_by == SETUP_JOIN) == (marker.key && marker.notes));
    free(task.subjects[HAZARD_UNFINISHED]);
}

static void take_addresses(const char *directory, const char *name,
                           char *(*revise)(const char *path, const char *members)) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
    _cleanup_free_ char *text = revise(path, "a:1 new:1"), *found = NULL;

    if (text)
        fuzz_write_file(directory, name, text, strlen(text));
    found = saved_endpoints_find(directory);
    check(!text || endpoint_list_has(found, "new:1"));
}

/* Revises the file as if the members belonged to another cluster, because more inputs are then
 * changed. */
static char *revise_endpoints(const char *path, const char *members) {
    return saved_endpoints_revise(path, members, true);
}

static void take_endpoints(const char *directory) {
    take_addresses(directory, SAVED_ENDPOINTS_FILE, revise_endpoints);
}

static void take_members(const char *directory) {
    take_addresses(directory, SAVED_MEMBERS_FILE, saved_members_revise);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct {
        const char *name;
        void (*take)(const char *directory);
    } files[SETUP_FILES] = {
        [SETUP_ROTATION] = {"rotation", take_rotation},
        [SETUP_REPLACED] = {"replaced.crt", take_replaced},
        [SETUP_MARKER] = {MARKER_FILE, take_marker},
        [SETUP_ENDPOINTS] = {SAVED_ENDPOINTS_FILE, take_endpoints},
        [SETUP_MEMBERS] = {SAVED_MEMBERS_FILE, take_members},
    };
    struct input input = {data, size};
    size_t which = take_byte(&input) % SETUP_FILES;
    const char *directory = fuzz_directory();

    fuzz_write_file(directory, files[which].name, input.data, input.size);
    files[which].take(directory);
    return 0;
}
