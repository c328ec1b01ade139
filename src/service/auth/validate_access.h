/* The validate() hooks of the requests about users and roles. */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

int validate_role(const Raftkv__V1__Request *request, struct failure *failure);
int validate_set_user(const Raftkv__V1__Request *request, struct failure *failure);
int validate_remove_role(const Raftkv__V1__Request *request, struct failure *failure);
int validate_remove_user(const Raftkv__V1__Request *request, struct failure *failure);
int validate_authenticate(const Raftkv__V1__Request *request, struct failure *failure);
int validate_edit_access(const Raftkv__V1__Request *request, struct failure *failure);
