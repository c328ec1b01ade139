#include "tls/etcd_path.h"

#include <ctype.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/check.h"
#include "base/without_const.h"
#include "tls/etcd_names.h"

enum {
    SIGNATURES_MAX = 32, /* the limit for one verification, which runs on the loop */
    RSA_BITS_MIN = 1024,
    RSA_BITS_MAX = 8192,
};

static const ASN1_OCTET_STRING *extension_value(const X509 *certificate, int nid) {
    int at = X509_get_ext_by_NID(certificate, nid, -1);

    return at < 0 ? NULL : X509_EXTENSION_get_data(X509_get_ext(certificate, at));
}

static bool is_same_name(const X509_NAME *a, const X509_NAME *b) {
    struct bytes left, right;

    return X509_NAME_get0_der(a, &left.data, &left.size) == 1 &&
           X509_NAME_get0_der(b, &right.data, &right.size) == 1 && bytes_compare(left, right) == 0;
}

/* ---- the form of one certificate ---- */

/* Whether the text has only letters, digits and the characters in `punctuation`. If that is NULL,
 * all of ASCII is allowed. */
static bool has_only(const ASN1_STRING *text, const char *punctuation) {
    for (int i = 0; i < ASN1_STRING_length(text); i++) {
        int c = ASN1_STRING_get0_data(text)[i];

        if (!isascii(c) || (punctuation && !isalnum(c) && (c == 0 || !strchr(punctuation, c))))
            return false;
    }
    return true;
}

static bool is_readable(const X509_NAME *name) {
    for (int i = 0; i < X509_NAME_entry_count(name); i++) {
        const ASN1_STRING *value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i));

        if (ASN1_STRING_type(value) == V_ASN1_UNIVERSALSTRING ||
            (ASN1_STRING_type(value) == V_ASN1_PRINTABLESTRING &&
             !has_only(value, " '()+,-./:=?*&")) ||
            (ASN1_STRING_type(value) == V_ASN1_IA5STRING && !has_only(value, NULL)))
            return false;
    }
    return true;
}

static int check_alternative_names(const GENERAL_NAMES *names, bool is_critical) {
    bool knows_any = false;

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        if (!etcd_knows_name(name))
            continue;
        if (name->type == GEN_IPADD
                ? ASN1_STRING_length(name->d.ip) != 4 && ASN1_STRING_length(name->d.ip) != 16
                : !has_only(name->d.ia5, NULL))
            return PATH_MALFORMED;
        knows_any = true;
    }
    return is_critical && !knows_any ? PATH_UNKNOWN_EXTENSION : X509_V_OK;
}

static bool knows_subtrees(const STACK_OF(GENERAL_SUBTREE) * subtrees) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees); i++)
        if (!etcd_knows_name(sk_GENERAL_SUBTREE_value(subtrees, i)->base))
            return false;
    return true;
}

static int check_extension_value(int nid, const void *value, bool is_critical) {
    const NAME_CONSTRAINTS *constraints = value;

    switch (nid) {
    case NID_subject_alt_name:
        return check_alternative_names(value, is_critical);
    case NID_name_constraints:
        return is_critical && !(knows_subtrees(constraints->permittedSubtrees) &&
                                knows_subtrees(constraints->excludedSubtrees))
                   ? PATH_UNKNOWN_EXTENSION
                   : X509_V_OK;
    case NID_subject_key_identifier:
    case NID_authority_key_identifier:
    case NID_info_access:
        return is_critical ? PATH_MALFORMED : X509_V_OK;
    default:
        return X509_V_OK;
    }
}

/* `extension` is not const, because OpenSSL 3 cannot read a const extension. */
static int check_extension(X509_EXTENSION *extension) {
    static const int known[] = {
        NID_basic_constraints,
        NID_key_usage,
        NID_ext_key_usage,
        NID_subject_alt_name,
        NID_name_constraints,
        NID_crl_distribution_points,
        NID_subject_key_identifier,
        NID_authority_key_identifier,
        NID_info_access,
        NID_certificate_policies,
        NID_policy_constraints,
        NID_policy_mappings,
        NID_inhibit_any_policy,
    };
    int nid = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    bool is_critical = X509_EXTENSION_get_critical(extension);

    for (size_t i = 0; i < countof(known); i++) {
        void *value;
        int error;

        if (nid != known[i])
            continue;
        value = X509V3_EXT_d2i(extension);
        error = value ? check_extension_value(nid, value, is_critical) : PATH_MALFORMED;
        ASN1_item_free(value, ASN1_ITEM_ptr(X509V3_EXT_get_nid(nid)->it));
        return error;
    }
    return is_critical ? PATH_UNKNOWN_EXTENSION : X509_V_OK;
}

