#include "tls/rotation/rotation.h"

#include <openssl/err.h>
#include <time.h>

#include "base/check.h"
#include "base/file.h"
#include "proto/bytes.h"
#include "tls/certificates/files.h"

void rotation_deinit(struct rotation *rotation) {
    if (rotation->message)
        explicit_bzero(rotation->message->new_key, strlen(rotation->message->new_key));
    raftkv__v1__rotation__free_unpacked(rotation->message, NULL);
    certificate_free(&rotation->old);
    authority_deinit(&rotation->new);
    *rotation = (struct rotation){0};
}

/* ---- the endorsement ---- */

/* The prefix distinguishes the signed text from the certificates and CRLs that the same key
 * signs. */
static char *endorsed_text(const Raftkv__V1__Rotation *message) {
    return xasprintf("raftkv: the next CA is\n%s", message->new_certificate);
}

static void endorse(const Raftkv__V1__Rotation *message, EVP_PKEY *key, struct buffer *signature) {
    _cleanup_free_ char *text = endorsed_text(message);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    size_t size = (size_t)EVP_PKEY_get_size(key);
    uint8_t *target = buffer_reserve(signature, size);

    check(context && EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1 &&
          EVP_DigestSign(context, target, &size, (uint8_t *)text, strlen(text)) == 1);
    signature->size = size;
    EVP_MD_CTX_free(context);
}

static bool is_endorsed(const Raftkv__V1__Rotation *message, const X509 *authority) {
    _cleanup_free_ char *text = endorsed_text(message);
    EVP_PKEY *key = X509_get0_pubkey(authority);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_valid = context && key && EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) == 1 &&
                    EVP_DigestVerify(context, message->endorsement.data, message->endorsement.len,
                                     (uint8_t *)text, strlen(text)) == 1;

    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return is_valid;
}

/* Checks the private key itself. A key's file also has the public part, which anyone could copy
 * from the certificate. */
static bool has_private_key(const struct authority *authority) {
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(authority->key, NULL);
    bool matches = context && EVP_PKEY_is_a(authority->key, "EC") &&
                   X509_check_private_key(authority->certificate, authority->key) == 1 &&
                   EVP_PKEY_pairwise_check(context) == 1;

    EVP_PKEY_CTX_free(context);
    ERR_clear_error();
    return matches;
}

/* ---- creating, reading and writing ---- */

/* The time in the new CA's name distinguishes it from the old CA in CRLs, and makes signers derive
 * an invitation key. */
int rotation_create(struct rotation *rotation, const struct authority *current, bool stolen,
                    uint64_t lifetime_ms, struct failure *failure) {
    _cleanup_(subject_deinit) struct subject identity = {
        CERTIFICATE_AUTHORITY,
        .name = xasprintf(AUTHORITY_NAME_PREFIX "%s", certificate_time(time(NULL)).text)};
    _cleanup_(secret_buffer_deinit) struct buffer key = BUFFER_NULL, packed = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer old = BUFFER_NULL, new = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer signature = BUFFER_NULL;
    _cleanup_(authority_deinit) struct authority authority = {0};
    Raftkv__V1__Rotation message;
    int r = certificate_key_new(&authority.key, failure);

    if (r == 0)
        r = certificate_new(&identity, authority.key, NULL, AUTHORITY_DAYS_DEFAULT,
                            &authority.certificate, failure);
    if (r != 0)
        return r;
    certificate_to_pem(current->certificate, &old);
    certificate_to_pem(authority.certificate, &new);
    certificate_key_to_pem(authority.key, &key);
    raftkv__v1__rotation__init(&message);
    message.stage = STAGE(TRUST);
    message.old_certificate = buffer_finish_text(&old);
    message.new_certificate = buffer_finish_text(&new);
    message.new_key = buffer_finish_text(&key);
    message.stolen = stolen;
    message.lifetime_ms = lifetime_ms;
    endorse(&message, current->key, &signature);
    message.endorsement = bytes_field(signature.data, signature.size);
    rotation_pack(&message, &packed);
    return rotation_unpack(rotation, buffer_bytes(&packed), failure);
}

void rotation_pack(const Raftkv__V1__Rotation *message, struct buffer *buffer) {
    uint8_t *target = buffer_reserve(buffer, raftkv__v1__rotation__get_packed_size(message) + 1);

    buffer->size += raftkv__v1__rotation__pack(message, target);
}

