/* Why a session failed, in words for an administrator. */
#include <openssl/err.h>

#include "tls/private.h"

const char *tls_explain_certificate(long error, enum tls_role role) {
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return "the certificate of the other side has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return "the certificate of the other side is not valid yet; check both clocks";
    case X509_V_ERR_CERT_REVOKED:
        return "the certificate of the other side has been revoked";
    case TRUST_UNKNOWN_ISSUER:
        return role == TLS_DIALS_AS_GUEST
                   ? "the server is not from the CA that the token names; the token is for "
                     "another cluster, or the CA was replaced"
                   : "the certificate of the other side is from an untrusted CA";
    case X509_V_ERR_INVALID_PURPOSE:
        return role == TLS_ACCEPTS_CLIENT
                   ? "the certificate of the other side is not for clients (clientAuth)"
                   : "the certificate of the other side is not a node certificate (serverAuth)";
    case PATH_NOT_FOR_SERVERS:
        return "the certificate of the other side is not for servers (serverAuth)";
    case PATH_MALFORMED:
        return "a certificate of the other side is malformed";
    case PATH_UNKNOWN_EXTENSION:
        return "the certificate of the other side, or its CA, has an unsupported critical "
               "extension";
    case PATH_UNSUPPORTED_KEY:
        return "the certificate of the other side, or its CA, has an unsupported type or size of "
               "key";
    case PATH_UNSUPPORTED_SIGNATURE:
        return "the certificate of the other side relies on a weak or unsupported signature, such "
               "as one with SHA-1";
    case PATH_ISSUER_OUT_OF_DATE:
        return "the CA of the other side has expired, or is not valid yet";
    case PATH_ISSUER_IS_NO_CA:
        return "the issuer of the other side may not sign certificates (CA:TRUE, keyCertSign)";
    case PATH_ISSUER_HAS_OTHER_USAGE:
        return "the extended key usage of the other side's CA excludes this use";
    case PATH_NAME_NOT_PERMITTED:
        return "the certificate of the other side violates the name constraints of its CA";
    case PATH_POLICY_MISSING:
        return "the certificate of the other side lacks the policy that its CA requires";
    case PATH_TOO_LONG:
        return "the certificate of the other side has more intermediate CAs than its CA allows";
    case TLS_NOT_ALLOWED:
        return "the certificate of the other side has none of the allowed names";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "the certificate of the other side does not match the host name or address";
    default:
        return X509_verify_cert_error_string(error);
    }
}

static enum connect_fault fault_of_certificate(long error, enum tls_role role) {
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case PATH_ISSUER_OUT_OF_DATE:
        return CONNECT_SERVER_EXPIRED;
    case TRUST_UNKNOWN_ISSUER:
        return role == TLS_DIALS_AS_GUEST ? CONNECT_SERVER_NOT_OF_TOKEN : CONNECT_SERVER_UNTRUSTED;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return CONNECT_SERVER_MISNAMED;
    default:
        return CONNECT_FAULT_NONE;
    }
}

/* Explains an alert from the other side. */
static struct tls_failure of_alert(int alert) {
    switch (alert) {
    case SSL_AD_CERTIFICATE_EXPIRED:
        return (struct tls_failure){"the other side reports that our certificate has expired",
                                    CONNECT_CLIENT_EXPIRED};
    case SSL_AD_CERTIFICATE_REVOKED:
        return (struct tls_failure){"the other side reports that our certificate has been revoked",
                                    CONNECT_CLIENT_REVOKED};
    case SSL_AD_UNKNOWN_CA:
        return (struct tls_failure){"the other side does not trust the CA of our certificate",
                                    CONNECT_CLIENT_UNTRUSTED};
    case SSL_AD_CERTIFICATE_REQUIRED:
        return (struct tls_failure){"the other side requires a certificate",
                                    CONNECT_NEEDS_CERTIFICATE};
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_UNKNOWN:
        return (struct tls_failure){"the other side rejected our certificate",
                                    CONNECT_CLIENT_REJECTED};
    case SSL_AD_PROTOCOL_VERSION:
        return (struct tls_failure){"the other side does not support TLS 1.3", CONNECT_FAULT_NONE};
    default:
        return (struct tls_failure){"the other side aborted the TLS session", CONNECT_FAULT_NONE};
    }
}

static bool is_other_protocol(int reason) {
    return reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST ||
           reason == SSL_R_BAD_RECORD_TYPE || reason == SSL_R_PACKET_LENGTH_TOO_LONG ||
           reason == SSL_R_BAD_PACKET_LENGTH;
}

static const char *of_error(SSL *ssl, int reason) {
    const char *text;

    switch (reason) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "the other side sent no certificate, but one is required";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_NO_PROTOCOLS_AVAILABLE:
    case SSL_R_VERSION_TOO_LOW:
        if (SSL_get_max_proto_version(ssl) == TLS1_2_VERSION)
            return "the other side does not support TLS 1.2, which is required";
        return SSL_get_min_proto_version(ssl) == TLS1_2_VERSION
                   ? "the other side supports neither TLS 1.2 nor TLS 1.3"
                   : "the other side does not support TLS 1.3, which is required";
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SUITABLE_KEY_SHARE:
    case SSL_R_NO_SHARED_GROUPS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
        return "the two sides have no cryptographic algorithms in common";
    case SSL_R_EXCESSIVE_MESSAGE_SIZE:
        return "the other side sent a handshake message that is too large";
    default:
        text = ERR_reason_error_string(ERR_PACK(ERR_LIB_SSL, 0, reason));
        return text ? text : "the handshake failed";
    }
}

struct tls_failure tls_explain(SSL *ssl, enum tls_role role) {
    unsigned long error = ERR_peek_error();
    int reason = ERR_GET_REASON(error);

    ERR_clear_error();
    if (ERR_GET_LIB(error) != ERR_LIB_SSL)
        return (struct tls_failure){"the data from the other side failed a cryptographic check",
                                    CONNECT_FAULT_NONE};
    if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED)
        return (struct tls_failure){tls_explain_certificate(SSL_get_verify_result(ssl), role),
                                    fault_of_certificate(SSL_get_verify_result(ssl), role)};
    if (reason >= SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256)
        return of_alert(reason - SSL_AD_REASON_OFFSET);
    if (is_other_protocol(reason))
        return (struct tls_failure){"the data from the other side is not TLS",
                                    CONNECT_SERVER_WITHOUT_TLS};
    return (struct tls_failure){of_error(ssl, reason), CONNECT_FAULT_NONE};
}

const char *tls_explain_unusable(void) {
    unsigned long error = ERR_peek_last_error();
    const char *text = ERR_reason_error_string(error);

    ERR_clear_error();
    switch (ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0) {
    case SSL_R_CA_MD_TOO_WEAK:
        return TLS_WEAK_HASH;
    case SSL_R_EE_KEY_TOO_SMALL:
    case SSL_R_CA_KEY_TOO_SMALL:
        return "it relies on a key that is too short";
    case SSL_R_EXCESSIVE_MESSAGE_SIZE:
        return "its chain is larger than 32 KiB";
    case SSL_R_BAD_SIGNATURE:
        return "its private key is damaged";
    case SSL_R_UNKNOWN_CERTIFICATE_TYPE:
    case SSL_R_UNSUPPORTED_PROTOCOL: /* no key is left for TLS 1.3 */
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
        return "TLS 1.3 does not support its key type; use RSA, P-256, P-384, P-521 or Ed25519";
    default:
        return text ? text : "OpenSSL rejects it";
    }
}
