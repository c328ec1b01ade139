/* Chooses the node that a set-up command works on, and examines that node's files on this machine.
 * It changes nothing. */
#include <inttypes.h>
#include <stdcountof.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/store_text.h"
#include "base/text_join.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/new_node.h"
#include "raftkvctl/setup/origin.h"

/* ---- the name ---- */

static bool has_certificate_from_setup(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return certificate_load(directory, &certificate, &ignored) == 0 &&
           certificate_is_of_node(certificate) && certificate_terms(certificate, 0).renewable;
}

static int is_unfinished(const struct dirent *entry) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", entry->d_name);

    return member_name_valid(entry->d_name) && marker_exists(directory);
}

static int is_of_node(const struct dirent *entry) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", entry->d_name);

    return is_unfinished(entry) ||
           (member_name_valid(entry->d_name) && has_certificate_from_setup(directory));
}

/* list_directories() and list_configured() return node names, separated by commas, in a malloc'd
 * string. They return NULL if there are none. */
static char *list_directories(int (*filter)(const struct dirent *entry)) {
    struct dirent **entries = NULL;
    int count = scandir(CONFIG_DIRECTORY, &entries, filter, alphasort);
    char *names = NULL;

    for (int i = 0; i < count; i++) {
        text_join(&names, ", ", entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return names;
}

static char *list_configured(const struct task *task) {
    _cleanup_free_ struct local_node *nodes = NULL;
    /* leave deletes a node, so it lists every candidate instead of guessing which files belong to a
     * real node. */
    size_t count =
        task->command == SETUP_LEAVE ? local_nodes_list_all(&nodes) : local_nodes_list(&nodes);
    char *names = NULL;

    for (size_t i = 0; i < count; i++)
        text_join(&names, ", ", nodes[i].name);
    return names;
}

int new_node_choose(struct task *task) {
    bool creates = task->command == SETUP_INIT || task->command == SETUP_RESTORE;
    _cleanup_free_ char *names = NULL;

    if (task->arguments->name) {
        task->name = xstrdup(task->arguments->name);
        return 0;
    }
    if (creates)
        names = list_directories(is_unfinished) ?: list_configured(task);
    else
        names = list_configured(task) ?: list_directories(is_of_node) ?: local_node_without_file();
    if (names && !strchr(names, ','))
        task->name = TAKE(names);
    if (!names || creates)
        return 0;
    return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                       "This machine has several nodes: %.300s. Choose one with --name=.", names);
}

/* ---- the files ---- */

/* A node that has never been in a cluster has no data. A node whose identity file is damaged counts
 * as having data. */
int new_node_examine_data(struct new_node *node) {
    _cleanup_free_ char *path = xasprintf("%s/" DIRECTORY_IDENTITY, node->options.data_directory);
    _cleanup_free_ char *text = NULL;
    struct data_identity *data = &node->data;
    char name[MEMBER_NAME_MAX + 1], word[32];
    int r = task_read(node->task, path, &text);

    *data = (struct data_identity){0};
    node->survey.data = DATA_NONE;
    if (r != 0 || !text)
        return r;
    data->is_foreign =
        store_text_get(text, "name", name, sizeof name) < 0 || strcmp(name, node->task->name) != 0;
    data->replaces = cluster_ids_find_replaced(text);
    (void)store_text_get_number(text, "member", &data->member_id);
    if (store_text_get_number(text, "incarnation", &data->incarnation) < 0)
        data->member_id = 0;
    if (store_text_get_cluster_id(text, &data->cluster_id) >= 0 && data->cluster_id == 0)
        return 0;
    if (store_text_get(text, "unfinished", word, sizeof word) == 0)
        node->survey.data = DATA_HALF_WRITTEN;
    else if (store_text_get(text, "removed", word, sizeof word) == 0)
        node->survey.data = DATA_OF_REMOVED;
    else
        node->survey.data = DATA_OF_MEMBER;
    return 0;
}

/* Finds out whether a set-up command has created the node's files. The certificate alone cannot
 * decide that, because it may have been replaced by hand. So two more signs count. One is `author`,
 * the command that wrote NAME.conf. The other is the marker of an interrupted command, which may
 * have removed both the certificate and NAME.conf. */
static enum node_origin find_origin(const struct new_node *node, enum setup_command author) {
    enum setup_command unfinished = node->marker.left_by;

    if (has_certificate_from_setup(node->marker.directory) || author != SETUP_NONE ||
        unfinished == SETUP_JOIN || unfinished == SETUP_RESTORE || unfinished == SETUP_LEAVE ||
        (unfinished == SETUP_INIT && !node->survey.has_file))
        return NODE_FROM_SETUP;
    return node->survey.has_file || credentials_exist(node->marker.directory) ? NODE_BY_HAND
                                                                              : NODE_NO_FILES;
}

static enum machine_ca find_authority(const char *directory) {
    if (certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) == 0)
        return path_exists(directory) ? CA_EMPTY : CA_NONE;
    if (certificate_file_refuse(directory, FILE_AUTHORITIES, NULL) == 0)
        return CA_INCOMPLETE;
    return authority_is_shared(directory) ? CA_SAME : CA_PRIVATE;
}

static void name_other_node(struct task *task) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++)
        if (strcmp(nodes[i].name, task->name) != 0)
            hazard_set_subject(task, HAZARD_CA_IN_USE, "%s", nodes[i].name);
}

static void name_subjects(const struct new_node *node) {
    static const enum hazard of_data[] = {HAZARD_NO_DATA, HAZARD_DATA, HAZARD_NO_ROOM};

    for (size_t i = 0; i < countof(of_data); i++)
        hazard_set_subject(node->task, of_data[i], "%s", node->options.data_directory);
    hazard_set_subject(node->task, HAZARD_UNRELATED_DATA, "%016" PRIx64, node->data.cluster_id);
    name_other_node(node->task);
}

static int examine(struct new_node *node) {
    _cleanup_free_ char *configured = list_configured(node->task);
    struct survey *survey = &node->survey;
    enum setup_command author = SETUP_NONE;
    int r = origin_load(node, &author) ?: new_node_examine_data(node);

    survey->origin = find_origin(node, author);
    survey->is_joined = author == SETUP_JOIN;
    survey->was_rehearsal = access(node->rehearsal, F_OK) == 0;
    survey->unfinished = node->marker.left_by;
    survey->data_is_new = survey->data != DATA_NONE && marker_key_is_installed(&node->marker);
    survey->authority = find_authority(authority_directory(node->task->arguments));
    survey->admits_strangers = node->options.admits_strangers;
    survey->has_other_node = configured && strcmp(configured, node->task->name) != 0;
    name_subjects(node);
    return r;
}

int new_node_open(struct new_node *node, struct task *task) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", task->name);
    int r = new_node_check_name(task->name, &task->failure);

    *node = (struct new_node){.task = task, .file = xasprintf("%s.conf", directory)};
    node->survey.has_file = path_exists(node->file);
    node->rehearsal = xasprintf("%s/" LOCAL_REHEARSAL_DIRECTORY, directory);
    if (r == 0)
        r = marker_load(task, directory, &node->marker);
    if (r == 0)
        r = setup_options_load(&node->options, task->name, node->file, !node->survey.has_file,
                               &task->failure);
    return r != 0 ? r : examine(node);
}

int new_node_open_local(struct new_node *node, struct task *task) {
    int r = new_node_choose(task);

    if (r != 0)
        return r;
    if (!task->name)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "Run this command as root on the machine of a member.");
    return task_lock(task, CONFIG_DIRECTORY, CERTIFICATE_NODE) ?: new_node_open(node, task);
}