static int parse(struct rotation *rotation, struct failure *failure) {
    const Raftkv__V1__Rotation *message = rotation->message;
    struct authority *new = &rotation->new;
    int r = certificate_from_pem(text_bytes(message->old_certificate), &rotation->old, failure);

    if (r != 0)
        return r;
    if (!is_endorsed(message, rotation->old))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "The old CA's key has not endorsed the new CA.");
    r = certificate_from_pem(text_bytes(message->new_certificate), &new->certificate, failure);
    if (r == 0)
        r = certificate_key_from_pem(text_bytes(message->new_key), &new->key, failure);
    if (r != 0)
        return r;
    if (!has_private_key(new) || certificate_is_signed_by(rotation->old, new->certificate))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "The new CA must come with its private key, which must be a new one.");
    certificate_fingerprint(new->certificate, rotation->fingerprint);
    strcpy(rotation->name, certificate_label(X509_get_subject_name(new->certificate)).text);
    return 0;
}

int rotation_unpack(struct rotation *rotation, struct bytes packed, struct failure *failure) {
    const char *reason = "it is larger than 16 KiB";
    const Raftkv__V1__Rotation *message;
    ProtobufCMessage *base;

    if (packed.size > ROTATION_SIZE_MAX ||
        unpack(&raftkv__v1__rotation__descriptor, packed.data, packed.size, &unpack_client_limits,
               &base, &reason) < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The rotation is invalid: %s.", reason);
    message = rotation->message = (Raftkv__V1__Rotation *)base;
    if (message->stage < STAGE(TRUST) || message->stage > STAGE(FINISHED) ||
        message->lifetime_ms < 1000 ||
        message->lifetime_ms / 1000 / CERTIFICATE_DAY > CERTIFICATE_DAYS_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A rotation needs a stage from 1 to %d, and a lifetime from 1 s to %d "
                           "days.",
                           STAGE(FINISHED), CERTIFICATE_DAYS_MAX);
    return parse(rotation, failure);
}

int rotation_load(struct rotation *rotation, const char *directory, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_ROTATION);
    _cleanup_(secret_buffer_deinit) struct buffer packed = BUFFER_NULL;

    if (!path_exists(path))
        return 0;
    return certificate_file_read(path, &packed, failure)
               ?: in_file(path, rotation_unpack(rotation, buffer_bytes(&packed), failure), failure);
}

/* ---- stages ---- */

Raftkv__V1__RotationStage rotation_stage(const struct rotation *rotation) {
    return rotation->message ? rotation->message->stage : STAGE(NONE);
}

bool rotation_is_unfinished(const struct rotation *rotation) {
    return rotation->message && rotation->message->stage != STAGE(FINISHED);
}

bool rotation_renews_users(const struct rotation *rotation) {
    return rotation_stage(rotation) >= STAGE(RENEW) && rotation_stage(rotation) < STAGE(DROP) &&
           !rotation->message->stolen;
}

bool rotation_is_same(const struct rotation *a, const struct rotation *b) {
    return a->message && b->message && X509_cmp(a->old, b->old) == 0 &&
           X509_cmp(a->new.certificate, b->new.certificate) == 0 &&
           !a->message->stolen == !b->message->stolen;
}

bool rotation_has_reached(const struct rotation *reached, const struct rotation *wanted) {
    return rotation_is_same(reached, wanted) && rotation_stage(reached) >= rotation_stage(wanted);
}

/* The old key authorizes the first stage, and the new key all others. */
int rotation_authorize(const struct rotation *wanted, const struct rotation *reached,
                       const X509 *current, struct failure *failure) {
    bool continues = rotation_is_same(wanted, reached);
    unsigned next = continues ? rotation_stage(reached) + 1 : STAGE(TRUST);

    if (!continues && rotation_is_unfinished(reached))
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "The node has not finished another replacement of its CA. Run "
                           "\"raftkvctl certificate rotate\" on its machine.");
    if (!continues && (!current || !authority_is_same(wanted->old, current)))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "The node does not sign with the CA that is to be replaced.");
    if (rotation_stage(wanted) > next)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The node's next stage is %u, not %u.",
                           next, rotation_stage(wanted));
    return authority_check(&wanted->new, failure);
}
