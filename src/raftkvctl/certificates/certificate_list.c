/* raftkvctl certificate list: the certificates of users that the cluster knows. */
#include <inttypes.h>

#include "base/address.h"
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"

/* The output: either a table or a JSON array. The other pointer is NULL. */
struct listing {
    struct table *table;
    struct json_object *array;
};

static void add(struct listing *listing, const Raftkv__V1__User *user,
                const Raftkv__V1__UserCertificate *certificate) {
    const struct certificate_text issued = certificate_time((int64_t)certificate->issued);
    bool is_revoked = user_certificate_is_revoked(user, certificate);

    if (listing->array) {
        struct json_object *object = json_object_new_object();

        json_add_string(object, "user", user->name);
        json_add_fields(object, certificate, "invitation", "host");
        json_add_string(object, "address", host_unmapped(certificate->address));
        json_add_string(object, "issued", issued.text);
        json_add_boolean(object, "revoked", is_revoked);
        json_object_array_add(listing->array, object);
        return;
    }
    table_add(listing->table, text_cell(user->name));
    table_add(listing->table, certificate->invitation > 0
                                  ? xasprintf("%" PRIu64, certificate->invitation)
                                  : xstrdup("-"));
    table_add(listing->table, text_cell(certificate->host));
    table_add(listing->table, text_cell(host_unmapped(certificate->address)));
    table_add_format(listing->table, "%s", issued.text);
    table_add_format(listing->table, "%s", is_revoked ? "yes" : "no");
}

/* Lists the user's certificates. Those that the cluster has not recorded, such as one issued by an
 * earlier release, are derived from the user's used invitations. */
static void add_user(struct listing *listing, const Raftkv__V1__User *user,
                     const Raftkv__V1__InvitationsResponse *invitations) {
    for (size_t i = 0; i < invitations->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation = invitations->invitations[i];
        Raftkv__V1__UserCertificate certificate;

        if (invitation->kind != RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_USER ||
            invitation->state != RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_USED ||
            strcmp(invitation->name, user->name) != 0)
            continue;
        certificate = user_certificate_of_invitation(invitation);
        if (!user_certificate_find(user, &certificate))
            add(listing, user, &certificate);
    }
    for (size_t i = 0; i < user->n_certificates; i++)
        add(listing, user, user->certificates[i]);
}

/* `name` is NULL for all users. */
static void print(const struct output *output, const char *name,
                  const Raftkv__V1__AccessResponse *access,
                  const Raftkv__V1__InvitationsResponse *invitations) {
    static const char *const headers[] = {"USER",   "INVITATION", "HOST", "ADDRESS",
                                          "ISSUED", "REVOKED",    NULL};
    struct json_object *object = output->json ? json_object_new_object() : NULL;
    struct listing listing = {
        .table = object ? NULL : table_new(headers),
        .array = object ? json_add_array(object, "certificates") : NULL,
    };

    for (size_t i = 0; i < access->n_users; i++)
        if (!name || strcmp(name, access->users[i]->name) == 0)
            add_user(&listing, access->users[i], invitations);
    if (object) {
        json_print(output, object);
        return;
    }
    table_print(listing.table, output->file, output->color);
    table_free(listing.table);
}

/* The note is always printed, because a restored cluster may have no record of its restore. */
void certificate_note_unlisted(const char *user) {
    notice("If this cluster was ever restored, certificates that were issued after the backup are "
           "not listed, and still work. On a member, \"raftkvctl certificate revoke user %s\" "
           "revokes those too.",
           user);
}

int run_certificate_list(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__InvitationsRequest of_invitations = RAFTKV__V1__INVITATIONS_REQUEST__INIT;
    Raftkv__V1__AccessRequest of_access = access_request_for_all();
    _cleanup_(response_free) Response *access = NULL, *invitations = NULL;
    const char *name = arguments->positional_count > 0 ? arguments->positional[0] : NULL;
    int status = invocation_call(invocation, REQUEST_OF(ACCESS, access, &of_access), &access);

    if (status != 0)
        return status;
    if (name && !user_find(access->access, name))
        return fail_code(invocation, ERROR_NOT_FOUND, "The user %.80s does not exist.", name);
    status = invocation_call(invocation, REQUEST_OF(INVITATIONS, invitations, &of_invitations),
                             &invitations);
    if (status != 0)
        return status;
    print(&invocation->output, name, access->access, invitations->invitations);
    fflush(invocation->output.file);
    certificate_note_unlisted(name ?: "NAME");
    return 0;
}
