/*
 * Two singletons can cover the same service, for example one for the service and one for its timer.
 * The service could then start only on a machine that held both locks. raftkv-singleton-generator
 * therefore chooses one of them, and names it in a drop-in. The supervisors of the others refuse to
 * run.
 *
 * The generator does not see singletons that are started without being enabled. So a supervisor
 * must also lock the service's file UNIT.claim, which only one supervisor on the machine can do.
 */
#include "raftkvctl/singleton/prepare.h"

#include <errno.h>
#include <unistd.h>

#include "base/shell.h"
#include "raftkvctl/singleton/run_files.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.\\@"

int prepare_manager(struct invocation *invocation, struct manager *manager) {
    const char *instance = invocation->arguments->positional[0];
    _cleanup_free_ char *name = unit_name_of_instance(instance);

    if (!*instance || name[strspn(name, NAME_CHARACTERS)] || strlen(name) >= UNIT_NAME_SIZE)
        return fail_usage(invocation, "\"%s\" is not the name of a unit.", instance);
    if (strstr(name, "@."))
        return fail_usage(invocation, "%s is a template. Name one of its instances.", name);
    if (unit_name_has_suffix(instance, ".target .mount .automount .swap .slice .scope .device "))
        return fail_usage(
            invocation,
            "%s cannot be stopped by a deadline. Use a service, timer, path or socket unit.",
            instance);
    if (geteuid() != 0 || !getenv("NOTIFY_SOCKET")) {
        _cleanup_free_ char *word = shell_word(instance);

        return fail_usage(
            invocation,
            "To list the singletons, use \"raftkvctl singleton\" without an argument. "
            "To run %s as one, use \"systemctl enable --now raftkv-singleton@%s.service\" as root.",
            name, word);
    }
    manager_init(manager, name);
    return 0;
}

static bool is_enabled(const struct unit_state *state) {
    return strcmp(state->file, "enabled") == 0 || strcmp(state->file, "enabled-runtime") == 0;
}

/* Returns the state of the unit TEMPLATE@INSTANCE.service. The state is empty if systemd does not
 * answer. */
static struct unit_state state_of(const char *template, const char *instance) {
    _cleanup_free_ char *name = xasprintf("%s@%s.service", template, instance);
    _cleanup_(manager_deinit) struct manager manager = {0};

    manager_init(&manager, name);
    manager_refresh(&manager);
    return manager.units[0].state;
}

bool singleton_is_disabled(const char *instance) {
    const struct unit_state state = state_of("raftkv-singleton", instance);

    return *state.file && !is_enabled(&state);
}

/* Fails if the unit is enabled but its singleton is not. At boot, only the generator keeps the unit
 * from starting, and it does so only for an enabled singleton. */
static int check_enabled_unit(struct invocation *invocation, const char *name) {
    const struct unit_state own =
        state_of("raftkv-singleton", invocation->arguments->positional[0]);
    _cleanup_free_ char *word = shell_word(name);

    if (*own.file && strcmp(own.file, "enabled") != 0)
        return fail_usage(invocation,
                          "%s is enabled, so it would start at boot without the lock. Run "
                          "\"systemctl disable %s\".",
                          name, word);
    return 0;
}

static int check_unit(struct invocation *invocation, const struct unit *unit) {
    const struct unit_state *state = &unit->state;
    const char *name = unit->name;
    _cleanup_free_ char *word = shell_word(name);

    if (strcmp(state->load, "not-found") == 0)
        return fail_usage(invocation, "%s does not exist on this machine.", name);
    if (strcmp(state->load, "loaded") != 0)
        return fail_usage(invocation, "%s cannot be loaded (%s). See \"systemctl status %s\".",
                          name, state->load, word);
    if (strcmp(state->id, name) != 0)
        return fail_usage(
            invocation, "%s is an alias. Use the name %s, so that all machines take the same lock.",
            name, state->id);
    if (state->refuses_stop)
        return fail_usage(invocation, "%s has RefuseManualStop=yes, so it could not be stopped.",
                          name);
    return strcmp(state->file, "enabled") == 0 ? check_enabled_unit(invocation, name) : 0;
}

