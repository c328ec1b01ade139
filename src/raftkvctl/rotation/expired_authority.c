#include "raftkvctl/rotation/expired_authority.h"

#include "config/local_nodes.h"
#include "config/parser.h"
#include "raftkvctl/setup/survivors.h"
#include "raftkvctl/setup/units.h"
#include "tls/certificates/crl.h"
#include "tls/rotation/stages.h"

/* The extension is short, so that the alarm about the CA's expiry stays raised. */
enum { EXTENSION_DAYS = 30 };

static int renew_root(struct new_node *node, const char *directory,
                      const struct authority *authority) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_(certificate_free) X509 *own = NULL;
    struct failure *failure = &node->task->failure;
    int r = crls_load(CONFIG_AUTHORITY_DIRECTORY, &crls, failure);

    if (r != 0 || certificate_load(directory, &own, failure) != 0 || crls_list(crls, own))
        return r;
    return authorities_update(directory, CERTIFICATE_USER, authority->certificate, failure)
               ?: certificate_move(directory, CERTIFICATE_USER, authority->certificate, authority,
                                   node->options.lifetime_ms, failure);
}

/* Updates the CA's certificate in the directory of each local node. The nodes' own certificates are
 * left alone, because each node renews its own when it loads the files. */
static int update_nodes(X509 *authority, struct failure *failure) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);
    int r = 0;

    for (size_t i = 0; r == 0 && i < count; i++) {
        _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", nodes[i].name);

        r = authorities_update(directory, CERTIFICATE_NODE, authority, failure);
    }
    return r;
}

/* The CA's own certificate is written last, so that an interrupted command repeats all steps. */
int expired_authority_extend(struct new_node *node, const char *own_directory) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct failure *failure = &node->task->failure;
    int r = authority_read(CONFIG_AUTHORITY_DIRECTORY, &authority, failure)
                ?: authority_extend(&authority, EXTENSION_DAYS, failure);

    if (r == 0)
        r = update_nodes(authority.certificate, failure);
    if (r == 0 && own_directory)
        r = renew_root(node, own_directory, &authority);
    if (r == 0)
        r = authorities_update(CONFIG_AUTHORITY_DIRECTORY, CERTIFICATE_AUTHORITY,
                               authority.certificate, failure);
    if (r == 0)
        task_report(node->task, "Extended this machine's copy of the expired CA by %d days.",
                    EXTENSION_DAYS);
    return r;
}

int expired_authority_load(struct new_node *node) {
    _cleanup_(survivors_deinit) struct survivors survivors = {.cluster_id = node->data.cluster_id};
    struct task *task = node->task;
    _cleanup_free_ char *unit = xasprintf("raftkv@%s.service", task->name);

    survivors_find(&survivors, node);
    if (!node->survey.answers) {
        int r = unit_enable_and_start(unit, true, &task->failure);

        if (r == ERROR_NOT_FOUND)
            task->awaits = xasprintf("raftkvd %s", task->name);
        if (r != 0)
            return task->awaits ? 0 : r;
        task_report(task, "Restarted %s.", unit);
        survivors_find(&survivors, node);
    }
    node->survey.rotation.has_expired_member = node->survey.has_unverified;
    if (node->survey.has_unverified)
        hazard_set_subject(task, HAZARD_EXPIRED_MEMBER, "%s",
                           task->subjects[HAZARD_UNVERIFIED_MEMBER]);
    return 0;
}
