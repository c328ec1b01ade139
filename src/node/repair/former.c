/* Distinguishes data that raftkvctl has set aside from data that is lost and needs a repair. */
#include <string.h>

#include "base/data_files.h"
#include "node/repair/repair.h"
#include "store/fs/files.h"

static int add_name(void *data, const char *name) {
    struct repair *repair = data;
    _cleanup_free_ char *others = repair->former;

    repair->former = xasprintf("%s/%s", others ?: "", name);
    return 0;
}

void repair_list_former(struct repair *repair) {
    _cleanup_free_ char *path = xasprintf("%s/" DATA_FILE_FORMER, repair->path);

    (void)store_each_entry(path, add_name, repair);
}

bool repair_was_set_aside(const struct node *node, uint64_t cluster_id, uint64_t member_id) {
    _cleanup_free_ char *prefix = xasprintf(DATA_FORMER_PREFIX, cluster_id, member_id);

    return node->repair->former && strstr(node->repair->former, prefix);
}
