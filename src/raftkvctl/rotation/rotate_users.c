/*
 * To decide which users' machines it waits for, "certificate rotate" combines the members' lists of
 * client certificates, and applies four rules:
 *
 * - The command waits if it knows that a user has a certificate, but none of the user's machines
 *   has one of the new CA. It learns of certificates from clients' connections, from invitations
 *   that were used under the old CA, and from the file issued.crt.
 * - A certificate counts as active if, within the last day, a client has used it or has received it
 *   for an invitation. The command waits until the members have seen a replacement from the new CA
 *   for each active certificate.
 * - Several machines may have copies of one certificate, and each must renew its own copy. So the
 *   command waits for every address that has used the old certificate in the last two minutes,
 *   until that address presents the new one.
 * - The command waits if a user has presented a certificate of the old CA in the last 11 seconds.
 *   That happens, for example, if a running program has not yet read its renewed certificate.
 *
 * The command does not wait for a user's certificate that has expired, or was revoked or replaced.
 * A certificate that has been unused for a day may have been given up. The command ignores that one
 * too, provided that another of the user's machines has a certificate of the new CA.
 */
#include "raftkvctl/rotation/rotate_users.h"

#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/text_join.h"
#include "config/parser.h"
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "raftkvctl/certificates/issuer.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"

enum {
    POLL_INTERVAL_US = 500 * 1000,
    TIMEOUT_MS = 60 * 1000, /* unless --timeout= is given */
    /* The minimum time to wait. It lets each raftkv-renew@.service, including root's, contact a
     * node. */
    UNITS_MS = 6 * 1000,
    /* The extra time to wait for the nodes to notice that an old certificate is no longer in
     * use. */
    SETTLING_MS = 15 * 1000,
    /* The rotation does not wait for a certificate that has been unused for longer than this,
     * because its user may have abandoned it. */
    IN_USE_S = 24 * 3600,
    /* Several machines may use copies of one certificate. Once one copy has moved to the new CA,
     * the rotation waits for a copy at another address only if it was used within this time. */
    COPY_IN_USE_MS = 120000,
};

typedef Raftkv__V1__ClientMachine Machine;

struct renewing_user {
    const char *name;
    const Raftkv__V1__User *record;
    /* If an invitation was used before this time, its certificate has been revoked or replaced. */
    int64_t valid_from;
    bool is_certified;
    /* The remaining fields come from the members' latest responses. */
    bool has_new, presents_old;
    char straggler[64]; /* a machine without the new CA; empty: none */
};

void rotate_users_deinit(struct rotate_users *users) {
    response_free(&users->access);
    response_free(&users->invitations);
    free(users->list);
    free(users->renewing);
    free(users->locked_out);
    free(users->behind);
    free(users->unknown);
}

static int compare_users(const void *a, const void *b) {
    return strcmp(((const struct renewing_user *)a)->name, ((const struct renewing_user *)b)->name);
}

static struct renewing_user *find(const struct rotate_users *users, const char *name) {
    return bsearch(&(struct renewing_user){.name = name}, users->list, users->count,
                   sizeof *users->list, compare_users);
}

/* ---- the records ---- */

static bool administers(const Raftkv__V1__AccessResponse *access, const Raftkv__V1__User *user) {
    for (size_t i = 0; i < user->n_roles; i++)
        for (size_t j = 0; j < access->n_roles; j++)
            if (access->roles[j]->administer && strcmp(access->roles[j]->name, user->roles[i]) == 0)
                return true;
    return false;
}

static void add_user(struct rotate_users *users, const Raftkv__V1__User *record,
                     const struct rotation *rotation, X509_CRL *crl) {
    char *name = record->name;
    const struct subject identity = {CERTIFICATE_USER, .name = name};
    int64_t revoked_at = crl ? crl_name_revoked_at(crl, &identity) : 0;
    int64_t signed_at = certificate_terms(rotation->old, 0).first_issued;

    if (signed_at > time(NULL)) /* the clock was ahead */
        signed_at = 0;
    users->list[users->count++] = (struct renewing_user){
        .name = name, .record = record, .valid_from = MAX(revoked_at + 1, signed_at)};
    text_join(&users->renewing, ", ", name);
}

