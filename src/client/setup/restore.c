#include "client/setup/restore.h"

#include <inttypes.h>

#include "backup/backup_source.h"
#include "base/store_text.h"
#include "client/setup/credentials.h"
#include "client/setup/former.h"
#include "client/setup/program.h"
#include "tls/rotation/stages.h"

/* In the marker, since a repeated command finds the CA that the first has created. */
#define CREATES_AUTHORITY "authority=new\n"

static bool has_note(const struct new_node *node, const char *line) {
    return node->marker.notes && strstr(node->marker.notes, line);
}

static bool is_restored(const struct new_node *node) {
    return node->has_data && !node->is_half_written && marker_key_is_installed(&node->marker);
}

/* Whether the directory has a ca.crt that lacks this CA, which may be NULL. */
static bool is_of_other_authority(const char *directory, const X509 *authority) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *known = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure ignored;

    return certificates_load(path, &known, &text, &ignored) != 0 ||
           (sk_X509_num(known) > 0 && !(authority && certificates_contain(known, authority)));
}

/* Loads the saved CA, or else that of this machine. It stays empty if a new one is needed. */
static int load_authority(struct task *task, struct authority *authority) {
    const char *saved = task->arguments->saved_authority;
    const char *own = authority_directory(task->arguments);
    int r;

    if (!saved && certificate_file_refuse(own, FILE_AUTHORITIES, NULL) == 0)
        return 0;
    r = authority_load(saved ?: own, authority, &task->failure);
    if (r != ERROR_NOT_FOUND)
        return r;
    return failure_set(&task->failure, ERROR_NOT_FOUND,
                       "%.300s has no ca.key. --authority= takes a copy of %s from a member.",
                       saved ?: own, own);
}

/* ---- checks ---- */

/* Returns the marker's line for --restore= and --until=. */
static char *format_request(const struct arguments *arguments) {
    _cleanup_free_ char *path = realpath(arguments->restore, NULL);

    return xasprintf("request=%" PRIu64 " %" PRId64 " %s\n", arguments->restore_until.revision,
                     arguments->restore_until.time, path ?: arguments->restore);
}

/* *ret_contents (malloc'd) gets the marker's lines that tell this data from other data. */
static int check_source(const struct new_node *node, char **ret_contents) {
    struct task *task = node->task;
    const char *path = task->arguments->restore;
    const struct backup_source_options options = {.until = task->arguments->restore_until};
    _cleanup_(backup_source_close) struct backup_source source = {0};
    _cleanup_free_ char *daemon = NULL;
    const struct backup_summary *summary = &source.keys.summary;
    struct stat status;
    int r = program_find_daemon(task, &daemon);

    if (r != 0)
        return r;
    if (stat(path, &status) < 0)
        return task_fail_errno(task, path);
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "%.300s must be a regular file, or the directory of an archive.", path);
    r = backup_source_open(&source, path, &options, &task->failure)
            ?: backup_keys_verify(&source.keys, &task->failure);
    if (r != 0)
        return in_file(path, r, &task->failure);
    if (!is_restored(node))
        task_report(task, "Checked %s: %" PRIu64 " keys at revision %" PRIu64 ".", path,
                    summary->records, summary->header.snapshot.index);
    *ret_contents =
        xasprintf("cluster=%" PRIu64 "\nrevision=%" PRIu64 "\nbytes=%" PRIu64 "\n",
                  summary->header.cluster_id, summary->header.snapshot.index, summary->bytes);
    return 0;
}

static int plan_restore(struct new_node *node, bool creates_authority) {
    _cleanup_free_ char *request = format_request(node->task->arguments), *contents = NULL;
    int r = check_source(node, &contents);

    if (r != 0)
        return r;
    free(node->marker.notes);
    node->marker.notes =
        xasprintf("%s%s%s", creates_authority ? CREATES_AUTHORITY : "", contents, request);
    return 0;
}

/* --force does not start again: it is often part of the repeated command, and the node may have
 * served clients since. */
static int check_same_source(struct new_node *node) {
    struct task *task = node->task;
    _cleanup_free_ char *request = format_request(task->arguments), *contents = NULL;
    uint64_t revision = 0;
    struct stat status;
    int r;

    /* The same source may be gone by now, or be an archive that has grown. */
    if (has_note(node, request) &&
        (stat(task->arguments->restore, &status) < 0 || S_ISDIR(status.st_mode)))
        return 0;
    r = check_source(node, &contents);
    if (!contents || has_note(node, contents))
        return r;
    (void)store_text_get_number(node->marker.notes, "revision", &revision);
    return failure_set(
        &task->failure, ERROR_ALREADY_EXISTS,
        "An unfinished run has already restored other data, so nothing was changed. "
        "To finish it, name the same backup, or the same archive with --until=%" PRIu64
        ". To set that data aside and start again, delete %s/" MARKER_FILE " and use --force.",
        revision, node->marker.directory);
}

