/* How raftkvctl shows invitations. */
#include <inttypes.h>
#include <stdcountof.h>

#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"
#include "tls/certificates/certificates.h"

static const char *kind_name(const Raftkv__V1__Invitation *invitation) {
    return invitation->kind == RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE ? "node" : "user";
}

static const char *state_name(const Raftkv__V1__Invitation *invitation) {
    static const char *const names[] = {
        [RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_OPEN] = "open",
        [RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_USED] = "used",
        [RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_JOINED] = "joined",
        [RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_EXPIRED] = "expired",
        [RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_REVOKED] = "revoked",
    };
    size_t state = (size_t)invitation->state;

    return state < countof(names) ? names[state] : "unknown";
}

/* An invitation that was revoked after its use gets a state of its own, because the certificate
 * that was obtained with it stays valid. */
static const char *describe_state(const Raftkv__V1__Invitation *invitation) {
    bool is_revoked = invitation->state == RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_REVOKED;

    return is_revoked && invitation->used > 0 ? "revoked-after-use" : state_name(invitation);
}

static struct json_object *json_invitation(const Raftkv__V1__Invitation *invitation) {
    struct json_object *object = json_from_fields(invitation, "id");

    json_add_string(object, "kind", kind_name(invitation));
    json_add_fields(object, invitation, "name", "roles");
    json_add_string(object, "state", state_name(invitation));
    json_add_fields(object, invitation, "creator");
    json_add_string(object, "created", certificate_time((int64_t)invitation->created).text);
    json_add_string(object, "expires", certificate_time((int64_t)invitation->expires).text);
    if (invitation->used > 0)
        json_add_string(object, "used", certificate_time((int64_t)invitation->used).text);
    if (*invitation->key)
        json_add_fields(object, invitation, "key");
    if (*invitation->peer_address)
        json_add_fields(object, invitation, "peer_address");
    return object;
}

void output_invitation_created(const struct output *output,
                               const Raftkv__V1__CreateInvitationResponse *response) {
    _cleanup_free_ char *token = text_cell(response->token);
    struct json_object *object =
        response->invitation ? json_invitation(response->invitation) : json_object_new_object();

    json_add_fields(object, response, "token");
    json_print_or_text(output, object, "%s\n", token);
}

void output_invitation_revoked(const struct output *output,
                               const Raftkv__V1__Invitation *invitation) {
    _cleanup_free_ char *name = text_cell(invitation->name);

    json_print_or_text(output, json_invitation(invitation),
                       "invitation %" PRIu64 " for %s %s: %s\n", invitation->id,
                       kind_name(invitation), name, describe_state(invitation));
}

static void print_json(const struct output *output,
                       const Raftkv__V1__InvitationsResponse *response) {
    struct json_object *object = json_object_new_object();
    struct json_object *list = json_add_array(object, "invitations");

    for (size_t i = 0; i < response->n_invitations; i++)
        json_object_array_add(list, json_invitation(response->invitations[i]));
    json_print(output, object);
}

void output_invitations(const struct output *output,
                        const Raftkv__V1__InvitationsResponse *response) {
    static const char *const headers[] = {"ID",      "KIND",    "NAME",  "STATE",
                                          "EXPIRES", "CREATOR", "ROLES", NULL};
    struct table *table;

    if (output->json) {
        print_json(output, response);
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < response->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation = response->invitations[i];

        table_add_format(table, "%" PRIu64, invitation->id);
        table_add_format(table, "%s", kind_name(invitation));
        table_add(table, text_cell(invitation->name));
        table_add_format(table, "%s", describe_state(invitation));
        table_add_format(table, "%s", certificate_time((int64_t)invitation->expires).text);
        table_add(table, text_cell(invitation->creator));
        table_add(table, output_names_cell(invitation->roles, invitation->n_roles));
    }
    table_print(table, output->file, output->color);
    table_free(table);
}
