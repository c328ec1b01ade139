#include "raftkvctl/setup/scheduled_backups.h"

#include <errno.h>
#include <glob.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/starts_with.h"
#include "raftkvctl/backup/backup_rotation.h"
#include "raftkvctl/setup/client_units.h"
#include "raftkvctl/setup/units.h"

#define BACKUPS "/var/backups"
#define DEFAULT_PLACE BACKUPS "/raftkv/" /* as in the units */
/* A file beside the node's certificate: the timer was enabled by init or join, not by a person. */
#define OWN_FILE "default-backups"

static char *own_file(const struct new_node *node) {
    return xasprintf("%s/" OWN_FILE, node->marker.directory);
}

/* ---- init and join ---- */

void scheduled_backups_begin(const struct new_node *node) {
    struct task *task = node->task;
    _cleanup_free_ char *timer = xasprintf("raftkv-backup@%s.timer", task->name);
    _cleanup_free_ char *service = xasprintf("raftkv-backup@%s.service", task->name);
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    struct failure failure;
    int r = 0;

    if (units_open_manager(&bus) < 0 || unit_has_state(bus, timer, "LoadState", "not-found") ||
        unit_has_state(bus, timer, "LoadState", "masked"))
        return;
    if (!unit_has_state(bus, timer, "UnitFileState", "enabled"))
        r = file_replace(node->marker.directory, OWN_FILE, 0644, &BUFFER_NULL, &failure);
    r = r ?: unit_enable_and_start(timer, false, &failure) ?: unit_restart_later(bus, service, &failure);
    if (r == 0)
        task_report(task, "Enabled %s for daily backups, and started the first one.", timer);
    else
        shortfall("The daily backups may not run: %s", failure.message);
}

/* ---- leave ---- */

static bool has_match(const char *pattern) {
    _cleanup_(globfree) glob_t found = {0};

    return glob(pattern, GLOB_BRACE, NULL, &found) == 0;
}

static bool units_are_edited(const char *name) {
    _cleanup_free_ char *pattern = xasprintf(
        "{/etc,/run}/systemd/system/raftkv-backup@{,%s}.{service,timer}{,.d/*.conf}", name);

    return has_match(pattern);
}

/* Whether a link or a mount leads from the default directory to another place. */
static bool is_moved(const char *directory) {
    _cleanup_free_ char *base = realpath(BACKUPS, NULL), *target = realpath(directory, NULL);
    struct stat of_base, of_target;

    return !base || !target || !starts_with(target, base) ||
           strcmp(target + strlen(base), directory + strlen(BACKUPS)) != 0 ||
           stat(base, &of_base) < 0 || stat(target, &of_target) < 0 ||
           of_base.st_dev != of_target.st_dev;
}

char *scheduled_backups_find_own(const struct new_node *node) {
    _cleanup_free_ char *directory = xasprintf(DEFAULT_PLACE "%s", node->task->name);
    _cleanup_free_ char *file = own_file(node);

    if (!path_exists(file) || units_are_edited(node->task->name) || is_moved(directory))
        return NULL;
    return TAKE(directory);
}

static int delete_backups(const struct new_node *node, const char *directory) {
    _cleanup_(backup_rotation_close) struct backup_rotation rotation = BACKUP_ROTATION_NULL;
    int r = backup_rotation_open(&rotation, directory)
                ?: backup_rotation_remove_all(&rotation, node->data.cluster_id);

    if (r < 0) {
        errno = -r;
        return task_fail_errno(node->task, directory);
    }
    rmdir(directory);
    task_report(node->task, "Deleted the cluster's scheduled backups in %s.", directory);
    return 0;
}

/* Adds the DIRECTORY of the node's instance of a unit, which a drop-in may have changed. */
static void add_configured(struct string_list *directories, const char *template,
                           const char *name) {
    _cleanup_free_ char *unit = xasprintf("%s@%s.service", template, name);
    _cleanup_(string_list_deinit) struct string_list variables = {0};
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

    if (units_open_manager(&bus) >= 0)
        client_unit_read_environment(bus, unit, &variables);
    for (size_t i = 0; i < variables.count; i++)
        if (starts_with(variables.of[i], "DIRECTORY="))
            string_list_add(directories, strchr(variables.of[i], '=') + 1);
}

static bool has_files(const char *path) {
    _cleanup_closedir_ DIR *directory = opendir(path);
    const struct dirent *entry;

    while (directory && (entry = readdir(directory)))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            return true;
    return false;
}

static void name_remaining(struct task *task, bool cluster_lives_on) {
    _cleanup_(string_list_deinit) struct string_list directories = {0};
    _cleanup_free_ char *backups = xasprintf(DEFAULT_PLACE "%s", task->name);
    _cleanup_free_ char *archive = xasprintf("%s.archive", backups);

    string_list_add(&directories, backups);
    string_list_add(&directories, archive);
    add_configured(&directories, "raftkv-backup", task->name);
    add_configured(&directories, "raftkv-archive", task->name);
    for (size_t i = 0; i < directories.count; i++)
        if (has_files(directories.of[i]))
            task_report(task,
                        "Kept the backups in %s%s. They hold secrets; delete them when you no "
                        "longer need them.",
                        directories.of[i],
                        cluster_lives_on ? "" : ", which may be the last copy of the data");
}

int scheduled_backups_end(const struct new_node *node, bool cluster_lives_on) {
    _cleanup_free_ char *own = scheduled_backups_find_own(node), *file = own_file(node);
    int r = own && cluster_lives_on ? delete_backups(node, own) : 0;

    if (r != 0)
        return r;
    name_remaining(node->task, cluster_lives_on);
    return unlink(file) < 0 && errno != ENOENT ? task_fail_errno(node->task, file) : 0;
}