int restore_check(struct new_node *node) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct task *task = node->task;
    const char *own = authority_directory(task->arguments);
    bool force = task->arguments->force;
    int r;

    if (node->has_data && !marker_key_is_installed(&node->marker) && !force)
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "Node %s already has data, so nothing was changed. It may be newer than "
                           "the backup; see \"raftkvctl help recover\". To set it aside and "
                           "restore, stop the other members and use --force.",
                           task->name);
    if (node->text && !new_node_was_created_by(node, NULL))
        return new_node_refuse_file(node, node->file);
    if (!node->text && !node->marker.is_resumed && credentials_exist(node->marker.directory))
        return new_node_refuse_file(node, node->marker.directory);
    r = load_authority(task, &authority);
    if (r != 0)
        return r;
    if (!node->marker.is_resumed && certificate_file_refuse(own, FILE_AUTHORITIES, NULL) == 0 &&
        certificate_file_refuse(own, FILE_AUTHORITY_KEY, NULL) != 0)
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "%s has a CA's key but no ca.crt, so nothing was changed. Put that file "
                           "back, or move the directory away.",
                           own);
    /* Even with --force, which is needed on any machine that still has data. */
    if (is_of_other_authority(own, authority.certificate))
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "%s holds another CA, which may have replaced the saved one. Nothing "
                           "was changed. Leave out --authority=, or move that directory away.",
                           own);
    if (authority.certificate && !task->arguments->saved_authority && !node->marker.is_resumed &&
        !authority_is_shared(own))
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "The CA in %s is not shared with nodes, so nothing was changed. To give "
                           "its key to all nodes, name it with --authority=.",
                           own);
    if (is_restored(node))
        return check_same_source(node);
    return plan_restore(node, !authority.certificate || has_note(node, CREATES_AUTHORITY));
}

/* ---- changes ---- */

/* Some users may already have certificates of its new CA. */
static int install_rotation(struct task *task, const X509 *authority) {
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    int r = rotation_load(&rotation, task->arguments->saved_authority, &task->failure);

    if (r != 0 || !rotation.message || X509_cmp(rotation.old, authority) != 0)
        return r;
    return rotation_save(&rotation, authority_directory(task->arguments), CERTIFICATE_AUTHORITY,
                         &task->failure);
}

static int install_authority(struct task *task, const struct authority *authority) {
    _cleanup_(buffer_deinit) struct buffer certificate = BUFFER_NULL, crl = BUFFER_NULL;
    _cleanup_(secret_buffer_deinit) struct buffer key = BUFFER_NULL;
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    const char *own = authority_directory(task->arguments);
    int r = crls_load(task->arguments->saved_authority, &crls, &task->failure);

    if (r != 0)
        return r;
    certificate_to_pem(authority->certificate, &certificate);
    certificate_key_to_pem(authority->key, &key);
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        crl_to_pem(sk_X509_CRL_value(crls, i), &crl);
    r = authority_install(own, buffer_bytes(&certificate), buffer_bytes(&crl), buffer_bytes(&key),
                          &task->failure);
    if (r == 0)
        r = install_rotation(task, authority->certificate);
    if (r == 0)
        task_report(task, "Installed the saved CA in %s.", own);
    return r;
}

int restore_prepare_files(struct new_node *node) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct task *task = node->task;
    int r = load_authority(task, &authority);

    /* The earlier run may have had another source. */
    if (r == 0 && node->marker.is_resumed && !is_restored(node))
        r = marker_save(task, &node->marker);
    /* Even a node that has only waited has an identity, which a restore does not replace. */
    if (r == 0 && !(node->has_data && marker_key_is_installed(&node->marker)))
        r = former_move_data(node);
    if (r == 0 && is_of_other_authority(node->marker.directory, authority.certificate))
        r = former_move_credentials(task, node->marker.directory);
    return r == 0 && task->arguments->saved_authority ? install_authority(task, &authority) : r;
}

int restore_data(struct new_node *node) {
    struct task *task = node->task;
    const struct point point = task->arguments->restore_until;
    _cleanup_free_ char *source = xasprintf("--restore=%s", task->arguments->restore);
    _cleanup_free_ char *daemon = NULL, *until = NULL;
    int r;

    if (is_restored(node))
        return 0;
    if (point.revision != 0)
        until = xasprintf("--until=%" PRIu64, point.revision);
    else if (point.time != 0)
        until = xasprintf("--until=%s",
                          point.time > time(NULL) ? "now" : moment_format_utc(point.time).text);
    r = program_find_daemon(task, &daemon);
    if (r == 0)
        r = program_run(task, (const char *[]){daemon, source, task->name, until, NULL}, NULL);
    if (r == 0)
        r = new_node_examine_data(node);
    if (r == 0)
        task_report(task, "Restored the data as the new cluster %016" PRIx64 ".", node->cluster_id);
    return r;
}

/* ---- the users ---- */

/* Users and roles stay as they were saved, because applications depend on them. */
int restore_report(struct new_node *node, const char *own_directory) {
    Raftkv__V1__AccessRequest body = RAFTKV__V1__ACCESS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_free_ char *names = NULL;
    struct task *task = node->task;
    bool has_administrator = false;
    int r = new_node_call(node, own_directory, REQUEST_OF(ACCESS, access, &body), &response);

    if (r != 0 && r != ERROR_UNAUTHENTICATED && r != ERROR_PERMISSION_DENIED)
        return r;
    for (size_t i = 0; response && i < response->access->n_users; i++)
        if (strcmp(response->access->users[i]->name, ADMINISTRATOR) == 0)
            has_administrator = true;
        else
            word_list_add(&names, ", ", response->access->users[i]->name);
    if (response && (response->access->n_roles == 0 || response->access->disabled))
        warning("Access control is off in the restored data. See \"raftkvctl help role\".");
    else if (!has_administrator)
        warning("The restored data has no administrator named " ADMINISTRATOR ". Add one with "
                "\"raftkvctl --bus=system --node=%s user set " ADMINISTRATOR " ROLE\", or log in "
                "with --user=.",
                task->name);
    if (certificate_file_refuse(authority_directory(task->arguments), FILE_ROTATION, NULL) != 0)
        task_report(task, "The CA was being replaced. Finish that with \"raftkvctl certificate "
                          "rotate\", so that all users can connect.");
    else if (task->arguments->saved_authority || !has_note(node, CREATES_AUTHORITY))
        task_report(task, "The CA is unchanged, so users keep their certificates.");
    else if (names)
        task_report(task, "The CA is new. " INVITE_AGAIN "%s.", names);
    return 0;
}
