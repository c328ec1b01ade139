#include "raftkvctl/setup/restore.h"

#include <glob.h>
#include <inttypes.h>
#include <sys/param.h>

#include "backup/archive/authority.h"
#include "backup/origin.h"
#include "base/address.h"
#include "cluster/saved_endpoints.h"
#include "base/store_text.h"
#include "base/text_join.h"
#include "base/user_name.h"
#include "base/without_const.h"
#include "proto/access_list.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/former.h"
#include "raftkvctl/setup/known_revocations.h"
#include "raftkvctl/setup/program.h"
#include "raftkvctl/transport/machine.h"
#include "tls/certificates/serial.h"
#include "tls/rotation/replaced.h"
#include "tls/rotation/stages.h"

/* A note in the marker: this restore creates a new CA. Without the note, a repeated command would
 * assume that this CA existed before the restore. */
#define CREATES_AUTHORITY "authority=new\n"
/* A note in the marker: the backup has access control on. A repeated command needs the note,
 * because it might not read the backup again. */
#define HAS_ROLES "roles=enforced\n"
#define ADMIN_REVOKED "admin_revoked" /* a key in the marker, for the same reason */
#define NODE_REVOKED "node_revoked"   /* likewise */
#define TAKEN "taken"                 /* likewise */
#define NO_ORIGINAL "cluster=0\n"     /* in the marker, for data from etcd */
/* The users need new TLS directories for a copy of the cluster. Their usual directories hold their
 * certificates for the original cluster, which they must keep. */
#define INVITE_TO_COPY                                                                \
    "To use the copy, these users need \"raftkvctl invite --user=NAME\", and \"join " \
    "--directory=DIR\" with a new directory: "

static bool has_note(const struct new_node *node, const char *line) {
    return node->marker.notes && strstr(node->marker.notes, line);
}

void restore_deinit(struct restore *restore) {
    backup_summary_deinit(&restore->summary);
    backup_access_deinit(&restore->access);
}

/* Whether the directory has a ca.crt that does not contain the CA `authority`. If `authority` is
 * NULL, returns whether there is any ca.crt. */
static bool is_of_other_authority(const char *directory, const X509 *authority) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *known = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure ignored;

    return certificates_load(path, &known, &text, &ignored) != 0 ||
           (sk_X509_num(known) > 0 && !(authority && certificates_contain(known, authority)));
}

/* Loads the CA from --authority=, or else that of this machine. *authority stays empty if a new CA
 * is needed. */
static int load_authority(struct task *task, struct authority *authority) {
    const char *saved = task->arguments->saved_authority;
    const char *own = authority_directory(task->arguments);
    _cleanup_free_ char *path = certificate_path(saved ?: own, FILE_AUTHORITIES);
    int r;

    if (!saved && certificate_file_refuse(own, FILE_AUTHORITIES, NULL) == 0)
        return 0;
    r = authority_read(saved ?: own, authority, &task->failure);
    if (r == ERROR_NOT_FOUND && !saved)
        return failure_set(&task->failure, ERROR_NOT_FOUND,
                           "%.300s has no ca.key. Name a complete copy with --authority=, or move "
                           "that directory away to create a new CA.",
                           own);
    if (r == ERROR_NOT_FOUND)
        return failure_set(&task->failure, ERROR_NOT_FOUND,
                           "%.300s has no ca.key. --authority= takes a copy of %s from a member.",
                           saved, own);
    if (r != 0)
        return r;
    if (certificate_seconds(X509_get0_notAfter(authority->certificate)) <= time(NULL))
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "The CA in %.200s has expired. If the clock is right, restore with a "
                           "new CA: leave out --authority=, and move %s aside if it exists. "
                           "Then invite the users again.",
                           saved ?: own, own);
    return in_file(path, authority_check(authority, &task->failure), &task->failure);
}

/* ---- the backup ---- */

/* Returns the marker's line for --restore= and --until=. */
static char *format_request(const struct arguments *arguments) {
    _cleanup_free_ char *path = realpath(arguments->restore, NULL);

    return xasprintf("request=%" PRIu64 " %" PRId64 " %s\n", arguments->restore_until.revision,
                     arguments->restore_until.time, path ?: arguments->restore);
}

static bool is_stream(const char *path) {
    struct stat status;

    return strcmp(path, "-") == 0 || (stat(path, &status) == 0 && S_ISFIFO(status.st_mode));
}

/* Reads and verifies the backup or archive. Sets *ret_contents (malloc'd) to lines for the marker
 * that identify its data. */
