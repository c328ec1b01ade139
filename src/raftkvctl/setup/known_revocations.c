#include "raftkvctl/setup/known_revocations.h"

#include "cluster/revoked_set.h"
#include "config/local_nodes.h"
#include "tls/certificates/kept_revocations.h"

static void collect_from(const char *directory, X509 *authority, bool of_any_authority,
                         struct buffer *set) {
    if (of_any_authority || authority)
        revocations_collect(directory, of_any_authority ? NULL : authority, set);
}

static bool has_data_of(const struct new_node *node, const struct cluster_ids *lineage) {
    bool is_related = cluster_ids_have(lineage, node->data.cluster_id);

    for (size_t i = 0; i < node->data.replaces.count; i++)
        is_related |= cluster_ids_have(lineage, node->data.replaces.ids[i]);
    return is_related && !node->survey.was_rehearsal;
}

void known_revocations_collect(const struct new_node *node, X509 *authority,
                               const struct cluster_ids *lineage, struct buffer *set) {
    const struct arguments *arguments = node->task->arguments;
    bool is_related = lineage && has_data_of(node, lineage);
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++)
        if (!nodes[i].is_rehearsal && strcmp(nodes[i].name, node->task->name) != 0)
            collect_from(nodes[i].data_directory, authority, false, set);
    if (!node->survey.was_rehearsal)
        collect_from(node->options.data_directory, authority, is_related, set);
    if (authority)
        revocations_collect_renamed(node->options.data_directory, authority, set);
    collect_from(node->marker.directory, authority, is_related, set);
    collect_from(authority_directory(arguments), authority, is_related, set);
    if (arguments->saved_authority)
        collect_from(arguments->saved_authority, authority, false, set);
    revoked_set_sort(set);
}

int known_revocations_save(struct task *task, const struct buffer *set) {
    return revocations_keep(authority_directory(task->arguments), set, &task->failure);
}