static bool is_revoked(const struct renewing_user *user, Raftkv__V1__UserCertificate certificate) {
    return user_certificate_is_revoked(user->record, &certificate);
}

static void note_issued(struct rotate_users *users, const struct issuer *issuer) {
    for (int i = 0; i < sk_X509_num(issuer->issued); i++) {
        _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
        X509 *certificate = sk_X509_value(issuer->issued, i);
        const struct certificate_id id = certificate_identify(certificate);
        struct renewing_user *user;

        certificate_summarize(certificate, &summary);
        user = find(users, summary.identity.name);
        if (user && summary.identity.kind == CERTIFICATE_USER && summary.until > time(NULL) &&
            issuer_has_signed(issuer, certificate) && !crls_list(issuer->trust.crls, certificate) &&
            !is_revoked(user, user_certificate_of(&id)))
            user->is_certified = true;
    }
}

int rotate_find_users(struct rotate *rotate, struct rotate_users *users) {
    Raftkv__V1__InvitationsRequest invitations = RAFTKV__V1__INVITATIONS_REQUEST__INIT;
    Raftkv__V1__AccessRequest body = access_request_for_all();
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    struct new_node *node = &rotate->node;
    const Raftkv__V1__AccessResponse *access;
    struct failure ignored;
    int r = new_node_call(node, rotate->own_directory, REQUEST_OF(ACCESS, access, &body),
                          &users->access);

    if (r == 0)
        r = new_node_call(node, rotate->own_directory,
                          REQUEST_OF(INVITATIONS, invitations, &invitations), &users->invitations);
    if (r != 0)
        return r;
    /* Ignore errors. The CA cannot be opened while its files are being switched, and by then the
     * users have already moved to the new CA. */
    (void)issuer_open(&issuer, CONFIG_AUTHORITY_DIRECTORY, &ignored);
    access = users->access->access;
    users->list = xcalloc(access->n_users + 1, sizeof *users->list);
    for (size_t i = 0; i < access->n_users; i++)
        if (node->survey.rotation.is_stolen || administers(access, access->users[i]))
            text_join(&users->locked_out, ", ", access->users[i]->name);
        else
            add_user(users, access->users[i], &rotate->rotation, issuer_crl(&issuer));
    qsort(users->list, users->count, sizeof *users->list, compare_users);
    note_issued(users, &issuer);
    node->survey.rotation.locks_out = users->locked_out;
    hazard_set_subject(node->task, HAZARD_LOCKED_OUT, "%s", users->locked_out ?: "");
    return 0;
}

/* ---- what the members have seen ---- */

/* Whether any member has seen this certificate in use with the new CA. An empty address matches any
 * address. That is needed for a client on a member's own machine, which the other members see at a
 * different address. */
static bool has_moved(const struct rotate *rotate, const char *user, uint64_t invitation,
                      const char *address) {
    for (size_t i = 0; i < rotate->count; i++) {
        const Answer *answer = participant_answer(&rotate->members[i]);

        for (size_t j = 0; answer && j < answer->n_machines; j++) {
            const Machine *other = answer->machines[j];

            if (other->invitation == invitation && other->has_new_ca &&
                strcmp(other->user, user) == 0 &&
                (!*address || !*other->address || strcmp(other->address, address) == 0))
                return true;
        }
    }
    return false;
}

static bool is_behind(const struct rotate *rotate, const Machine *machine) {
    return !machine->has_new_ca && machine->idle_ms / 1000 < IN_USE_S &&
           !has_moved(rotate, machine->user, machine->invitation,
                      machine->idle_ms < COPY_IN_USE_MS ? machine->address : "");
}

static void note_answer(const struct rotate *rotate, struct rotate_users *users, const char *member,
                        const Answer *answer) {
    struct renewing_user *user;

    for (size_t i = 0; i < answer->n_ready_users; i++)
        if ((user = find(users, answer->ready_users[i])))
            user->is_certified = user->has_new = true;
    for (size_t i = 0; i < answer->n_lagging_users; i++)
        if ((user = find(users, answer->lagging_users[i])))
            user->is_certified = user->presents_old = true;
    for (size_t i = 0; i < answer->n_machines; i++) {
        const Machine *machine = answer->machines[i];

        if (!(user = find(users, machine->user)))
            continue;
        user->is_certified = true;
        if (!user->straggler[0] && is_behind(rotate, machine))
            snprintf(user->straggler, sizeof user->straggler, "at %.60s",
                     *machine->address ? machine->address : member);
    }
}