static int check_source(struct restore *restore, char **ret_contents) {
    struct task *task = restore->node->task;
    const char *path = task->arguments->restore;
    const struct backup_source_options options = {
        /* Print warnings only for a stream. For any other source, raftkvd prints them. */
        .context.warn = restore->is_stream ? report_warning : NULL,
        .context.has_left_out = restore->is_stream ? &notice_has_shortfall : NULL,
        .until = task->arguments->restore_until,
    };
    _cleanup_(backup_source_close) struct backup_source source = {0};
    _cleanup_free_ char *daemon = NULL, *sentence = NULL;
    struct origin origin;
    const struct backup_summary *summary = &restore->summary;
    struct stat status;
    int r = program_find_daemon(task, &daemon);

    if (r != 0)
        return r;
    if (!restore->is_stream && stat(path, &status) < 0)
        return task_fail_errno(task, path);
    if (!restore->is_stream && !S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "%.300s must be a regular file, a pipe, or the directory of an archive.",
                           path);
    restore->access.serial_of_user = serial_bytes_of_user;
    r = backup_source_open(&source, path, &options, &task->failure)
            ?: backup_access_read(&restore->access, &source, &task->failure);
    if (r != 0)
        return in_file(restore->label, r, &task->failure);
    origin = origin_of_source(&source);
    sentence = origin_describe(origin);
    notice("%s", sentence);
    origin_mark_shown(origin);
    /* A pipe can be read only once. So the verified copy of its data, an unnamed file, becomes the
     * standard input that raftkvd inherits. */
    if (restore->is_stream &&
        (dup2(source.keys.fd, STDIN_FILENO) < 0 || lseek(STDIN_FILENO, 0, SEEK_SET) < 0))
        return task_fail_errno(task, restore->label);
    restore->is_archive = source.kind == BACKUP_SOURCE_ARCHIVE;
    restore->summary = source.keys.summary;
    restore->replaces = backup_clusters(&source, &summary->header);
    source.keys.summary = (struct backup_summary){0};
    *ret_contents =
        xasprintf("cluster=%" PRIu64 "\nrevision=%" PRIu64 "\nbytes=%" PRIu64 "\n",
                  summary->header.cluster_id, summary->header.snapshot.index, summary->bytes);
    return 0;
}

/* Returns the clusters that the machine's current data belongs to or has replaced. The machine may
 * have been restored before, for example from a wrong backup. A repeated command gets the list from
 * the marker, because the data has been moved by then. */
static struct cluster_ids find_displaced(const struct new_node *node) {
    struct cluster_ids clusters = node->data.replaces;

    if (node->survey.data != DATA_OF_MEMBER || node->survey.data_is_new)
        return cluster_ids_find_replaced(node->marker.notes ?: "");
    cluster_ids_add(&clusters, node->data.cluster_id);
    return clusters;
}

static uint64_t revoked_until(const struct restore *restore, enum certificate_kind kind,
                              const char *name) {
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    serial_bytes_of_name(&(struct subject){kind, .name = without_const(name)}, serial);
    return revoked_set_date(&restore->access.revoked, serial);
}

/* `authority` is NULL if there is no CA yet. */
static int note_source(struct restore *restore, X509 *authority) {
    struct new_node *node = restore->node;
    _cleanup_free_ char *request = format_request(node->task->arguments), *contents = NULL;
    const struct cluster_ids displaced = find_displaced(node);
    bool creates_authority = !authority || has_note(node, CREATES_AUTHORITY);
    int r = check_source(restore, &contents);

    if (r != 0)
        return r;
    cluster_ids_add_all(&restore->replaces, displaced.ids, displaced.count);
    backup_access_add_later(&restore->access, node->task->arguments->restore);
    if (authority)
        known_revocations_collect(node, authority, &restore->access.lineage,
                                  &restore->access.revoked);
    free(node->marker.notes);
    node->marker.notes = xasprintf("replaces=%s\n" ADMIN_REVOKED "=%" PRIu64 "\n" NODE_REVOKED
                                   "=%" PRIu64 "\n" TAKEN "=%" PRIu64 "\n%s%s%s%s",
                                   cluster_ids_format(&displaced).text,
                                   revoked_until(restore, CERTIFICATE_USER, ADMINISTRATOR),
                                   revoked_until(restore, CERTIFICATE_NODE, node->task->name),
                                   (uint64_t)restore->summary.header.taken,
                                   backup_access_is_enforced(&restore->access) ? HAS_ROLES : "",
                                   creates_authority ? CREATES_AUTHORITY : "", contents, request);
    return 0;
}

