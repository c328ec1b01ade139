/* logging: the fields of the journal's messages about a node, and the reason when it can't go on.
 */
#include <stdio.h>
#include <string.h>

#include "base/shell.h"
#include "node/core/core.h"
#include "store/repair/repair.h"
#include "store/scrub/scrub.h"

void node_event(struct journal_event *event, const struct node *node, uint64_t index,
                const char *about) {
    if (node->member)
        member_event(event, node->member, about);
    if (index > 0)
        journal_field(event, "RAFTKV_INDEX=%llu", (unsigned long long)index);
    if (node->identity.cluster_id != 0)
        journal_field(event, "RAFTKV_CLUSTER=%016llx",
                      (unsigned long long)node->identity.cluster_id);
}

void node_fatal(struct node *node, const char *what, int error) {
    char reason[256];

    snprintf(reason, sizeof reason, "%s: %s.", what, strerror(-error));
    node->host->fatal(node->host, reason);
}

/* The next incarnation might fail on the same page before it could ask for a repair. */
static void want_repair(const struct node *node, const char *cause) {
    struct wanted_repair wanted = {
        .request = {.damage = DAMAGE_STATE, .cluster_id = node->identity.cluster_id},
        .has_failed = true};

    if (node->repair_policy == REPAIR_NO || node_is_only_voter(node) ||
        wanted_repair_read(node->directory.path).request.damage != DAMAGE_NONE)
        return;
    repair_set_text(wanted.request.cause, cause);
    (void)wanted_repair_write(node->directory.path, &wanted);
}

void node_state_fatal(struct node *node, const char *what, int error) {
    _cleanup_free_ char *directory = shell_word(node->directory.path);
    uint64_t suspect = state_take_damaged_file(node->state);
    char message[256], reason[640];

    state_last_message(node->state, message, sizeof message);
    snprintf(reason, sizeof reason,
             "%s: %s. Run raftkvd --verify %s to check for damage. If no other member has the "
             "data, save it with " SALVAGE_COMMAND ".",
             what, message[0] ? message : strerror(-error), directory);
    if (suspect != 0) {
        scrub_leave_suspect(&node->directory, suspect);
        want_repair(node, message);
    }
    node->host->fatal(node->host, reason);
}
