#include "service/position.h"

#include "service/core/core.h"

struct service_position service_position(const struct service *service) {
    struct member_view view;

    member_get_view(service->member, &view);
    return (struct service_position){
        .cluster_id = service->identity->cluster_id,
        .member_id = member_public_id(service->member),
        .term = view.term,
        .leader = view.leader,
        .applied = view.applied_index,
        .readable = view.readable,
        .avoids_own_state = service_avoids_own_state(&view),
        .refuses_watches = service_refuses_watches(&view),
        .is_repairing = (view.impairments & IMPAIRMENT_REPAIRING) &&
                        !(view.impairments & IMPAIRMENT_NO_SPACE) && !view.stalled,
    };
}

uint64_t service_public_id(const struct service *service, uint64_t id) {
    const struct server *server = configuration_find(member_configuration(service->member), id);

    return server ? server_public_id(server) : id;
}
