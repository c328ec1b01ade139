#include "service/feature_list.h"

#include "service/auth/auth.h"
#include "service/cluster/cluster.h"
#include "service/history/history.h"
#include "service/inspect/inspect.h"
#include "service/invite/invite.h"
#include "service/keys/keys.h"
#include "service/lease/lease.h"
#include "service/monitor/monitor.h"
#include "service/watch/watch.h"

const struct feature *const service_features[] = {
    &auth_feature,    &lease_feature,   &keys_feature,    &cluster_feature, &watch_feature,
    &history_feature, &inspect_feature, &monitor_feature, &invite_feature,  NULL,
};

const struct request_handler *features_find_handler(Raftkv__V1__Request__BodyCase body) {
    for (const struct feature *const *feature = service_features; *feature; feature++)
        for (const struct request_handler *const *table = (*feature)->handlers; *table; table++)
            for (const struct request_handler *handler = *table; handler->body; handler++)
                if (handler->body == body)
                    return handler;
    return NULL;
}
