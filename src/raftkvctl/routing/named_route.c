#include "raftkvctl/routing/named_route.h"

#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/text_join.h"
#include "cluster/saved_endpoints.h"
#include "config/named_clusters.h"
#include "raftkvctl/core/option_rules.h"

/* The variables that do not apply to a named cluster, and that its child processes must not get. */
#define OTHER_VARIABLES \
    "RAFTKV_USER RAFTKV_PASSWORD_FILE " TLS_VARIABLE_AUTHORITY " " TLS_VARIABLE_CERTIFICATE

/* Whether the variable is without effect, because the command takes no cluster, or because an
 * option says where the command acts. */
static bool ignores_variable(const struct arguments *arguments) {
    const bool uses_files = arguments->flags & (COMMAND_TLS_FILES | COMMAND_OWN_FILES |
                                                COMMAND_OWN_CLUSTER | COMMAND_NAMES_CLUSTER);

    if ((arguments->flags & COMMAND_LOCAL) && !uses_files)
        return true;
    /* own_target_check() must refuse the variable, also with --directory=. */
    if (arguments->flags & COMMAND_OWN_CLUSTER)
        return arguments->name;
    return arguments_have_any(arguments, OPTIONS(OPTIONS_INSTEAD_OF_CLUSTER));
}

static void use_settings(struct arguments *arguments) {
    const struct named_cluster *cluster = &arguments->named;
    struct tls_choice *tls = &arguments->tls;
    const bool creates_tls =
        (arguments->flags & COMMAND_TLS_FILES) && strcmp(cluster->options.tls, TLS_OF_NOBODY) == 0;

    arguments->config = cluster->file;
    arguments->set_by.config = SETTING_BY_OPTION;
    if (!arguments->given[OPTION_ENDPOINTS])
        free(TAKE(arguments->endpoints));
    if (arguments->set_by.user != SETTING_BY_OPTION) {
        arguments->user = NULL;
        arguments->set_by.user = SETTING_UNSET;
    }
    if (arguments->set_by.password_file != SETTING_BY_OPTION) {
        arguments->password_file = NULL;
        arguments->set_by.password_file = SETTING_UNSET;
    }
    *tls = (struct tls_choice){.authority = arguments->cacert,
                               .certificate = arguments->cert,
                               .key = arguments->key,
                               .environment = arguments->environment};
    arguments->set_by.authority = tls->authority ? SETTING_BY_OPTION : SETTING_UNSET;
    arguments->set_by.certificate = tls->certificate ? SETTING_BY_OPTION : SETTING_UNSET;
    arguments->set_by.directory = tls_choice_is_made(tls) ? SETTING_UNSET : SETTING_BY_OPTION;
    if (!tls_choice_is_made(tls))
        tls->directory = creates_tls ? cluster->directory : cluster->options.tls;
}

/* Returns whether `endpoints` has an address that `known` lacks, and stores the first one. */
static bool find_other_endpoint(const char *endpoints, const char *known,
                                char ret[static ADDRESS_MAX + 1]) {
    while (address_list_next(&endpoints, ret))
        if (!endpoint_lists_overlap(ret, known))
            return true;
    return false;
}

static int select_settings(struct arguments *arguments, struct failure *failure) {
    const struct client_options *options = &arguments->named.options;
    char other[ADDRESS_MAX + 1];
    int r =
        named_cluster_load(&arguments->named, arguments->environment, arguments->cluster, failure);

    if (r != 0)
        return r;
    if (arguments->given[OPTION_ENDPOINTS] &&
        find_other_endpoint(arguments->endpoints, options->endpoints, other))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.100s is not an endpoint of cluster %s, which has %.250s.", other,
                           arguments->cluster, options->endpoints);
    use_settings(arguments);
    return 0;
}

/* For join and leave, which need no client.conf. An interrupted one may have left none. */
static int select_directory(struct arguments *arguments, struct failure *failure) {
    char **directory = &arguments->named.directory;
    int r = named_cluster_directory(arguments->environment, arguments->cluster, directory, failure);

    if (r != 0 || (arguments->flags & COMMAND_NAMES_CLUSTER))
        return r;
    if (access(*directory, F_OK) < 0)
        return named_cluster_refuse(arguments->environment, arguments->cluster, failure);
    arguments->directory = *directory;
    return 0;
}

int named_route_select(struct arguments *arguments, struct failure *failure) {
    int r = 0;

    if (arguments->command && options_contain(arguments->command->ignored, OPTION_CLUSTER)) {
        arguments->cluster = NULL;
        return 0;
    }
    if (!arguments->cluster && !ignores_variable(arguments))
        r = named_cluster_of_environment(arguments->environment, &arguments->cluster, failure);
    if (r != 0 || !arguments->cluster)
        return r;
    return arguments->flags & (COMMAND_NAMES_CLUSTER | COMMAND_OWN_FILES)
               ? select_directory(arguments, failure)
               : select_settings(arguments, failure);
}

void named_route_find_name(const struct arguments *arguments, struct route *route) {
    if (arguments->cluster) {
        route->cluster = xstrdup(arguments->cluster);
        text_join(&route->dropped, " ", OTHER_VARIABLES);
    } else if (route->config && route->endpoints &&
               endpoint_lists_overlap(route->endpoints, route->settings.endpoints)) {
        route->cluster = named_cluster_of_file(arguments->environment, route->config);
    }
}
