#include "raftkvctl/compare/key_source.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "raftkvctl/core/point.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/routing/named_route.h"
#include "raftkvctl/routing/routing.h"

/* ---- another cluster ---- */

/* Returns a command line that selects the same keys in the source cluster. It has none of the
 * options for connecting and logging in, which are meant for the target. */
static struct arguments arguments_for_reading(const struct arguments *own) {
    return (struct arguments){.command = own->command,
                              .flags = COMMAND_ANY_MEMBER,
                              .cluster = own->source_cluster,
                              .timeout_ms = own->timeout_ms,
                              .no_ask_password = own->no_ask_password,
                              .positional = own->positional,
                              .positional_count = own->positional_count,
                              .prefix = own->prefix,
                              .match = own->match,
                              .exclude = own->exclude};
}

static int open_cluster(struct key_source *source) {
    const struct arguments *own = source->invocation->arguments;
    const char *target = cluster_name();
    struct failure failure;
    int status;

    source->kind = KEY_SOURCE_CLUSTER;
    source->name = own->source_cluster;
    source->arguments = arguments_for_reading(own);
    source->reader = (struct invocation){.arguments = &source->arguments, .route = &source->route};
    if (named_route_select(&source->arguments, &failure) != 0)
        return fail_usage(source->invocation, "%s", failure.message);
    cluster_name_set(source->name); /* for a password prompt */
    status = route_resolve(&source->reader, &source->arguments, &source->route);
    cluster_name_set(target);
    if (status != 0)
        return status;
    source->reader.transport = route_connect(&source->route, own->timeout_ms);
    source->reader.transport->is_strict = own->timeout_given;
    return 0;
}

static void print_failure_of_cluster(struct key_source *source) {
    struct command_failure *failure = &source->reader.failure;
    _cleanup_free_ char *cause = TAKE(failure->message);
    const char *target = cluster_name();

    progress_end();
    failure->message = xasprintf("Source cluster %s: %s", source->name, cause);
    failure->tls = &source->route.login.tls;
    cluster_name_set(source->name);
    command_failure_print(failure, stderr);
    cluster_name_set(target);
}

/* ---- files ---- */

static int fail_to_open(struct key_source *source, int error) {
    _cleanup_free_ char *directory = NULL;
    struct failure ignored;
    const bool is_cluster =
        named_cluster_directory(OWN_ENVIRONMENT, source->name, &directory, &ignored) == 0 &&
        access(directory, F_OK) == 0;

    if (is_cluster)
        return fail_local(source->invocation,
                          "%s: %s. For the cluster of that name, use --source-cluster=%s.",
                          source->name, strerror(error), source->name);
    return fail_local(source->invocation, "%s: %s", source->name, strerror(error));
}

/* Compressed input is left to the reader of backups, which explains what to do. */
static bool is_binary_format(struct bytes head) {
    return backup_source_matches(head) || (head.size >= 2 && memcmp(head.data, "\x1f\x8b", 2) == 0);
}

static int open_path(struct key_source *source, const char *path) {
    const bool is_standard = strcmp(path, "-") == 0;
    const int fd = is_standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC), error = errno;
    struct stat found = {0};

    source->name = is_standard ? "standard input" : path;
    if (fd < 0)
        return fail_to_open(source, error);
    source_init(&source->input, fd, stderr);
    source->owns_fd = !is_standard;
    source->is_file = fstat(fd, &found) == 0 && S_ISREG(found.st_mode);
    source->size = source->is_file ? found.st_size : 0;
    source->start = lseek(fd, 0, SEEK_CUR);
    if (S_ISDIR(found.st_mode) && !is_standard)
        source->kind = KEY_SOURCE_ARCHIVE;
    else if (source_peek(&source->input) >= 0 &&
             is_binary_format(buffer_bytes(&source->input.buffer)))
        source->kind = KEY_SOURCE_BACKUP;
    else if (source->input.error)
        return fail_local(source->invocation, "%s: %s", source->name,
                          strerror(source->input.error));
    else
        source->kind = KEY_SOURCE_EXPORT;
    return 0;
}

/* ---- all ---- */

int key_source_open(struct key_source *source, struct invocation *invocation, const char *path,
                    struct point point) {
    int status;

    *source = (struct key_source){.invocation = invocation};
    status = invocation->arguments->source_cluster ? open_cluster(source) : open_path(source, path);
    /* The reader of backups has a message of its own for this. */
    if (status != 0 || source->kind != KEY_SOURCE_EXPORT || point_is_empty(point))
        return status;
    return fail_code(invocation, ERROR_INVALID_ARGUMENT,
                     "A revision or a time requires the directory of an archive, or a cluster, and "
                     "the input is neither.");
}

bool key_source_has_points(const struct key_source *source) {
    return source->kind == KEY_SOURCE_ARCHIVE || source->kind == KEY_SOURCE_CLUSTER;
}

int key_source_read(struct key_source *source, struct key_stream *stream, struct file_modes *modes,
                    const char *prefix, struct point point) {
    *stream = (struct key_stream){
        .invocation = source->invocation, .prefix = prefix, .record = RAFTKV__V1__KEY_VALUE__INIT};
    if (source->kind == KEY_SOURCE_CLUSTER) {
        stream->invocation = &source->reader;
        return key_stream_start_pinned(stream, modes, point);
    }
    stream->path = source->name;
    if (source->kind == KEY_SOURCE_EXPORT)
        return key_stream_start_export(stream, modes, &source->input);
    return key_stream_start_backup(
        stream, modes, source->kind == KEY_SOURCE_BACKUP ? &source->input : NULL, point);
}

int key_source_show_origin(const struct key_source *source, const struct key_stream *stream,
                           bool compares) {
    if (source->kind == KEY_SOURCE_BACKUP || source->kind == KEY_SOURCE_ARCHIVE)
        return point_show_origin(source->invocation, &stream->source, compares);
    progress_end();
    if (source->kind == KEY_SOURCE_CLUSTER)
        notice("The source is cluster %s, at revision %" PRIu64 ".", source->name,
               stream->revision);
    return 0;
}

void key_source_close(struct key_source *source) {
    if (source->reader.failure.message)
        print_failure_of_cluster(source);
    transport_free(source->reader.transport);
    route_deinit(&source->route);
    named_cluster_deinit(&source->arguments.named);
    source_deinit(&source->input);
    if (source->owns_fd)
        close(source->input.fd);
}