/* Finds users' machines from their invitations, because a machine that has just joined may not have
 * connected to any member yet. */
static void note_invitations(const struct rotate *rotate, struct rotate_users *users) {
    const Raftkv__V1__InvitationsResponse *list = users->invitations->invitations;

    for (size_t i = 0; i < list->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation = list->invitations[i];
        struct renewing_user *user = find(users, invitation->name);

        if (!user || invitation->kind != RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_USER ||
            (int64_t)invitation->used < user->valid_from ||
            is_revoked(user, user_certificate_of_invitation(invitation)))
            continue;
        user->is_certified = true;
        if (!user->straggler[0] &&
            invitation->state == RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_USED &&
            time(NULL) - (int64_t)invitation->used < IN_USE_S &&
            !has_moved(rotate, user->name, invitation->id, ""))
            snprintf(user->straggler, sizeof user->straggler, "from invitation %" PRIu64,
                     invitation->id);
    }
}

static void ask_members(struct rotate *rotate, struct rotate_users *users) {
    for (struct renewing_user *user = users->list; user < users->list + users->count; user++) {
        user->has_new = user->presents_old = false;
        user->straggler[0] = '\0';
    }
    rotate_refresh(rotate);
    for (size_t i = 0; i < rotate->count; i++) {
        const Answer *answer = participant_answer(&rotate->members[i]);

        if (!answer)
            continue;
        note_answer(rotate, users, rotate->members[i].contact.name, answer);
    }
    note_invitations(rotate, users);
}

/* Fills users->behind and users->unknown. Returns a description of the users that are behind
 * (malloc'd), or NULL. Sets *is_settling if one of them may only just have moved to the new CA. */
static char *sort_users(struct rotate_users *users, bool *is_settling) {
    char *text = NULL;

    free(TAKE(users->behind));
    free(TAKE(users->unknown));
    for (struct renewing_user *user = users->list; user < users->list + users->count; user++) {
        _cleanup_free_ char *detailed = NULL;

        if (!user->is_certified)
            text_join(&users->unknown, ", ", user->name);
        if (!user->is_certified || (user->has_new && !user->presents_old && !user->straggler[0]))
            continue;
        *is_settling |= user->has_new && !user->straggler[0];
        if (user->has_new)
            detailed = xasprintf("%s (%s)", user->name,
                                 user->straggler[0] ? user->straggler
                                                    : "has just used its old certificate");
        text_join(&users->behind, ", ", user->name);
        text_join(&text, ", ", detailed ?: user->name);
    }
    return text;
}

void rotate_await_users(struct rotate *rotate, struct rotate_users *users) {
    struct task *task = rotate->node.task;
    uint64_t deadline =
        task->arguments->timeout_given ? task_deadline(task) : transport_now() + TIMEOUT_MS;
    uint64_t earliest = transport_now() + UNITS_MS;
    _cleanup_free_ char *shown = NULL;

    for (;; usleep(POLL_INTERVAL_US)) {
        _cleanup_free_ char *before = TAKE(shown);
        bool is_settling = false, is_late;

        ask_members(rotate, users);
        shown = sort_users(users, &is_settling);
        if (shown && (!before || strcmp(before, shown) != 0))
            notice("Waiting for the machines of these users: %s.", shown);
        is_late = transport_left(deadline + (is_settling ? SETTLING_MS : 0)) == 0;
        if (shown ? is_late : transport_left(earliest) == 0)
            break;
    }
    rotate->node.survey.rotation.has_users_behind = shown;
    rotate->node.survey.rotation.has_unknown_users = users->unknown;
    /* Shorten the list in a refusal, to leave room for the advice. The notice has already named all
     * users. */
    hazard_set_subject(task, HAZARD_USERS_BEHIND, task->arguments->force ? "%s" : "%.190s",
                       shown ?: "");
    hazard_set_subject(task, HAZARD_NO_CERTIFICATE, "%s", users->unknown ?: "");
}
