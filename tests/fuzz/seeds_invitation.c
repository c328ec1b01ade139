/* Seeds for what a guest and a node send to each other. */
#include "cluster/invitation_token.h"
#include "fuzz.h"
#include "net/frame.h"
#include "proto/bytes.h"
#include "proto/unpack.h"
#include "seeds.h"
#include "tls/certificates/certificates.h"
#include "tls/tls.h"

static void write_part(uint8_t part, const void *data, size_t size) {
    write_with("invitation", &part, 1, data, size);
}

static void tokens(void) {
    static const char fields[] = "\1\1fingerprint of thirty-two bytes.cluster.\5secret of 16 b.."
                                 "nodeB\0host:1\0[::1]:4711";
    const struct invitation_token token = {
        .id = 5, .name = "alice", .addresses = {"192.0.2.1:4711"}, .address_count = 1};
    _cleanup_free_ char *text = invitation_token_format(&token);

    write_part(PART_TOKEN, text, strlen(text));
    write_part(PART_TOKEN_FIELDS, fields, sizeof fields);
}

/* The certificate request asks for a name and a kind that the invitation does not grant. */
static void certificate_requests(void) {
    static const char head[] = "\3\016host,192.0.2.1"; /* PART_DER_REQUEST, and the addresses */
    _cleanup_(subject_deinit) struct subject identity = {.kind = CERTIFICATE_NODE,
                                                         .name = xstrdup("admin")};
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    unsigned char *der = NULL;
    int size;

    check(subject_check(&identity, NULL) == 0 && certificate_key_new(&key, NULL) == 0);
    check(certificate_request_new(&identity, key, &request, NULL) == 0);
    certificate_request_to_pem(request, &text);
    write_part(PART_REQUEST, text.data, text.size);
    size = i2d_X509_REQ(request, &der);
    write_with("invitation", head, strlen(head), der, (size_t)size);
    OPENSSL_free(der);
}

static void handshakes(void) {
    /* A ServerHello of TLS 1.3 as far as its extension supported_versions. */
    static const uint8_t server[] = {22,          3, 3, 0, 50, 2, 0,  0, 46, 3, 3,
                                     [44] = 0x13, 1, 0, 0, 6,  0, 43, 0, 2,  3, 4};
    static const uint8_t fingerprint[TLS_FINGERPRINT_SIZE], admits_guests[] = {5, 255};
    struct tls *guest = tls_guest_new(fingerprint, NULL);

    write_with("tls", admits_guests, sizeof admits_guests, tls_output(guest)->data,
               tls_output(guest)->size);
    tls_free(guest);
    write_part(PART_SERVER, server, sizeof server);
}

static void request(void) {
    Raftkv__V1__UseInvitationRequest body;
    Raftkv__V1__InvitationProof proof = RAFTKV__V1__INVITATION_PROOF__INIT;
    Raftkv__V1__Request message = RAFTKV__V1__REQUEST__INIT;
    _cleanup_free_ uint8_t *frame = NULL;
    char *address = "host";
    size_t size;

    proof.cluster_id = proof.id = 5;
    proof.secret = bytes_field_of("secret of 16 b..");
    raftkv__v1__use_invitation_request__init(&body);
    body.proof = &proof;
    body.certificate_request = "request";
    body.peer_address = "host:4712";
    body.addresses = &address;
    body.n_addresses = 1;
    message.body_case = RAFTKV__V1__REQUEST__BODY_USE_INVITATION;
    message.use_invitation = &body;
    frame = pack(&message.base, FRAME_HEADER_SIZE, &size);
    frame_put_header(FRAME_PLAIN, frame, size);
    write_with("client_frames", "\0\7", 2, frame, FRAME_HEADER_SIZE + size);
}

void seeds_of_invitations(void) {
    tokens();
    certificate_requests();
    handshakes();
    request();
}