/* When a restore is repeated, checks that its source is the same as in the first run. Even --force
 * does not start the restore over with a different source. Users often repeat that option along
 * with the command, and the node may have served clients since the first run. */
static int compare_source(struct restore *restore) {
    struct new_node *node = restore->node;
    struct task *task = node->task;
    _cleanup_free_ char *request = format_request(task->arguments), *contents = NULL;
    uint64_t revision = 0;
    struct stat status;
    int r;

    (void)store_text_get_number(node->marker.notes, "revision", &revision);
    hazard_set_subject(task, HAZARD_OTHER_BACKUP, "%" PRIu64, revision);
    if (!has_note(node, NO_ORIGINAL))
        node->survey.written_as = node->data.replaces.count > 0 ? INTENT_REPLACE : INTENT_COPY;
    /* If the arguments are the same as in the first run, skip the comparison in two cases: the
     * source no longer exists, or it is an archive, which may have grown since. */
    if (!restore->is_stream && has_note(node, request) &&
        (stat(task->arguments->restore, &status) < 0 || S_ISDIR(status.st_mode)))
        return 0;
    r = check_source(restore, &contents);
    node->survey.is_other_backup = contents && !has_note(node, contents);
    return r;
}

/* ---- the CA and the settings ---- */

/* Whether a rotation has replaced `authority`. The CA's directory `own` lists the CAs that it has
 * replaced, and so do the copies of that directory that were set aside. */
static bool is_replaced(const char *own, const X509 *authority) {
    _cleanup_free_ char *pattern = xasprintf("%s*", own);
    bool is_listed = false;
    glob_t found;

    if (glob(pattern, 0, NULL, &found) != 0)
        return false;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        _cleanup_(trust_deinit) struct trust replaced = {0};
        struct failure ignored;

        is_listed |= is_of_other_authority(found.gl_pathv[i], authority) &&
                     replaced_load(found.gl_pathv[i], &replaced, &ignored) == 0 &&
                     certificates_contain(replaced.authorities, authority);
    }
    globfree(&found);
    return is_listed;
}

static bool is_recorded(const struct backup_settings *settings, const X509 *authority) {
    uint8_t fingerprint[sizeof settings->authority];

    certificate_fingerprint(authority, fingerprint);
    return memcmp(fingerprint, settings->authority, sizeof fingerprint) == 0;
}

/* Whether a rotation connects the CA in `directory` with the backup's CA. Either it has replaced
 * the backup's CA, or an unfinished rotation is replacing it with the backup's CA. */
static bool is_linked_by_rotation(const struct backup_settings *settings, const char *directory) {
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    _cleanup_(trust_deinit) struct trust replaced = {0};
    struct failure ignored;

    if (replaced_load(directory, &replaced, &ignored) == 0)
        for (int i = 0; i < sk_X509_num(replaced.authorities); i++)
            if (is_recorded(settings, sk_X509_value(replaced.authorities, i)))
                return true;
    return rotation_load(&rotation, directory, &ignored) == 0 && rotation.message &&
           is_recorded(settings, rotation.new.certificate);
}

static bool confirms(const struct backup_settings *settings, const char *directory,
                     const X509 *authority) {
    return is_recorded(settings, authority) || is_linked_by_rotation(settings, directory);
}

static enum evidence compare_authority(const struct restore *restore, const char *directory,
                                       const X509 *authority) {
    const struct backup_header *header = &restore->summary.header;
    int64_t created = authority_created_at(authority);
    struct backup_settings latest = {0};

    /* An archive's header is that of a base, which may be older than a rotation. */
    if (!restore->is_stream &&
        archive_find_authority(restore->node->task->arguments->restore, latest.authority) &&
        confirms(&latest, directory, authority))
        return EVIDENCE_FOR;
    if (!header->settings.is_known)
        return EVIDENCE_MISSING;
    if (confirms(&header->settings, directory, authority))
        return restore->is_archive ? EVIDENCE_MISSING : EVIDENCE_FOR;
    /* A CA that is newer than the backup may still be the right one: a member that has joined after
     * a rotation has no list of the earlier CAs. */
    return header->taken != 0 && created > (int64_t)header->taken ? EVIDENCE_MISSING
                                                                  : EVIDENCE_AGAINST;
}

