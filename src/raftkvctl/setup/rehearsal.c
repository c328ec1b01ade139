#include "raftkvctl/setup/rehearsal.h"

#include <unistd.h>

#include "base/address.h"
#include "base/environment.h"
#include "base/store_text.h"
#include "config/client_options.h"
#include "config/parser.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/removal.h"
#include "tls/user.h"

#define LIST_FILE "created"
/* The keys in the rehearsal's list of directories. The values are paths. */
#define AUTHORITY "authority"
#define USER "user"

void rehearsal_examine(struct new_node *node) {
    _cleanup_free_ char *tls = tls_directory_of_user(&(struct tls_choice){0});
    _cleanup_free_ char *settings = client_options_file_of_user(OWN_ENVIRONMENT);
    struct survey *survey = &node->survey;
    char host[ADDRESS_MAX + 1];
    unsigned port;

    survey->is_client = tls || (settings && access(settings, F_OK) == 0) ||
                        access(CONFIG_DIRECTORY "/" CONFIG_CLIENT_FILE, F_OK) == 0;
    survey->has_default_port = survey->has_file &&
                               address_split(node->options.client_address, host, &port) == 0 &&
                               port == ENDPOINT_DEFAULT_PORT;
    survey->names_directory = node->task->arguments->directory;
    survey->rehearsal_has_ca = rehearsal_has_created_authority(node);
}

static char *list_path(const struct new_node *node) {
    return xasprintf("%s/" LIST_FILE, node->rehearsal);
}

/* Returns the path (malloc'd) that the rehearsal's list has for `key`, or NULL. It also returns
 * NULL if the list cannot be read, so that nothing is deleted. */
static char *find_created(const struct new_node *node, const char *key) {
    _cleanup_free_ char *path = list_path(node), *text = NULL;
    char value[PATH_MAX];

    if (task_read(node->task, path, &text) != 0 || !text)
        return NULL;
    return store_text_get(text, key, value, sizeof value) == 0 && *value ? xstrdup(value) : NULL;
}

static bool has_tls_files(const char *directory) {
    for (enum certificate_file file = 0; file <= FILE_ROTATION; file++)
        if (certificate_file_refuse(directory, file, NULL) != 0)
            return true;
    return false;
}

/* Chooses the directory in which the rehearsal may put the TLS files for `key`. That is the
 * directory that an earlier run has recorded, or else `directory`, provided that it has no TLS
 * files yet. Returns a malloc'd path, or NULL if neither applies. */
static char *claim(const struct new_node *node, const char *key, const char *directory) {
    char *earlier = find_created(node, key);

    if (earlier || !directory || strchr(directory, '\n') || has_tls_files(directory))
        return earlier;
    return absolute_path(directory);
}

int rehearsal_begin(struct new_node *node, const char *own_directory) {
    struct task *task = node->task;
    _cleanup_free_ char *authority = claim(node, AUTHORITY, authority_directory(task->arguments));
    _cleanup_free_ char *user =
        claim(node, USER, node->plan.steps & STEP_CERTIFY_CALLER ? own_directory : NULL);
    _cleanup_free_ char *lines =
        xasprintf(AUTHORITY "=%s\n" USER "=%s\n", authority ?: "", user ?: "");
    int r = certificate_directory_create(node->marker.directory, CERTIFICATE_NODE, &task->failure);

    if (r != 0)
        return r;
    r = certificate_directory_create(node->rehearsal, CERTIFICATE_USER, &task->failure);
    if (r != 0)
        return r;
    if (task->arguments->directory && !user)
        warning("%s is in use, so the rehearsal leaves it as it is.", task->arguments->directory);
    if (node->survey.is_client && node->survey.intent != INTENT_REHEARSE && !node->survey.has_file)
        warning("This machine has a client's files, so the copy is a rehearsal. Commands without "
                "--config= still go to the original.");
    return task_write_configuration(task, node->rehearsal, LIST_FILE, lines);
}

int rehearsal_configure(struct new_node *node, int64_t lifetime) {
    _cleanup_free_ char *user = find_created(node, USER);
    _cleanup_free_ char *settings =
        xasprintf("[Client]\nEndpoints=%s\nTLS=%s\n", node->options.endpoint, node->rehearsal);
    int r = task_write_configuration(node->task, node->rehearsal, CONFIG_CLIENT_FILE, settings);

    if (r != 0 || !user)
        return r;
    return credentials_issue_administrator(node->task, user, lifetime);
}

void rehearsal_report(const struct new_node *node) {
    struct task *task = node->task;

    task_report(task,
                "%s is ready. It is a rehearsal, and replaces no cluster. Reach it with "
                "--config=%s/" CONFIG_CLIENT_FILE ".",
                task->name, node->rehearsal);
    task_report(task, "To end the rehearsal, run \"raftkvctl leave --name=%s --force\".",
                task->name);
}

bool rehearsal_has_created_authority(const struct new_node *node) {
    _cleanup_free_ char *authority = find_created(node, AUTHORITY);

    return authority;
}

int rehearsal_end(struct new_node *node) {
    static const char what[] = "the rehearsal's key and certificate";
    _cleanup_free_ char *user = find_created(node, USER);
    struct task *task = node->task;
    int r;

    if (!node->survey.was_rehearsal)
        return 0;
    r = user ? remove_credentials(task, user, what) : 0;
    if (r != 0)
        return r;
    r = remove_credentials(task, node->rehearsal, what);
    if (r != 0)
        return r;
    return remove_directory(task, node->rehearsal);
}
