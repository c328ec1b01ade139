#include "raftkvctl/setup/known_revocations.h"

#include "config/local_nodes.h"
#include "raftkvctl/certificates/issuer.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"

/* A damaged file is skipped, because damage may be the reason for the command. */
static void collect_from(const char *directory, X509 *authority, bool of_any_authority,
                         struct buffer *set) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    struct failure ignored;

    (void)crls_load(directory, &crls, &ignored);
    for (int i = 0; i < sk_X509_CRL_num(crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(crls, i);

        if (of_any_authority || (authority && crl_is_signed_by(crl, authority)))
            crl_collect(crl, set);
    }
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
    collect_from(node->marker.directory, authority, is_related, set);
    collect_from(authority_directory(arguments), authority, is_related, set);
    if (arguments->saved_authority)
        collect_from(arguments->saved_authority, authority, false, set);
    revoked_set_sort(set);
}

int known_revocations_save(struct task *task, const struct buffer *set) {
    const struct crl_change change = {.entries = set, .is_replicated = true};
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    _cleanup_(buffer_deinit) struct buffer saved = BUFFER_NULL;
    int r;

    if (set->size == 0)
        return 0;
    r = issuer_open(&issuer, authority_directory(task->arguments), &task->failure);
    if (r != 0)
        return r;
    if (issuer_crl(&issuer))
        crl_collect(issuer_crl(&issuer), &saved);
    revoked_set_sort(&saved);
    return revoked_set_covers(&saved, set) ? 0 : issuer_revoke(&issuer, &change, &task->failure);
}