static void examine_authority(const struct restore *restore, const X509 *authority) {
    struct new_node *node = restore->node;
    struct task *task = node->task;
    const char *own = authority_directory(task->arguments),
               *saved = task->arguments->saved_authority;
    struct survey *survey = &node->survey;

    if (is_of_other_authority(own, authority))
        survey->authority = CA_OTHER;
    else if (saved && survey->authority == CA_PRIVATE)
        survey->authority = CA_SAME;
    if (!authority || (!saved && has_note(node, CREATES_AUTHORITY)))
        return;
    survey->current_ca = is_replaced(own, authority)
                             ? EVIDENCE_AGAINST
                             : compare_authority(restore, saved ?: own, authority);
    hazard_set_subject(task, HAZARD_REPLACED_CA, "%s", saved ?: own);
    hazard_set_subject(task, HAZARD_UNVERIFIED_CA, "%s (valid since %.10s)", saved ?: own,
                       certificate_time(certificate_start(authority)).text);
}

static void examine_settings(struct new_node *node) {
    const struct arguments *arguments = node->task->arguments;
    _cleanup_free_ char *omitted = NULL;

    if (arguments->etcd_port == 0)
        text_join(&omitted, ", ", "--etcd-port= (ListenEtcd=)");
    if (arguments->metrics_port == 0)
        text_join(&omitted, ", ", "--metrics-port= (ListenMetrics=)");
    if (arguments->lifetime_ms == 0)
        text_join(&omitted, ", ", "--lifetime= (CertificateLifetimeSec=)");
    node->survey.omits_settings = omitted;
    hazard_set_subject(node->task, HAZARD_DEFAULT_SETTINGS, "%s", omitted ?: "");
}

int restore_examine_source(struct restore *restore) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct new_node *node = restore->node;
    const struct arguments *arguments = node->task->arguments;
    int r = load_authority(node->task, &authority);

    node->survey.intent = arguments->replace    ? INTENT_REPLACE
                          : arguments->copy     ? INTENT_COPY
                          : arguments->rehearse ? INTENT_REHEARSE
                                                : INTENT_UNKNOWN;
    node->survey.names_authority = arguments->saved_authority;
    if (r != 0)
        return r;
    restore->is_stream = is_stream(arguments->restore);
    restore->label = strcmp(arguments->restore, "-") == 0 ? "standard input" : arguments->restore;
    if (plan_make(SETUP_RESTORE, &node->survey).steps & STEP_WRITE_DATA)
        r = note_source(restore, authority.certificate);
    else
        r = compare_source(restore);
    node->survey.has_roles = has_note(node, HAS_ROLES);
    node->survey.has_original = !has_note(node, NO_ORIGINAL);
    examine_authority(restore, authority.certificate);
    if (!restore->summary.header.settings.is_known)
        examine_settings(node);
    return r;
}

/* ---- the old cluster ---- */

/* Adds the client addresses of the members in the backup to *list, except this node's. Returns
 * whether the backup lists this node as a member. */
static bool list_members(const struct restore *restore, char **list) {
    struct backup_member members[MEMBERS_MAX];
    size_t count = backup_members(&restore->summary.header, members);
    bool is_listed = false;

    for (size_t i = 0; i < count; i++)
        if (survivors_is_this_node(restore->node, members[i].name, members[i].peer_address))
            is_listed = true;
        else
            endpoint_list_merge(list, members[i].client_address);
    return is_listed;
}

/* Adds the probable client address of the machine `caller`. Members usually have the same ports,
 * and init puts the peer port directly after the client port. */
static void add_caller(char **list, const struct new_node *node, const char *caller) {
    _cleanup_free_ char *address = NULL;
    char host[ADDRESS_MAX + 1];
    unsigned port;

    if (address_split(node->addresses.peer_address, host, &port) != 0)
        return;
    address = xasprintf(strchr(caller, ':') ? "[%s]:%u" : "%s:%u", caller, port - 1);
    if (address_valid(address))
        endpoint_list_merge(list, address);
}

