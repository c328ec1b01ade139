/* How raftkvctl shows invitations. */
#pragma once

#include "client/output/output.h"

void output_invitation_created(const struct output *output,
                               const Raftkv__V1__CreateInvitationResponse *response);
void output_invitation_revoked(const struct output *output,
                               const Raftkv__V1__Invitation *invitation);
void output_invitations(const struct output *output,
                        const Raftkv__V1__InvitationsResponse *response);
