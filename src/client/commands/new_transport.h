#pragma once

#include "client/core/invocation.h"

/* A transport to the nodes that the command line names. It connects at its first call. */
struct transport *new_transport(const struct arguments *arguments);
