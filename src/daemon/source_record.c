/*
 * If a node finds no configuration file, and its data directory lacks the file "configured", it
 * cannot tell whether its configuration is lost. It then starts only if the addresses that it would
 * use match its entry in the member list.
 */
#include "daemon/source_record.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/journal.h"
#include "base/memory.h"
#include "config/parser.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"
#include "tls/renewal.h"

static const char *const texts[] = {
    [SOURCE_NONE] = "source=none\n",
    [SOURCE_DROP_INS] = "source=drop-ins\n",
    [SOURCE_FILE] = "source=file\n",
};

/* Returns false if there is no record. A damaged record counts as SOURCE_FILE, the strictest
 * source. */
static bool read_record(const char *directory, enum option_source *ret) {
    _cleanup_free_ char *text = NULL;
    int r = store_read_file(directory, CONFIG_SOURCE_RECORD, &text);

    if (r < 0 && r != -EBADMSG)
        return false;
    *ret = SOURCE_FILE;
    for (enum option_source source = 0; r == 0 && source < SOURCE_FILE; source++)
        if (strcmp(text, texts[source]) == 0)
            *ret = source;
    return true;
}

bool source_record_is_of_defaults(const char *directory) {
    enum option_source recorded;

    return read_record(directory, &recorded) && recorded == SOURCE_NONE;
}

int source_record_refuse(const struct options *options, const char *file, struct failure *failure) {
    return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                       "%.200s does not exist, but node %s has run with a configuration. Put that "
                       "back. To use the defaults instead, create an empty file.",
                       file, options->name);
}

/* Whether the node's files show that it has had SigningDirectory=, as all nodes from init and join
 * do. Such a node keeps its renewed certificate in its data directory. */
static bool had_signing_directory(const struct options *options) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", options->name);

    return !store_is_missing(options->data_directory, "tls.crt") || tls_is_renewable(directory);
}

int source_record_check(const struct options *options, const char *file, bool *ret_in_doubt,
                        struct failure *failure) {
    enum option_source recorded = SOURCE_NONE;
    bool in_doubt =
        options->source != SOURCE_FILE && !read_record(options->data_directory, &recorded);

    if (options->source < recorded ||
        (in_doubt && !options->signing_directory[0] && had_signing_directory(options)))
        return source_record_refuse(options, file, failure);
    *ret_in_doubt = in_doubt;
    return 0;
}

/* ---- writing ---- */

static int write_record(const char *directory, enum option_source source) {
    enum option_source recorded;

    if (read_record(directory, &recorded) && recorded == source)
        return 0;
    return store_replace_file(directory, CONFIG_SOURCE_RECORD, texts[source]);
}

/* Writes the record to the node's data directory, and also to the default data directory. A start
 * looks in the default directory if the file that sets DataDirectory= is gone. An error in the
 * default directory is ignored, because the node may have no right to write there. */
static int write_records(const struct options *options, const char *file,
                         enum option_source source) {
    _cleanup_free_ char *usual_file = xasprintf(CONFIG_DIRECTORY "/%s.conf", options->name);
    _cleanup_free_ char *usual = xasprintf(CONFIG_DATA_DIRECTORY "/%s", options->name);

    if (source != SOURCE_NONE && strcmp(file, usual_file) == 0 &&
        strcmp(options->data_directory, usual) != 0 && (mkdir(usual, 0700) == 0 || errno == EEXIST))
        (void)write_record(usual, source);
    return write_record(options->data_directory, source);
}

static void log_result(const struct options *options, int r) {
    if (r < 0)
        journal(LOG_WARNING, "Cannot write %s/" CONFIG_SOURCE_RECORD ": %s.",
                options->data_directory, strerror(-r));
}

void source_record_write(const struct options *options, const char *file) {
    log_result(options, write_records(options, file, options->source));
}

struct writing {
    struct job job;
    const struct options *options; /* a reload changes neither the name nor the directory */
    const char *file;
    enum option_source source;
    int result;
};

static void run_writing(struct job *job) {
    struct writing *writing = container_of(job, struct writing, job);

    writing->result = write_records(writing->options, writing->file, writing->source);
}

static void finish_writing(struct job *job) {
    struct writing *writing = container_of(job, struct writing, job);

    log_result(writing->options, writing->result);
    free(writing);
}

void source_record_write_later(const struct options *options, const char *file, struct host *host) {
    struct writing *writing = xmalloc(sizeof *writing);

    *writing = (struct writing){.job = {.run = run_writing, .done = finish_writing},
                                .options = options,
                                .file = file,
                                .source = options->source};
    host->submit(host, LANE_BACKGROUND, &writing->job);
}