static int compare_objects(const void *a, const void *b) {
    return OBJ_cmp(*(ASN1_OBJECT *const *)a, *(ASN1_OBJECT *const *)b);
}

static bool repeats_extension(const X509 *certificate) {
    size_t count = (size_t)X509_get_ext_count(certificate);
    _cleanup_free_ const ASN1_OBJECT **objects = xcalloc(count + 1, sizeof(ASN1_OBJECT *));

    for (size_t i = 0; i < count; i++)
        objects[i] = X509_EXTENSION_get_object(X509_get_ext(certificate, (int)i));
    qsort(objects, count, sizeof(ASN1_OBJECT *), compare_objects);
    for (size_t i = 1; i < count; i++)
        if (OBJ_cmp(objects[i - 1], objects[i]) == 0)
            return true;
    return false;
}

static int check_form(const X509 *certificate) {
    int count = X509_get_ext_count(certificate), error = X509_V_OK;
    long version = X509_get_version(certificate);

    if (version < X509_VERSION_1 || version > X509_VERSION_3 ||
        (count > 0 && version != X509_VERSION_3) || repeats_extension(certificate) ||
        !ASN1_TIME_check(X509_get0_notBefore(certificate)) ||
        !ASN1_TIME_check(X509_get0_notAfter(certificate)) ||
        !is_readable(X509_get_subject_name(certificate)) ||
        !is_readable(X509_get_issuer_name(certificate)))
        return PATH_MALFORMED;
    for (int i = 0; i < count && error != PATH_MALFORMED; i++)
        error = check_extension(without_const(X509_get_ext(certificate, i))) ?: error;
    return error;
}

/* ---- what every certificate of a path must satisfy ---- */

static bool has_parameter(const EVP_PKEY *key, const char *name, const char *value) {
    char text[32];

    return EVP_PKEY_get_utf8_string_param(key, name, text, sizeof text, NULL) == 1 &&
           strcmp(text, value) == 0;
}

static bool has_supported_key(const X509 *certificate) {
    static const char *const curves[] = {"prime256v1", "secp384r1", "secp521r1", "secp224r1"};
    const EVP_PKEY *key = X509_get0_pubkey(certificate);
    const ASN1_BIT_STRING *point = X509_get0_pubkey_bitstr(certificate);

    if (!key)
        return false;
    if (EVP_PKEY_is_a(key, "RSA"))
        return EVP_PKEY_get_bits(key) >= RSA_BITS_MIN && EVP_PKEY_get_bits(key) <= RSA_BITS_MAX;
    for (size_t i = 0; EVP_PKEY_is_a(key, "EC") && i < countof(curves); i++)
        if (has_parameter(key, OSSL_PKEY_PARAM_GROUP_NAME, curves[i]))
            return has_parameter(key, OSSL_PKEY_PARAM_EC_ENCODING, "named_curve") &&
                   ASN1_STRING_length(point) > 0 &&
                   ASN1_STRING_get0_data(point)[0] == POINT_CONVERSION_UNCOMPRESSED;
    return EVP_PKEY_is_a(key, "ED25519");
}

static bool allows_usage(const X509 *certificate, bool is_server) {
    EXTENDED_KEY_USAGE *usages = X509_get_ext_d2i(certificate, NID_ext_key_usage, NULL, NULL);
    bool allows = sk_ASN1_OBJECT_num(usages) <= 0;

    for (int i = 0; i < sk_ASN1_OBJECT_num(usages); i++) {
        int nid = OBJ_obj2nid(sk_ASN1_OBJECT_value(usages, i));

        allows |= nid == NID_anyExtendedKeyUsage ||
                  nid == (is_server ? NID_server_auth : NID_client_auth);
    }
    EXTENDED_KEY_USAGE_free(usages);
    return allows;
}

