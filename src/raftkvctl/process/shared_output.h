/*
 * shared_output: keeps raftkvctl's summary out of the data that a user's command writes to the same
 * standard output. After "backup FILE -- gzip > copy", a summary there would damage the copy. But
 * if the command writes nothing, scripts expect the summary there. The job's supervisor process
 * therefore finds out whether the command has written anything:
 *
 * - If standard output is a regular file, the command writes to it directly, and the supervisor
 *   checks whether the file's size or modification time has changed.
 * - If it is a pipe or a socket, the command's data is relayed through the supervisor.
 * - If it is a file that also receives standard error, the data is relayed too, because a mere
 *   warning would change that file.
 */
#pragma once

#include <sys/stat.h>

#include "raftkvctl/process/process.h"

struct shared_output {
    struct stat before; /* the status of standard output when the command started */
    /* The read end of the pipe that replaces the command's standard output, or -1 if there is no
     * such pipe. */
    int pipe;
    /* A duplicate of the original standard output, to which the data from `pipe` is copied. */
    int destination;
    bool has_relayed;
    int error; /* the errno with which the destination has refused data, or 0 */
};

#define SHARED_OUTPUT_NULL ((struct shared_output){.pipe = -1, .destination = -1})

/* ---- in the front, the process that the user started ---- */

/* Whether standard error goes to the same file, pipe or device as standard output. */
bool shared_output_includes_errors(void);
/* Returns whether standard output is a terminal or a log, so that raftkvctl can print its summary
 * there without damaging a command's data. A socket that also receives standard error, such as the
 * journal's, counts as a log. With `is_service`, so does any other output that also receives
 * standard error. */
bool shared_output_is_log(bool is_service);
/* Returns where raftkvctl prints its summary if the user's command has written data to standard
 * output. That is normally standard error. Returns NULL, for no summary, if standard output is a
 * device or also receives standard error. */
FILE *shared_output_for_summary(void);

/* ---- in the supervisor ---- */

/* Starts watching for writes to standard output, and redirects it to a pipe if the data must be
 * relayed. Call this before the command starts. Returns 0 or a negative errno. */
[[nodiscard]] int shared_output_begin(struct shared_output *output);
/* Relays one piece of the data in `pipe`, and returns its size. Returns 0 if there is no data, if
 * the destination has no room within a fraction of a second, or after an error. */
ssize_t shared_output_relay(struct shared_output *output);
/* Call this after the command has exited. Relays the remaining data, and returns whether the
 * command has written to standard output. If nothing was written yet but some of its processes
 * still run, the function first waits up to JOB_GRACE_MS for their output. */
bool shared_output_end(struct shared_output *output, struct command_job *job);
