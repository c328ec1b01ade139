/* The validate() hooks of the requests about invitations. */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

[[nodiscard]] int validate_create_invitation(const Raftkv__V1__Request *request,
                                             struct failure *failure);
[[nodiscard]] int validate_update_invitation(const Raftkv__V1__Request *request,
                                             struct failure *failure);
[[nodiscard]] int validate_use_invitation(const Raftkv__V1__Request *request,
                                          struct failure *failure);
[[nodiscard]] int validate_add_invited_voter(const Raftkv__V1__Request *request,
                                             struct failure *failure);