static int check_certificate(const X509 *certificate, struct etcd_purpose purpose, bool is_issuer) {
    int64_t now = time(NULL);
    int error = check_form(certificate);

    if (error != X509_V_OK)
        return error;
    if (!has_supported_key(certificate))
        return PATH_UNSUPPORTED_KEY;
    if (!purpose.ignores_time && now < certificate_seconds(X509_get0_notBefore(certificate)))
        return is_issuer ? PATH_ISSUER_OUT_OF_DATE : X509_V_ERR_CERT_NOT_YET_VALID;
    if (!purpose.ignores_time && now >= certificate_seconds(X509_get0_notAfter(certificate)))
        return is_issuer ? PATH_ISSUER_OUT_OF_DATE : X509_V_ERR_CERT_HAS_EXPIRED;
    if (allows_usage(certificate, purpose.is_server))
        return X509_V_OK;
    if (is_issuer)
        return PATH_ISSUER_HAS_OTHER_USAGE;
    return purpose.is_server ? PATH_NOT_FOR_SERVERS : X509_V_ERR_INVALID_PURPOSE;
}

/* ---- issuers ---- */

static bool has_supported_signature(X509 *certificate) {
    int hash, algorithm;
    uint32_t flags;

    if (X509_get_signature_info(certificate, &hash, &algorithm, NULL, &flags) != 1)
        return false;
    /* The flag says that the salt has the length of the hash. */
    if (algorithm == EVP_PKEY_RSA_PSS && !(flags & X509_SIG_INFO_TLS))
        return false;
    return algorithm == NID_ED25519 || hash == NID_sha256 || hash == NID_sha384 ||
           hash == NID_sha512;
}

/* Checks that `issuer` may act as a CA. `below` is the number of intermediate CAs between `issuer`
 * and the certificate that is being verified. */
static int check_authority(const X509 *issuer, bool is_trusted, int below) {
    enum { KEY_CERT_SIGN_BIT = 5 };
    BASIC_CONSTRAINTS *basic = X509_get_ext_d2i(issuer, NID_basic_constraints, NULL, NULL);
    ASN1_BIT_STRING *usage = X509_get_ext_d2i(issuer, NID_key_usage, NULL, NULL);
    bool is_ca = basic ? basic->ca : is_trusted && X509_get_version(issuer) != X509_VERSION_3;
    bool has_usage = usage && !ASN1_BIT_STRING_check(usage, (const uint8_t[]){0}, 1);
    int error = X509_V_OK;

    if (!is_ca || (has_usage && !ASN1_BIT_STRING_get_bit(usage, KEY_CERT_SIGN_BIT)))
        error = PATH_ISSUER_IS_NO_CA;
    else if (basic && basic->pathlen && below > ASN1_INTEGER_get(basic->pathlen))
        error = PATH_TOO_LONG;
    BASIC_CONSTRAINTS_free(basic);
    ASN1_BIT_STRING_free(usage);
    return error;
}

static int check_constraints(STACK_OF(X509) * path) {
    int error = X509_V_OK;

    for (int issuer = 1; issuer < sk_X509_num(path); issuer++) {
        NAME_CONSTRAINTS *constraints =
            X509_get_ext_d2i(sk_X509_value(path, issuer), NID_name_constraints, NULL, NULL);

        for (int i = 0; constraints && error == X509_V_OK && i < issuer; i++)
            if (!etcd_names_are_permitted(sk_X509_value(path, i), constraints))
                error = PATH_NAME_NOT_PERMITTED;
        NAME_CONSTRAINTS_free(constraints);
    }
    return error;
}

/* Certificate policies matter only if a certificate requires one (RFC 5280, section 4.2.1.11). */
static int check_policies(STACK_OF(X509) * path) {
    STACK_OF(ASN1_OBJECT) * any;
    X509_POLICY_TREE *tree = NULL;
    bool is_constrained = false;
    int is_explicit, result;

    for (int i = 0; i + 1 < sk_X509_num(path); i++)
        is_constrained |= extension_value(sk_X509_value(path, i), NID_policy_constraints) != NULL;
    if (!is_constrained)
        return X509_V_OK;
    any = sk_ASN1_OBJECT_new_null();
    check(any && sk_ASN1_OBJECT_push(any, OBJ_nid2obj(NID_any_policy)) > 0);
    result = X509_policy_check(&tree, &is_explicit, path, any, 0);
    X509_policy_tree_free(tree);
    sk_ASN1_OBJECT_free(any);
    return result == X509_PCY_TREE_VALID ? X509_V_OK : PATH_POLICY_MISSING;
}

