#include "revocations.h"

#include "admin.h"
#include "clients.h"
#include "kv/invitations.h"
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "tests/support/fake_signer.h"

#define HOLDER "holder"

enum { CERTIFICATES = 8, REFUSALS_WANTED = 10, FIRST_INVITATION = 1000000 };

static char *roles[] = {"first", "second"};

/* The user's certificates. The last one is revoked by a request to revoke all, once the others have
 * been checked. */
static struct certificate {
    struct certificate_id id;
    bool requested, confirmed;
    bool must_fail; /* the request in flight was sent after the revocation was confirmed */
    unsigned refusals;
    struct happening revoking, next_use;
} certificates[CERTIFICATES], *const last = &certificates[CERTIFICATES - 1];
static struct certificate *const cloned = &certificates[0];

/* Sends a request as the holder of certificate `id`, or as root if `id` is NULL. told() gets NULL
 * if the member crashes. */
static void ask(const struct certificate_id *id, const Raftkv__V1__Request *request,
                service_reply told, void *data) {
    struct machine *machine = admin_any_member();
    const struct asker asker =
        id ? (struct asker){.user = HOLDER, .certificate = *id} : (struct asker){.machine = true};

    if (!machine) {
        told(data, NULL);
        return;
    }
    service_set_signer(node_service(machine->node), &fake_signer);
    clients_ask_on(machine, NULL, &asker, requests_copy(request),
                   chance_latency(SECOND, 10 * SECOND), told, data);
    machine_turn(machine);
}

static void set_user(const struct certificate_id *id, service_reply told, void *data) {
    Raftkv__V1__SetUserRequest body;
    Raftkv__V1__User user;

    raftkv__v1__set_user_request__init(&body);
    raftkv__v1__user__init(&user);
    user.name = HOLDER;
    body.user = &user;
    ask(id, REQUEST_OF(SET_USER, set_user, &body), told, data);
}

static void update(const struct certificate_id *asker, const struct certificate *certificate,
                   char *host, bool revokes, service_reply told, void *data) {
    Raftkv__V1__UserCertificate one = user_certificate_of(&certificate->id);
    Raftkv__V1__UpdateCertificatesRequest body;

    raftkv__v1__update_certificates_request__init(&body);
    body.user = HOLDER;
    body.certificate = &one;
    one.host = host;
    one.address = asker ? "192.0.2.2" : "192.0.2.1"; /* only the clone asks with a certificate */
    one.revoked = revokes;
    ask(asker, REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, &body), told, data);
}

static bool are_checked(size_t count) {
    for (size_t i = 0; i < count; i++)
        if (certificates[i].refusals < REFUSALS_WANTED)
            return false;
    return true;
}

bool revocations_are_done(void) {
    return are_checked(CERTIFICATES);
}

/* ---- the holder ---- */

static void use(struct happening *happening);

static void used(void *data, const Raftkv__V1__Response *response) {
    struct certificate *certificate = data;

    must(!response || response->error || !certificate->must_fail,
         "certificate %td worked after its revocation", certificate - certificates);
    if (response && response->error &&
        response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAUTHENTICATED) {
        must(certificate->requested, "certificate %td was refused: %s", certificate - certificates,
             response->error->message);
        certificate->refusals += certificate->must_fail;
    }
    if (!revocations_are_done())
        world_after(chance_latency(100 * MS, SECOND), &certificate->next_use, use);
}

/* Access control is off, so only a revocation can refuse this read or write. */
static void use(struct happening *happening) {
    struct certificate *certificate = container_of(happening, struct certificate, next_use);
    Raftkv__V1__AccessRequest body = access_request_for_all();

    certificate->must_fail = certificate->confirmed;
    /* A clone of the holder's machine revokes the certificate, as when it leaves. That must not
     * lock out the original machine. */
    if (certificate == cloned && chance_one_in(4))
        update(&cloned->id, cloned, chance_one_in(2) ? "clone" : "original", true,
               service_ignore_reply, NULL);
    if (chance_one_in(4))
        set_user(&certificate->id, used, certificate);
    else
        ask(&certificate->id, REQUEST_OF(ACCESS, access, &body), used, certificate);
}

/* ---- the administrator ---- */

static void replace_record(void) {
    Raftkv__V1__CreateInvitationRequest body;

    if (chance_one_in(2)) {
        set_user(NULL, service_ignore_reply, NULL);
        return;
    }
    raftkv__v1__create_invitation_request__init(&body);
    body.kind = INVITATION_KIND(USER);
    body.name = HOLDER;
    body.roles = &roles[chance_below(2)];
    body.n_roles = 1;
    ask(NULL, REQUEST_OF(CREATE_INVITATION, create_invitation, &body), service_ignore_reply, NULL);
}

static void request_revocation(struct happening *happening);

static void revoked(void *data, const Raftkv__V1__Response *response) {
    struct certificate *certificate = data;

    certificate->confirmed = response && !response->error;
    if (!certificate->confirmed)
        world_after(SECOND, &certificate->revoking, request_revocation);
}

static void request_revocation(struct happening *happening) {
    struct certificate *certificate = container_of(happening, struct certificate, revoking);
    Raftkv__V1__UserCertificate one = user_certificate_of(&certificate->id);
    Raftkv__V1__UpdateCertificatesRequest body;

    if (certificate == last && !are_checked(CERTIFICATES - 1)) {
        world_after(SECOND, happening, request_revocation);
        return;
    }
    raftkv__v1__update_certificates_request__init(&body);
    body.user = HOLDER;
    one.revoked = 1;
    if (certificate == last)
        body.revoke_until = 1;
    else
        body.certificate = &one;
    certificate->requested = true;
    ask(NULL, REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, &body), revoked, certificate);
    replace_record();
}

static void prepared(void *data, const Raftkv__V1__Response *response) {
    must(response && !response->error, "the user, a role or a certificate was not recorded");
    ++*(unsigned *)data;
}

void revocations_start(uint64_t duration) {
    Raftkv__V1__EditAccessRequest edit;
    unsigned done = 0;

    set_user(NULL, prepared, &done);
    raftkv__v1__edit_access_request__init(&edit);
    edit.edit = RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_ADD_ROLE;
    for (size_t i = 0; i < 2; i++) {
        edit.role = roles[i];
        ask(NULL, REQUEST_OF(EDIT_ACCESS, edit_access, &edit), prepared, &done);
    }
    while (done < 3)
        must(world_step(), "nothing is left to happen");
    for (unsigned i = 0; i < CERTIFICATES; i++) {
        certificates[i].id = (struct certificate_id){
            .holder = HOLDER,
            .invitation = chance_one_in(2) ? FIRST_INVITATION + i : 0,
            .first_issued = FAKE_HOST_EPOCH / 1000,
            .serial = {(uint8_t)i},
        };
    }
    update(NULL, cloned, "original", false, prepared, &done);
    while (done < 4)
        must(world_step(), "nothing is left to happen");
    for (unsigned i = 0; i < CERTIFICATES; i++) {
        world_after(chance_below(SECOND), &certificates[i].next_use, use);
        world_after(chance_below(duration), &certificates[i].revoking, request_revocation);
    }
}
