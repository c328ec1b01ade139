#include "cluster/mark.h"

#include "base/memory.h"

struct log_mark log_mark_copy(const struct log_mark *mark) {
    struct log_mark copy = *mark;

    copy.configuration =
        mark->configuration_size ? xmemdup(mark->configuration, mark->configuration_size) : NULL;
    return copy;
}

void log_mark_deinit(struct log_mark *mark) {
    free(mark->configuration);
    *mark = (struct log_mark){0};
}