void restore_examine_cluster(struct restore *restore, const char *own_directory,
                             const char *caller) {
    _cleanup_(survivors_deinit) struct survivors survivors = {.settles = true};
    _cleanup_free_ char *members = NULL;
    struct new_node *node = restore->node;
    uint64_t of_backup = restore->summary.header.cluster_id;
    bool is_member = node->survey.data == DATA_OF_MEMBER && !node->survey.data_is_new;
    bool was_member = list_members(restore, &members);

    survivors.cluster_id = is_member ? node->data.cluster_id : of_backup;
    if (is_member)
        survivors_add_saved(&survivors.peers, node,
                            node->survey.was_rehearsal ? NULL : own_directory);
    /* Also search at the caller's saved endpoints, because all members may have been replaced since
     * the backup. */
    if ((!node->survey.has_file || node->survey.was_rehearsal) &&
        (node->survey.own == OWN_ADMINISTRATOR || node->survey.own == OWN_USER))
        survivors.endpoints = saved_endpoints_find(own_directory);
    if (caller)
        add_caller(&survivors.peers, node, caller);
    endpoint_list_merge(was_member && survivors.cluster_id == of_backup ? &survivors.peers
                                                                        : &survivors.strangers,
                        members);
    survivors_find(&survivors, node);
}

/* ---- changes ---- */

void restore_begin(const struct restore *restore) {
    const struct new_node *node = restore->node;
    struct task *task = node->task;
    /* A rehearsal or copy gets no warnings about what the restore undoes. The commands that those
     * warnings recommend would go to the real cluster. */
    bool warns = !(node->plan.steps & STEP_REHEARSE) && node->survey.intent != INTENT_COPY;

    if (node->survey.intent == INTENT_COPY &&
        (node->survey.names_authority || node->survey.current_ca == EVIDENCE_FOR))
        warning("A copy with the original's CA can issue certificates for the original.");
    if (warns && node->survey.current_ca == EVIDENCE_FOR)
        notice(
            "The CA matches the backup. A backup cannot show whether this CA was replaced later; "
            "see guide/recovery.md#restore-a-backup.");
    if (!(node->plan.steps & STEP_WRITE_DATA))
        return;
    if (warns) {
        warning(STAY_OFF);
        restored_access_warn(&restore->access);
    }
    task_report(task, "Checked %s: %" PRIu64 " keys at revision %" PRIu64 ".", restore->label,
                restore->summary.records, restore->summary.header.snapshot.index);
}

/* Options and drop-ins take precedence over the backup's settings. So does an existing NAME.conf,
 * which may be newer than the backup. */
void restore_inherit_settings(const struct restore *restore, struct inheritance *inheritance) {
    const struct backup_header *header = &restore->summary.header;
    const struct backup_settings *settings = &header->settings;
    struct new_node *node = restore->node;

    inheritance->settings = header->shared_settings;
    inheritance->release = header->version;
    inheritance->only_compares = node->survey.has_file;
    /* Do not inherit the TLS settings in two cases. First, if the backup has no roles, because then
     * only the requirement of a certificate keeps strangers out. Second, if the cluster had no CA
     * from init, because it then used certificates in another way, or not at all. */
    inheritance->omits_tls = !settings->is_known || !node->survey.has_roles;
    if (!settings->is_known || node->survey.has_file)
        return;
    if (!(node->plan.steps & STEP_AVOID_PORTS))
        node_addresses_inherit(node->task, &node->addresses, settings->etcd_port,
                               settings->metrics_port);
    if (inheritance->lifetime_ms == 0 &&
        node->options.lifetime_ms / 1000 == CERTIFICATE_LIFETIME_DEFAULT &&
        setup_options_check_lifetime(settings->lifetime_ms, NULL) == 0)
        inheritance->lifetime_ms = settings->lifetime_ms;
    if (!header->shared_settings[0])
        notice("hint: This backup is too old to hold the cluster's settings. " COPY_SETTINGS);
}

/* If a rotation of the CA from --authority= was in progress, installs the state of that rotation
 * too. Some users may already have certificates from the new CA. */
