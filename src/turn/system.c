#include "turn/system.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <errno.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/starts_with.h"
#include "raftkvctl/dbus/bus_messages.h"
#include "raftkvctl/dbus/systemd.h"

#define LOGIN "org.freedesktop.login1"
#define LOGIN_MANAGER LOGIN, "/org/freedesktop/login1", LOGIN ".Manager"

enum { CALL_TIMEOUT_US = 10 * 1000 * 1000 };

/* Each look has a connection of its own, because upgrades restart both systemd and the bus. */
static sd_bus *open_with(int (*open_bus)(sd_bus **ret)) {
    sd_bus *bus = NULL;

    if (open_bus(&bus) < 0)
        return NULL;
    (void)sd_bus_set_method_call_timeout(bus, CALL_TIMEOUT_US);
    return bus;
}

static bool get_text(sd_bus *bus, const char *path, const char *interface, const char *name,
                     char *ret, size_t size) {
    _cleanup_free_ char *text = NULL;

    if (sd_bus_get_property_string(bus, SYSTEMD, path, interface, name, NULL, &text) < 0)
        return false;
    snprintf(ret, size, "%s", text);
    return true;
}

bool unit_get_facts(const char *unit, struct unit_facts *ret) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_with(systemd_open_private);
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    _cleanup_free_ char *path = NULL;
    uint32_t job;

    check(sd_bus_path_encode(UNIT_PATHS, unit, &path) >= 0);
    /* The job comes first: if there is none, the state after it is not that of a restart's middle.
     */
    if (!bus ||
        sd_bus_get_property(bus, SYSTEMD, path, SYSTEMD ".Unit", "Job", NULL, &reply, "(uo)") < 0 ||
        sd_bus_message_read(reply, "(uo)", &job, NULL) < 0)
        return false;
    ret->has_job = job != 0;
    return sd_bus_get_property_trivial(bus, SYSTEMD, path, SYSTEMD ".Service", "MainPID", NULL, 'u',
                                       &ret->pid) >= 0 &&
           get_text(bus, path, SYSTEMD ".Unit", "ActiveState", ret->active, sizeof ret->active) &&
           get_text(bus, path, SYSTEMD ".Unit", "SubState", ret->sub, sizeof ret->sub) &&
           get_text(bus, path, SYSTEMD ".Service", "StatusText", ret->status, sizeof ret->status);
}

bool unit_is_running(const struct unit_facts *facts) {
    return strcmp(facts->active, "active") == 0 || strcmp(facts->active, "reloading") == 0;
}

bool unit_is_down(const struct unit_facts *facts) {
    return !facts->has_job &&
           (strcmp(facts->active, "inactive") == 0 || strcmp(facts->active, "failed") == 0);
}

static int find_nodes(const char *const states[static 3], char **ret_first) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_with(systemd_open_private);
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const char *name;
    int count = 0;
    int r = !bus ? -ENOTCONN
                 : sd_bus_call_method(bus, MANAGER, "ListUnitsByPatterns", NULL, &reply, "asas", 3,
                                      states[0], states[1], states[2], 1, "raftkv@*.service");

    if (r >= 0)
        r = sd_bus_message_enter_container(reply, 'a', "(ssssssouso)");
    while (r >= 0 && (r = sd_bus_message_read(reply, "(ssssssouso)", &name, NULL, NULL, NULL, NULL,
                                              NULL, NULL, NULL, NULL, NULL)) > 0)
        if (count++ == 0)
            *ret_first = xstrdup(name);
    return r < 0 ? r : count;
}

/* systemd keeps a stopped unit loaded only if it has failed, or is wanted by another. */
int system_find_nodes(char **ret_first) {
    return find_nodes((const char *[]){"active", "reloading", "activating"}, ret_first)
               ?: find_nodes((const char *[]){"inactive", "failed", "deactivating"}, ret_first);
}

bool process_has_no_bus(uint32_t pid) {
    _cleanup_free_ char *path = xasprintf("/proc/%u/cmdline", pid), *word = NULL;
    _cleanup_fclose_ FILE *words = fopen(path, "re");
    bool follows_option = false;
    size_t size = 0;

    /* A node that is merely missing from the bus, as after a restart of the bus, does not count. */
    if (access("/run/dbus/system_bus_socket", F_OK) < 0)
        return true;
    while (words && getdelim(&word, &size, 0, words) > 0) {
        if (strcmp(word, follows_option ? "none" : "--bus=none") == 0)
            return true;
        follows_option = strcmp(word, "--bus") == 0;
    }
    return false;
}

static bool belongs_to(sd_bus *bus, const char *name, const char *unit) {
    _cleanup_(sd_bus_creds_unrefp) sd_bus_creds *creds = NULL;
    const char *owner;

    return sd_bus_get_name_creds(bus, name, SD_BUS_CREDS_UNIT | SD_BUS_CREDS_AUGMENT, &creds) >=
               0 &&
           sd_bus_creds_get_unit(creds, &owner) >= 0 && strcmp(owner, unit) == 0;
}

char *unit_find_node(const char *unit) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_with(sd_bus_open_system);
    char **names = NULL, *node = NULL;

    if (!bus || sd_bus_list_names(bus, &names, NULL) < 0)
        return NULL;
    for (char **name = names; name && *name; name++) {
        if (!node && starts_with(*name, "org.raftkv1.") && belongs_to(bus, *name, unit))
            (void)sd_bus_get_property_string(bus, *name, BUS_PATH, "org.raftkv1.Node", "Name", NULL,
                                             &node);
        free(*name);
    }
    free(names);
    return node;
}

static bool is_locked(const char *path) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct flock lock = {.l_type = F_WRLCK};

    return fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* Before systemd 257, root's reboot ignores inhibitors. dpkg has none, but it locks its files. */
bool system_inhibits_reboot(void) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_with(sd_bus_open_system);
    _cleanup_free_ char *kinds = NULL;

    if (is_locked("/var/lib/dpkg/lock-frontend") || is_locked("/var/lib/dpkg/lock"))
        return true;
    return bus &&
           sd_bus_get_property_string(bus, LOGIN_MANAGER, "BlockInhibited", NULL, &kinds) >= 0 &&
           strstr(kinds, "shutdown");
}

/* logind first waits for the programs that delay a shutdown. */
bool system_goes_down(void) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = open_with(sd_bus_open_system);
    _cleanup_(sd_bus_close_unrefp) sd_bus *direct = open_with(systemd_open_private);
    _cleanup_free_ char *state = NULL;
    int prepares = false;

    if (bus)
        (void)sd_bus_get_property_trivial(bus, LOGIN_MANAGER, "PreparingForShutdown", NULL, 'b',
                                          &prepares);
    return prepares || !direct ||
           sd_bus_get_property_string(direct, MANAGER, "SystemState", NULL, &state) < 0 ||
           strcmp(state, "stopping") == 0;
}
