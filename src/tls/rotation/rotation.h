/*
 * rotation: one replacement of the CA, and what its stages do to the files of a machine; see
 * docs/internals/interfaces.md#rotation-of-the-ca. It opens no connection. May use proto and
 * tls/certificates. Functions report errors as those of tls/certificates do.
 */
#pragma once

#include "proto/unpack.h"
#include "tls/certificates/authority.h"
#include "cluster/signer.h"

#define STAGE(name) RAFTKV__V1__ROTATION_STAGE__ROTATION_STAGE_##name

enum { ROTATION_SIZE_MAX = 16 * 1024 }; /* of the packed message */

/* A zeroed structure means no rotation. After a function has filled it, call rotation_deinit() even
 * if that function failed. */
struct rotation {
    Raftkv__V1__Rotation *message;
    X509 *old;
    struct authority new;
    uint8_t fingerprint[SIGNER_HASH_SIZE]; /* of the new CA */
    char name[SIGNER_NAME_MAX + 1];        /* of the new CA, for messages */
};

void rotation_deinit(struct rotation *rotation);

/* Creates a new CA, and endorses it with the current one. */
[[nodiscard]] int rotation_create(struct rotation *rotation, const struct authority *current,
                                  bool stolen, uint64_t lifetime_ms, struct failure *failure);
/* Validates a packed message, including that the old CA in it has endorsed the new one. */
[[nodiscard]] int rotation_unpack(struct rotation *rotation, struct bytes packed,
                                  struct failure *failure);
void rotation_pack(const Raftkv__V1__Rotation *message, struct buffer *buffer);
/* Loads the directory's rotation. Leaves *rotation zeroed if there is none. */
[[nodiscard]] int rotation_load(struct rotation *rotation, const char *directory,
                                struct failure *failure);

Raftkv__V1__RotationStage rotation_stage(const struct rotation *rotation);
bool rotation_is_unfinished(const struct rotation *rotation);
/* Whether users can currently exchange their certificates for certificates from the new CA. */
bool rotation_renews_users(const struct rotation *rotation);
/* Whether both rotations exist, and differ at most in their stage. */
bool rotation_is_same(const struct rotation *a, const struct rotation *b);
bool rotation_has_reached(const struct rotation *reached, const struct rotation *wanted);

/*
 * Checks that a node whose rotation is at `reached` may advance to `wanted`. Also succeeds if the
 * node is there already. `current` is the CA that the node signs with, or NULL.
 */
[[nodiscard]] int rotation_authorize(const struct rotation *wanted, const struct rotation *reached,
                                     const X509 *current, struct failure *failure);
