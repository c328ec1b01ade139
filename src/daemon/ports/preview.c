/*
 * Any client can ask a node what its TLS files contain, as the rotate command does, so that request
 * must be cheap. The node reads the files on its background lane, once for all waiting requests. It
 * caches the result, even a failure, until a file changes or the node is reloaded. The stages of a
 * rotation read their files on that lane too, so the node notices a hanging read of /etc as it does
 * any other hanging job.
 */
#include "daemon/ports/preview.h"

#include "base/memory.h"
#include "tls/revocations.h"

static bool summarize_files(struct preview *preview) {
    _cleanup_(certificates_release) struct certificates files = {0};
    struct failure ignored;

    for (enum tls_side side = 0; side < SIDES; side++)
        if (tls_side_load(&preview->options, preview->file, side, NULL, &files.sides[side],
                          &ignored) != 0)
            return false;
    preview->revocations = tls_summarize_revocations(files.sides, SIDES);
    return true;
}

static void run(struct job *job) {
    struct preview *preview = container_of(job, struct preview, job);

    for (enum tls_side side = 0; side < SIDES; side++) {
        uint32_t stamp = tls_side_stamp(&preview->options, preview->file, side);

        preview->is_cached &= stamp == preview->stamps[side];
        preview->stamps[side] = stamp;
    }
    if (!preview->is_cached)
        preview->can_load = summarize_files(preview);
    preview->is_cached = true;
    preview->lacks_authority_key = signer_key_is_missing(preview->options.signing_directory);
}

struct job *preview_prepare(struct preview *preview, const struct certificates *certificates,
                            const struct options *options, const char *file,
                            void (*done)(struct job *job)) {
    /* Discard the cached result after a reload. A cached failure may have had a cause outside the
     * files, such as a lack of file descriptors. */
    preview->is_cached &= preview->reloads == certificates->reloads;
    preview->reloads = certificates->reloads;
    preview->options = *options;
    preview->file = file;
    preview->job = (struct job){.run = run, .done = done};
    return &preview->job;
}
