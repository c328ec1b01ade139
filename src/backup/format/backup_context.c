#include "backup/format/backup_context.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/file_modes_root.h"

void backup_warn(const struct backup_context *context, const char *format, ...) {
    char sentence[1024];
    va_list arguments;

    if (!context->warn)
        return;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    context->warn(context->data, sentence);
}

void backup_note_loss(const struct backup_context *context) {
    if (context->has_left_out)
        *context->has_left_out = true;
}

void backup_show_progress(const struct backup_context *context, const char *phase, uint64_t done,
                          uint64_t total) {
    if (context->progress)
        context->progress(context->data, phase, done, total);
}

int backup_may_continue(const struct backup_context *context, struct failure *failure) {
    return context->may_continue ? context->may_continue(context->data, failure) : 0;
}

bool backup_wants(const struct backup_context *context, struct bytes key) {
    const size_t skipped = strlen(FILE_MODES_ROOT);

    if (compare_with_prefix(key, context->prefix) == 0)
        return true;
    return context->with_file_modes && is_below_file_modes_root(key) &&
           compare_with_prefix((struct bytes){key.data + skipped, key.size - skipped},
                               context->prefix) == 0;
}

int compare_with_prefix(struct bytes key, struct bytes prefix) {
    return bytes_compare((struct bytes){key.data, MIN(key.size, prefix.size)}, prefix);
}