static int check_units(struct invocation *invocation, const struct manager *manager) {
    const struct unit *unit = &manager->units[0];

    for (size_t i = 0; i < manager->count; i++) {
        int status = check_unit(invocation, &manager->units[i]);

        if (status != 0)
            return status;
    }
    if (unit->state.refuses_start)
        return fail_usage(invocation, "%s has RefuseManualStart=yes, so it cannot be started.",
                          unit->name);
    if (unit_is_oneshot(&unit->state) && !unit->state.remains)
        return fail_usage(
            invocation,
            "%s is a oneshot unit, which the machines would run over and over. Set "
            "RemainAfterExit=yes, or use its timer: raftkv-singleton@NAME.timer.service.",
            unit->name);
    if (!unit_name_has_suffix(manager_service(manager)->name, ".service "))
        return fail_usage(invocation, "%s must start exactly one service.", unit->name);
    return 0;
}

static int refuse_second_lock(struct invocation *invocation, const struct manager *manager,
                              const char *owner) {
    return fail_usage(invocation,
                      "%s can have only one lock, and the singleton of %s already covers it. "
                      "Disable one of the two singletons.%s",
                      manager_service(manager)->name, owner,
                      unit_name_has_suffix(manager->units[0].name, ".timer ")
                          ? " A timer can have several OnCalendar= lines."
                          : "");
}

static int write_files(struct invocation *invocation, const struct manager *manager) {
    const char *name = manager->units[0].name;
    int r = run_file_lock(name, "lock");

    if (r == -EWOULDBLOCK)
        return fail_usage(invocation, "Another raftkv-singleton@ unit already runs %s here.", name);
    if (r == 0)
        r = run_file_lock(manager_service(manager)->name, "claim");
    if (r == -EWOULDBLOCK)
        return refuse_second_lock(invocation, manager, "another unit");
    if (r == 0)
        r = run_file_write(name, "standby", "");
    for (size_t i = 0; i < manager->count && r == 0; i++)
        r = drop_in_write(name, manager->units[i].name);
    if (r < 0)
        return fail_local(invocation,
                          "Cannot write to " RUN_DIRECTORY " and /run/systemd/system: %s.",
                          strerror(-r));
    return 0;
}

static int refresh(struct invocation *invocation, struct manager *manager) {
    return manager_refresh(manager) ? 0 : fail_local(invocation, "%s", manager->failure.message);
}

static int reload(struct invocation *invocation, struct manager *manager) {
    manager_call(manager, "Reload", "");
    return refresh(invocation, manager);
}

/* If the generator has assigned the service to another singleton, returns that singleton's unit
 * (malloc'd). Otherwise returns NULL. */
static char *find_other_owner(const struct manager *manager) {
    _cleanup_free_ char *owner = generator_find_owner(manager_service(manager)->name);

    return owner && strcmp(owner, manager->units[0].name) != 0 ? TAKE(owner) : NULL;
}

static int check_owner(struct invocation *invocation, struct manager *manager) {
    _cleanup_free_ char *earlier = find_other_owner(manager), *owner = NULL;
    int status;

    if (!earlier)
        return 0;
    /* Reload and check again, because the other singleton may have stopped since the generator
     * ran. */
    status = reload(invocation, manager);
    if (status != 0)
        return status;
    owner = find_other_owner(manager);
    return owner ? refuse_second_lock(invocation, manager, owner) : 0;
}

static int check_guard(struct invocation *invocation) {
    const char *instance = invocation->arguments->positional[0];
    const struct unit_state guard = state_of("raftkv-guard", instance);

    if (unit_is(&guard, "active"))
        return 0;
    return fail_local(invocation, "raftkv-guard@%s.service is not running.", instance);
}

/* Whether systemd has loaded the unit's drop-in, and that drop-in is up to date. systemd may still
 * have the drop-in of an earlier singleton of the same service. */
static bool has_current_drop_in(const struct unit *unit) {
    return unit->state.has_drop_in && !unit->state.needs_reload;
}

int prepare_unit(struct invocation *invocation, struct manager *manager) {
    int status = refresh(invocation, manager);

    if (status == 0)
        status = check_units(invocation, manager);
    if (status == 0)
        status = check_owner(invocation, manager);
    if (status == 0)
        status = check_guard(invocation);
    if (status == 0)
        status = write_files(invocation, manager);
    if (status == 0)
        status = refresh(invocation, manager);
    /* Reload systemd only if it has not seen the drop-ins yet. A reload is often unnecessary,
     * because systemd reads the files of an unused unit again at each query. */
    if (status != 0 ||
        (has_current_drop_in(&manager->units[0]) && has_current_drop_in(manager_service(manager))))
        return status;
    return reload(invocation, manager);
}
