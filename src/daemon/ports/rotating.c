#include "daemon/ports/rotating.h"

#include "base/file.h"
#include "base/journal.h"
#include "base/without_const.h"
#include "config/parser.h"
#include "daemon/ports/rotation_files.h"
#include "net/peer/links.h"
#include "proto/bytes.h"

/* ---- a stage ---- */

static void run_install(struct job *job) {
    struct rotating *rotating = container_of(job, struct rotating, job);

    rotating->result = rotation_files_change(rotating->ports->options->name,
                                             buffer_bytes(&rotating->packed), &rotating->failure);
}

static void run_read(struct job *job) {
    struct rotating *rotating = container_of(job, struct rotating, job);

    rotating->result =
        certificates_read(&rotating->options, rotating->file, &rotating->newer, &rotating->failure);
}

static void submit(struct rotating *rotating, void (*run)(struct job *job),
                   void (*done)(struct job *job)) {
    rotating->job = (struct job){.run = run, .done = done};
    rotating->job_runs = true;
    rotating->host->submit(rotating->host, LANE_BACKGROUND, &rotating->job);
}

static void finish_deletion(struct job *job) {
    struct rotating *rotating = container_of(job, struct rotating, job);

    rotating->job_runs = false;
    if (rotating->result != 0)
        journal(LOG_WARNING,
                "Cannot delete " CONFIG_DIRECTORY
                "/%s/rotation, which holds a copy of the CA's key: %s",
                rotating->ports->options->name, rotating->failure.message);
    rotating->result = 0;
}

static void log_stage(const struct rotation *rotation) {
    static const char *const effects[] = {
        [STAGE(TRUST)] = "The node trusts both CAs, and has suspended invitations",
        [STAGE(RENEW)] = "All members trust both CAs",
        [STAGE(SWITCH)] = "The node has a certificate of the new CA, and signs with it",
        [STAGE(DROP)] = "The node no longer trusts the old CA",
        [STAGE(FINISHED)] = "That is finished, and the node accepts invitations again",
    };

    journal_with(LOG_NOTICE, (const char *const[]){MESSAGE_ROTATION_STAGE, NULL},
                 "Replacing the CA with '%s'. %s.", rotation->name,
                 effects[rotation_stage(rotation)]);
}

/* Puts the new files into use. Unlike a reload, this does not reread the settings, which the
 * operator may be editing. */
static int use_files(struct rotating *rotating) {
    struct certificates *newer = &rotating->newer;
    struct renewal *renewal = rotating->renewal;
    int r =
        certificates_prepare(renewal->certificates, renewal->options, newer, &rotating->failure);

    if (r != 0)
        return r;
    if (!newer->rotation.message)
        return failure_set(&rotating->failure, ERROR_INTERNAL,
                           "The node cannot read the new files; see its journal.");
    log_stage(&newer->rotation);
    ports_set_rules(rotating->ports, newer);
    certificates_replace(renewal->certificates, newer);
    renewal_start(renewal, renewal->host);
    return 0;
}

/* Ends one of the jobs that install a stage of the rotation, and logs its error, if any. Returns
 * whether the next job may start. */
static bool end_job(struct rotating *rotating) {
    rotating->job_runs = false;
    if (rotating->result != 0)
        journal(LOG_ERR, "Cannot replace the CA: %s", rotating->failure.message);
    return rotating->result == 0 && rotating->renewal->host;
}

static void finish_read(struct job *job);

static void start_read(struct rotating *rotating) {
    rotating->options = *rotating->renewal->options;
    rotating->reloads = rotating->renewal->certificates->reloads;
    rotating->newer = (struct certificates){0};
    submit(rotating, run_read, finish_read);
}

static void finish_read(struct job *job) {
    struct rotating *rotating = container_of(job, struct rotating, job);
    const struct certificates *certificates = rotating->renewal->certificates;
    /* A reload in the meantime may have loaded a newer CRL. */
    bool is_outdated = rotating->reloads != certificates->reloads;

    if (rotating->result == 0 && rotating->renewal->host && !is_outdated)
        rotating->result = use_files(rotating);
    certificates_release(&rotating->newer);
    if (!end_job(rotating))
        return;
    if (is_outdated)
        start_read(rotating);
    else if (rotation_stage(&certificates->rotation) == STAGE(FINISHED))
        submit(rotating, run_install, finish_deletion);
}

static void finish_install(struct job *job) {
    struct rotating *rotating = container_of(job, struct rotating, job);

    secret_buffer_deinit(&rotating->packed);
    if (end_job(rotating))
        start_read(rotating);
}

/* ---- requests ---- */

static int advance(struct rotator *rotator, const Raftkv__V1__Rotation *message,
                   struct failure *failure) {
    struct rotating *rotating = container_of(rotator, struct rotating, rotator);
    const struct certificates *certificates = rotating->renewal->certificates;
    _cleanup_(secret_buffer_deinit) struct buffer packed = BUFFER_NULL;
    _cleanup_(rotation_deinit) struct rotation wanted = {0};
    const X509 *current = certificates->signer ? signer_authority(certificates->signer) : NULL;

    if (rotating->obstacle)
        return failure_set(failure, ERROR_UNSUPPORTED, "The node %s.", rotating->obstacle);
    rotation_pack(message, &packed);
    if (rotation_unpack(&wanted, buffer_bytes(&packed), failure) != 0)
        return (int)failure->code;
    /* The node has already finished this rotation, and has deleted its record. */
    if (!certificates->rotation.message && current &&
        authority_is_same(current, wanted.new.certificate))
        return 0;
    if (rotation_authorize(&wanted, &certificates->rotation, current, failure) != 0)
        return (int)failure->code;
    if (!rotating->renewal->host || rotating->job_runs ||
        rotation_has_reached(&certificates->rotation, &wanted))
        return 0;
    if (rotating->result != 0) {
        rotating->result = 0;
        return failure_set(failure, ERROR_UNAVAILABLE, "%s", rotating->failure.message);
    }
    buffer_set(&rotating->packed, buffer_bytes(&packed));
    submit(rotating, run_install, finish_install);
    return 0;
}

