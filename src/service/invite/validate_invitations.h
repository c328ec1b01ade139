/* The validate() hooks of the requests about invitations. */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

int validate_create_invitation(const Raftkv__V1__Request *request, struct failure *failure);
int validate_update_invitation(const Raftkv__V1__Request *request, struct failure *failure);
int validate_use_invitation(const Raftkv__V1__Request *request, struct failure *failure);
int validate_add_invited_voter(const Raftkv__V1__Request *request, struct failure *failure);
