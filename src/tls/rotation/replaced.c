#include "tls/rotation/replaced.h"

#include "tls/certificates/crl.h"

int replaced_load(const char *directory, struct trust *replaced, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_REPLACED);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    return certificates_load(path, &replaced->authorities, &text, failure)
               ?: in_file(path, crls_from_pem(buffer_bytes(&text), &replaced->crls, failure),
                          failure);
}

int replaced_add(const char *directory, enum certificate_kind kind, X509 *authority,
                 struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_REPLACED);
    _cleanup_(certificates_free) STACK_OF(X509) *known = NULL;
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificates_load(path, &known, &text, failure) ?: crls_load(directory, &crls, failure);

    if (r != 0 || certificates_contain(known, authority))
        return r;
    certificate_to_pem(authority, &text);
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        if (crl_is_signed_by(sk_X509_CRL_value(crls, i), authority))
            crl_to_pem(sk_X509_CRL_value(crls, i), &text);
    return certificate_file_write(directory, FILE_REPLACED, kind, &text, true, failure);
}
