/* A signer without cryptography. A certificate request is the name of a key, and a certificate is
 * "NAME KEY". */
#pragma once

#include "cluster/signer.h"

#define FAKE_AUTHORITY_KEY "the CA's key"

extern const struct signer fake_signer;
