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
    };
}

const struct cluster_ids *service_replaced_clusters(const struct service *service) {
    return &service->identity->replaces;
}

uint64_t service_public_id(const struct service *service, uint64_t id) {
    const struct server *server = configuration_find(member_configuration(service->member), id);

    return server ? server_public_id(server) : id;
}