static void finish_preview(struct job *job) {
    struct rotating *rotating = container_of(job, struct rotating, preview.job);

    service_finish_preview(rotating->renewal->certificates->service);
}

static void start_preview(struct rotator *rotator) {
    struct rotating *rotating = container_of(rotator, struct rotating, rotator);
    struct job *job = preview_prepare(&rotating->preview, rotating->renewal->certificates,
                                      rotating->renewal->options, rotating->file, finish_preview);

    rotating->host->submit(rotating->host, LANE_BACKGROUND, job);
}

static void add_preview(struct rotator *rotator, Raftkv__V1__RotateAuthorityResponse *response) {
    struct rotating *rotating = container_of(rotator, struct rotating, rotator);
    const struct certificates *certificates = rotating->renewal->certificates;
    struct preview *preview = &rotating->preview;
    const struct crl_summary *summary = certificates->signer && preview->can_load
                                            ? &preview->revocations
                                            : &certificates->revocations;

    response->stored_revocations = without_const(summary->all);
    response->stored_local_revocations = without_const(summary->local);
    if (!certificates->signer)
        return;
    /* Report no problem with the files during a rotation. A stage may have failed halfway, and
     * repeating it may correct them. */
    if (rotation_is_unfinished(&certificates->rotation))
        return;
    if (!preview->can_load && !response->obstacle[0])
        response->obstacle =
            without_const("cannot load its TLS files. Reload that node, and see its journal");
    if (preview->lacks_authority_key) {
        response->authority.len = 0;
        response->authority_key = without_const("");
    }
}

static void describe(struct rotator *rotator, Raftkv__V1__RotateAuthorityResponse *response,
                     struct rotation_issuers *ret_issuers) {
    const struct rotating *rotating = container_of(rotator, struct rotating, rotator);
    const struct certificates *certificates = rotating->renewal->certificates;
    const struct rotation *rotation = &certificates->rotation;

    if (rotating->obstacle)
        response->obstacle = without_const(rotating->obstacle);
    else if (rotating->needs_socket && !rotation_socket_exists())
        response->obstacle =
            without_const("cannot write to " CONFIG_DIRECTORY
                          ", and raftkv-rotate.socket is not running. " RESTART_SOCKET);
    if (certificates->signer) {
        response->authority = bytes_field(certificates->signer->fingerprint, SIGNER_HASH_SIZE);
        response->authority_key = without_const(signer_key_id(certificates->signer));
    }
    if (!rotation->message)
        return;
    response->stage = rotation->message->stage;
    if (rotating->job_runs && rotating->job.done == finish_deletion)
        response->stage = STAGE(DROP);
    response->old_certificate = rotation->message->old_certificate;
    response->new_certificate = rotation->message->new_certificate;
    response->links_outdated = rotating->ports->links && links_are_outdated(rotating->ports->links);
    response->renews = rotation_renews_users(rotation);
    *ret_issuers =
        (struct rotation_issuers){authority_id(rotation->old),
                                  authority_id(rotation->new.certificate), rotation->fingerprint};
}

/* ---- the start ---- */

static bool is_credential(const char *name) {
    const char *directory = getenv("CREDENTIALS_DIRECTORY");
    _cleanup_free_ char *path = directory ? xasprintf("%s/%s", directory, name) : NULL;

    return path && path_exists(path);
}

static const char *find_obstacle(const struct options *options, const char *file) {
    _cleanup_free_ char *usual = xasprintf(CONFIG_DIRECTORY "/%s.conf", options->name);

    if (options->etcd_rules || strcmp(options->signing_directory, CONFIG_AUTHORITY_DIRECTORY) != 0)
        return "does not have SigningDirectory=" CONFIG_AUTHORITY_DIRECTORY;
    if (strcmp(file, usual) != 0 || options->tls_certificate[0] || options->tls_authority[0] ||
        options->tls_revocation_list[0] || is_credential("tls.crt") || is_credential("ca.crt"))
        return "has its own settings for the paths of its TLS files";
    return NULL;
}

void rotating_start(struct rotating *rotating, struct ports *ports, struct renewal *renewal,
                    struct host *host, const char *file) {
    *rotating = (struct rotating){
        .rotator = {.advance = advance,
                    .start_preview = start_preview,
                    .add_preview = add_preview,
                    .describe = describe},
        .ports = ports,
        .renewal = renewal,
        .host = host,
        .file = file,
        .obstacle = find_obstacle(ports->options, file),
        .needs_socket = !rotation_files_are_writable(ports->options->name),
    };
    /* Delete an obsolete rotation file. Release 0.5.0 leaves one behind, and so does a crash at the
     * end of a rotation. */
    if (rotation_files_are_obsolete(ports->options->name))
        submit(rotating, run_install, finish_deletion);
    service_set_rotator(renewal->certificates->service, &rotating->rotator);
}