/* ---- the search ---- */

struct search {
    STACK_OF(X509) * authorities, *presented;
    struct etcd_purpose purpose;
    STACK_OF(X509) * path; /* so far; it holds no references */
    int signatures;        /* checked so far */
};

/* Whether the path already has this certificate, or a copy with other dates or another issuer. This
 * keeps cycles out of the path. */
static bool is_in_path(STACK_OF(X509) * path, const X509 *candidate) {
    const ASN1_OCTET_STRING *names = extension_value(candidate, NID_subject_alt_name);

    for (int i = 0; i < sk_X509_num(path); i++) {
        const X509 *other = sk_X509_value(path, i);
        const ASN1_OCTET_STRING *others = extension_value(other, NID_subject_alt_name);

        if (is_same_name(X509_get_subject_name(other), X509_get_subject_name(candidate)) &&
            ASN1_STRING_cmp(X509_get0_pubkey_bitstr(other), X509_get0_pubkey_bitstr(candidate)) ==
                0 &&
            (names && others ? ASN1_STRING_cmp(names, others) == 0 : names == others))
            return true;
    }
    return false;
}

static int complete_path(struct search *search);

/* Returns TRUST_UNKNOWN_ISSUER if the candidate has not signed the last certificate of the path. */
static int try_issuer(struct search *search, X509 *candidate, bool is_trusted) {
    int length = sk_X509_num(search->path), error;
    X509 *last = sk_X509_value(search->path, length - 1);

    if (!is_same_name(X509_get_issuer_name(last), X509_get_subject_name(candidate)) ||
        is_in_path(search->path, candidate) || search->signatures++ >= SIGNATURES_MAX)
        return TRUST_UNKNOWN_ISSUER;
    if (!has_supported_key(candidate))
        return PATH_UNSUPPORTED_KEY;
    if (X509_verify(last, X509_get0_pubkey(candidate)) != 1)
        return TRUST_UNKNOWN_ISSUER;
    if (!has_supported_signature(last))
        return PATH_UNSUPPORTED_SIGNATURE;
    error = check_authority(candidate, is_trusted, length - 1)
                ?: check_certificate(candidate, search->purpose, true);
    if (error != X509_V_OK)
        return error;
    check(sk_X509_push(search->path, candidate) > 0);
    /* These checks can take long, so they wait until the certificates are known to be genuine. */
    if (is_trusted)
        error = check_constraints(search->path) ?: check_policies(search->path);
    else
        error = complete_path(search);
    if (error != X509_V_OK)
        sk_X509_pop(search->path);
    return error;
}

/* Tries all possible issuers, depth first. If none completes the path, returns the error of the
 * first issuer that really signed the certificate. */
static int complete_path(struct search *search) {
    int trusted = sk_X509_num(search->authorities), error = TRUST_UNKNOWN_ISSUER;

    for (int i = 0; error != X509_V_OK && i < trusted + MAX(sk_X509_num(search->presented), 0);
         i++) {
        int result = i < trusted
                         ? try_issuer(search, sk_X509_value(search->authorities, i), true)
                         : try_issuer(search, sk_X509_value(search->presented, i - trusted), false);

        if (result == X509_V_OK || error == TRUST_UNKNOWN_ISSUER)
            error = result;
    }
    return error;
}

int etcd_path_verify(const struct trust *trust, X509 *certificate, STACK_OF(X509) * presented,
                     struct etcd_purpose purpose, STACK_OF(X509) * *ret_path) {
    struct search search = {trust->authorities, presented, purpose, sk_X509_new_null(), 0};
    int error = check_certificate(certificate, purpose, false);

    check(search.path && sk_X509_push(search.path, certificate) > 0);
    for (int i = 0; error == X509_V_OK && i < sk_X509_num(presented); i++)
        if (check_form(sk_X509_value(presented, i)) == PATH_MALFORMED)
            error = PATH_MALFORMED;
    if (error == X509_V_OK && !certificates_contain(trust->authorities, certificate))
        error = complete_path(&search);
    if (error == X509_V_OK && trust_revokes(trust, search.path))
        error = X509_V_ERR_CERT_REVOKED;
    if (ret_path)
        check((*ret_path = X509_chain_up_ref(search.path)));
    sk_X509_free(search.path);
    ERR_clear_error();
    return error;
}