static int install_rotation(struct task *task, const X509 *authority) {
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    int r = rotation_load(&rotation, task->arguments->saved_authority, &task->failure);

    if (r != 0 || !rotation.message || !authority_is_same(rotation.old, authority))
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

int restore_prepare_files(const struct restore *restore) {
    struct new_node *node = restore->node;
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct task *task = node->task;
    uint64_t revoked = 0, taken = 0;
    int r = load_authority(task, &authority);

    (void)store_text_get_number(node->marker.notes ?: "", ADMIN_REVOKED, &revoked);
    task->admin_revoked = (int64_t)revoked;
    /* Before 0.13.0, only a CRL recorded that a node was revoked, and a saved one may be older than
     * the backup. The backup's date is in the past unless the clocks of both machines are ahead. */
    (void)store_text_get_number(node->marker.notes ?: "", TAKEN, &taken);
    if (taken > 0 && !has_note(node, CREATES_AUTHORITY))
        task->node_revoked = MIN((int64_t)taken, time(NULL) - 1);
    if (store_text_get_number(node->marker.notes ?: "", NODE_REVOKED, &revoked) == 0)
        task->node_revoked = MAX(task->node_revoked, (int64_t)revoked);
    /* Update the notes in the marker, because the interrupted run may have had another source. */
    if (r == 0 && node->survey.unfinished == SETUP_RESTORE && (node->plan.steps & STEP_WRITE_DATA))
        r = marker_save(task, &node->marker);
    if (r == 0 && is_of_other_authority(node->marker.directory, authority.certificate))
        r = former_move_credentials(task, node->marker.directory);
    if (r == 0 && (node->plan.steps & STEP_INSTALL_AUTHORITY))
        r = install_authority(task, &authority);
    /* The old data directory has revocations, so it is moved only once they are saved. A
     * rehearsal must leave the machine's CA alone. */
    if (r == 0 && authority.certificate && !(node->plan.steps & STEP_REHEARSE))
        r = known_revocations_save(task, &restore->access.revoked);
    return r == 0 && (node->plan.steps & STEP_MOVE_DATA) ? former_move_data(node) : r;
}

int restore_data(const struct restore *restore) {
    struct new_node *node = restore->node;
    const struct cluster_ids replaced =
        node->plan.steps & STEP_REPLACE_CLUSTER ? restore->replaces : (struct cluster_ids){0};
    _cleanup_free_ char *replaces = xasprintf("--replaces=%s", cluster_ids_format(&replaced).text);
    struct task *task = node->task;
    const struct point point = task->arguments->restore_until;
    _cleanup_free_ char *source =
        xasprintf("--restore=%s", restore->is_stream ? "-" : task->arguments->restore);
    _cleanup_free_ char *daemon = NULL, *until = NULL;
    _cleanup_free_ char *minimum =
        xasprintf("--min-revision=%" PRIu64, task->arguments->restore_minimum);
    const char *words[9] = {NULL, source, replaces, "--access-control", task->name},
               **next = words + 5;
    int r;

    if (point.revision != 0)
        until = xasprintf("--until=%" PRIu64, point.revision);
    else if (point.time != 0)
        until = xasprintf("--until=%s",
                          point.time > time(NULL) ? "now" : moment_format_utc(point.time).text);
    if (until)
        *next++ = until;
    if (task->arguments->continue_revisions)
        *next++ = "--continue-revisions";
    if (task->arguments->restore_minimum != 0)
        *next = minimum;
    (void)setenv(REVOCATIONS_KEPT_VARIABLE, "1", true);
    new_node_create_data_directory(node);
    r = program_find_daemon(task, &daemon);
    words[0] = daemon;
    if (r == 0)
        r = program_run(task, words, NULL);
    if (r == 0)
        r = new_node_examine_data(node);
    if (r == 0)
        task_report(task, "Restored the data as the new cluster %016" PRIx64 ".",
                    node->data.cluster_id);
    return r;
}

/* ---- the users ---- */

static void report_users_to_invite(struct new_node *node, const char *reason, const char *names) {
    bool replaces = node->plan.steps & STEP_REPLACE_CLUSTER;

    task_report(node->task, "%s %s%s.", reason, replaces ? INVITE_AGAIN : INVITE_TO_COPY,
                names ?: "none");
    if (replaces && names)
        notice(WHERE_TO_JOIN);
}

int restore_report(struct new_node *node, const char *own_directory) {
    Raftkv__V1__AccessRequest body = access_request_for_all();
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_free_ char *names = NULL;
    struct task *task = node->task;
    int r = new_node_call(node, own_directory, REQUEST_OF(ACCESS, access, &body), &response);

    if (r != 0)
        return r;
    for (size_t i = 0; i < response->access->n_users; i++)
        if (strcmp(response->access->users[i]->name, ADMINISTRATOR) != 0)
            text_join(&names, ", ", response->access->users[i]->name);
    if (certificate_file_refuse(authority_directory(task->arguments), FILE_ROTATION, NULL) != 0)
        task_report(task, "The CA was being replaced. Finish that with \"raftkvctl certificate "
                          "rotate\", so that all users can connect.");
    else if (node->survey.current_ca == EVIDENCE_AGAINST)
        report_users_to_invite(node, "The CA is not the cluster's latest.", names);
    else if (node->survey.current_ca != EVIDENCE_NOT_NEEDED)
        task_report(task, "The CA is unchanged, so users keep their certificates.");
    else if (names)
        report_users_to_invite(node, "The CA is new.", names);
    return 0;
}
