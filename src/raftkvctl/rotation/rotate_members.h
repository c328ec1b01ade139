/* rotate_members: takes all members through the stages of replacing the CA, and waits for each. */
#pragma once

#include "raftkvctl/setup/contact.h"
#include "tls/rotation/stages.h"

typedef Raftkv__V1__RotateAuthorityResponse Answer;

struct participant {
    struct contact contact;
    Response *answer;       /* the response to the last request; NULL if it has failed */
    struct failure failure; /* why the last request has failed */
    bool is_left_out;
    /* The member had already finished this rotation when the command first asked: it signs with the
     * new CA, and keeps no record of the rotation. */
    bool is_done;
};

struct rotate {
    struct new_node node;
    const char *own_directory; /* the directory of the caller's TLS files, or NULL */
    struct rotation rotation;  /* the rotation in progress */
    struct participant members[MEMBERS_MAX + 1];
    size_t count;
};

void rotate_deinit(struct rotate *rotate);

/* Checks the facts found so far for risks (hazards.h). Returns an error if a risk forbids
 * continuing the rotation. Otherwise it warns of the risks that the user has not been told of
 * yet. */
[[nodiscard]] int rotate_check(struct rotate *rotate);

/* Fills rotate->members with the cluster's members and the ids of their keys. It records in the
 * survey whether they can take part in the rotation, and sets `is_left_out` for each member that
 * cannot be reached. It sends no secret, and changes nothing in the cluster. */
[[nodiscard]] int rotate_find_members(struct rotate *rotate);
/* Removes the members with `is_left_out` from the cluster. */
[[nodiscard]] int rotate_remove_left_out(struct rotate *rotate);
/* Asks each member in turn to advance to this stage of the CA's rotation, and waits until it has. A
 * member that is down makes this fail or, with --force, is removed from the cluster. */
[[nodiscard]] int rotate_reach(struct rotate *rotate, Raftkv__V1__RotationStage stage);
/* Updates each member's `answer`, by repeating the request for the rotation's current stage. */
void rotate_refresh(struct rotate *rotate);
/* The member's last response, or NULL. */
const Answer *participant_answer(const struct participant *member);
/* Whether any member already signs with the new CA. If so, the stage in which the rotation waits
 * for users to renew their certificates is over. */
bool rotate_has_switched(const struct rotate *rotate);
/* Compares the CRL files that the members have reported, and sets `crls_differ` in the node's
 * survey. Call rotate_find_members() first. */
void rotate_compare_revocations(struct rotate *rotate);
/* Fetches and compares the members' CRLs again, because a certificate may have been revoked since
 * the first comparison. Returns as rotate_check() does. A member that is down makes this fail or,
 * with --force, is removed from the cluster. */
[[nodiscard]] int rotate_check_revocations(struct rotate *rotate);
/* Lists the cluster's members again, and fails if one of them has not taken part in the rotation.
 * Such a member has joined meanwhile, and may still trust the old CA. */
[[nodiscard]] int rotate_check_members(struct rotate *rotate);
