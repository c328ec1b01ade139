#include "daemon/certificates.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/journal.h"
#include "base/memory.h"

enum { WARN_DAYS = 14, DAY = 24 * 3600 };

struct place {
    char *path;
    bool is_set;   /* by the configuration */
    bool is_there; /* or should be */
    bool is_credential;
};

static void free_place(struct place *place) {
    free(place->path);
}

static bool exists(const char *path) {
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

static struct place find(const char *set, const char *name, const struct options *options,
                         const char *file) {
    const char *credentials = getenv("CREDENTIALS_DIRECTORY");
    _cleanup_free_ char *copy = xstrdup(file);
    struct place place = {.is_set = set[0], .is_there = true};

    if (place.is_set) {
        place.path = xstrdup(set);
        return place;
    }
    if (credentials) {
        place.path = xasprintf("%s/%s", credentials, name);
        place.is_credential = exists(place.path);
        if (place.is_credential)
            return place;
        free(place.path);
    }
    place.path = xasprintf("%s/%s/%s", dirname(copy), options->name, name);
    place.is_there = exists(place.path);
    return place;
}

bool certificates_are_hidden(void) {
    const char *credentials = getenv("CREDENTIALS_DIRECTORY");

    return credentials && access(credentials, R_OK | X_OK) < 0;
}

/* A key alone is what the drop-in credentials.conf gives a node that has no certificate yet. */
static bool is_plain(const struct place *certificate, const struct place *key,
                     const struct place *authority) {
    if (certificate->is_there || authority->is_there || (key->is_there && !key->is_credential))
        return false;
    if (key->is_there)
        journal(LOG_WARNING,
                "There is a key for TLS, %s, and no certificate: this node speaks no TLS.",
                key->path);
    return true;
}

static int check_use(const struct options *options, const char *path,
                     const struct tls_credentials *credentials, struct failure *failure) {
    const char *name = tls_credentials_name(credentials);

    if (strcmp(name, options->name) != 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is the certificate of '%s', and this node is %s.", path, name,
                           options->name);
    if (!tls_credentials_of_node(credentials))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is not the certificate of a node: its extended key usage has to "
                           "name serverAuth.",
                           path);
    return 0;
}

int certificates_load(const struct options *options, const char *file, struct tls_credentials **ret,
                      struct failure *failure) {
    _cleanup_(free_place) struct place certificate =
        find(options->tls_certificate, "tls.crt", options, file);
    _cleanup_(free_place) struct place key = find(options->tls_key, "tls.key", options, file);
    _cleanup_(free_place) struct place authority =
        find(options->tls_authority, "ca.crt", options, file);
    const struct tls_files files = {certificate.path, key.path, authority.path};
    const struct place *missing = !certificate.is_there ? &certificate
                                  : !key.is_there       ? &key
                                                        : &authority;
    struct tls_credentials *credentials;
    int r;

    if (options->tls_required && !missing->is_there)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is missing, and TLS is required (Required=yes). raftkvctl "
                           "certificate node %s makes it.",
                           missing->path, options->name);
    if (is_plain(&certificate, &key, &authority)) {
        *ret = NULL;
        return 0;
    }
    if (!missing->is_there)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is missing. TLS needs a certificate, its key and an authority; "
                           "without all three a node speaks no TLS.",
                           missing->path);
    r = tls_credentials_load(&credentials, &files, failure);
    if (r != 0)
        return r;
    r = check_use(options, certificate.path, credentials, failure);
    if (r == 0)
        *ret = credentials;
    else
        tls_credentials_free(credentials);
    return r;
}

/* ---- of a node that runs ---- */

static void warn(int64_t end, int64_t left) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CERTIFICATE_ENDS);
    char text[32];
    struct tm tm;

    strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", gmtime_r(&(time_t){end}, &tm));
    journal_field(&event, "RAFTKV_CERTIFICATE_ENDS=%" PRId64, end);
    if (left > 0)
        journal_with(LOG_WARNING, event.fields,
                     "The certificate of this node ends on %s, in %" PRId64
                     " days. Write a new one in its place, and reload the node.",
                     text, left / DAY);
    else
        journal_with(LOG_ERR, event.fields,
                     "The certificate of this node ended on %s: no other node and no client "
                     "connects to it any more. Write a new one in its place, and reload the node.",
                     text);
}

static void look(const struct certificates *certificates) {
    int64_t end = tls_credentials_end(certificates->credentials), left = end - time(NULL);

    if (left < WARN_DAYS * DAY)
        warn(end, left);
    service_set_alarm(certificates->service, left < WARN_DAYS * DAY ? "certificate-ends" : NULL);
}

static void on_day(uv_timer_t *timer) {
    look(timer->data);
}

void certificates_init(struct certificates *certificates, uv_loop_t *loop) {
    *certificates = (struct certificates){0};
    check(uv_timer_init(loop, &certificates->daily) == 0);
    certificates->daily.data = certificates;
}

int certificates_open(struct certificates *certificates, const struct options *options,
                      const char *file, struct failure *failure) {
    return certificates_load(options, file, &certificates->credentials, failure);
}

void certificates_watch(struct certificates *certificates, struct service *service) {
    certificates->service = service;
    if (!certificates->credentials)
        return;
    look(certificates);
    check(uv_timer_start(&certificates->daily, on_day, DAY * 1000, DAY * 1000) == 0);
}

struct secure_rules certificates_rules(const struct certificates *certificates,
                                       const struct options *options) {
    return (struct secure_rules){
        .credentials = certificates->credentials,
        .plain_too = certificates->credentials && options->allow_plain,
        .demand = (enum tls_demand)options->client_certificates,
    };
}

void certificates_replace(struct certificates *certificates, struct tls_credentials *credentials) {
    tls_credentials_free(certificates->credentials);
    certificates->credentials = credentials;
    if (credentials)
        look(certificates);
}

void certificates_close(struct certificates *certificates) {
    certificates->credentials = tls_credentials_free(certificates->credentials);
    uv_close((uv_handle_t *)&certificates->daily, NULL);
}
