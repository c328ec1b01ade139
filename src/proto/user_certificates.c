#include "proto/user_certificates.h"

#include <stdlib.h>

#include "proto/bytes.h"

typedef Raftkv__V1__UserCertificate Certificate;

Certificate user_certificate_of(const struct certificate_id *id) {
    Certificate certificate;

    raftkv__v1__user_certificate__init(&certificate);
    certificate.invitation = id->invitation;
    certificate.issued = id->first_issued;
    if (id->first_issued > 0)
        certificate.serial = bytes_field(id->serial, sizeof id->serial);
    return certificate;
}

Certificate user_certificate_of_invitation(const Raftkv__V1__Invitation *invitation) {
    Certificate certificate;

    raftkv__v1__user_certificate__init(&certificate);
    certificate.invitation = invitation->id;
    certificate.issued = invitation->used;
    return certificate;
}

int user_certificate_compare(const Certificate *a, const Certificate *b) {
    if (a->invitation != b->invitation)
        return a->invitation < b->invitation ? -1 : 1;
    return a->invitation > 0 ? 0 : bytes_compare(bytes_in(a->serial), bytes_in(b->serial));
}

static int compare_element(const void *wanted, const void *element) {
    return user_certificate_compare(wanted, *(Certificate *const *)element);
}

Certificate *user_certificate_find(const Raftkv__V1__User *user, const Certificate *wanted) {
    Certificate **found;

    if (user->n_certificates == 0)
        return NULL;
    found = bsearch(wanted, user->certificates, user->n_certificates, sizeof(Certificate *),
                    compare_element);
    return found ? *found : NULL;
}

bool user_certificate_is_revoked(const Raftkv__V1__User *user, const Certificate *certificate) {
    const Certificate *recorded = user_certificate_find(user, certificate);

    return (recorded && recorded->revoked > 0) ||
           (certificate->issued > 0 && certificate->issued <= user->revoked_until);
}

bool user_has_revocations(const Raftkv__V1__User *user) {
    for (size_t i = 0; i < user->n_certificates; i++)
        if (user->certificates[i]->revoked > 0)
            return true;
    return user->revoked_until > 0;
}

void certificates_collect_revoked(Certificate *const *certificates, size_t count,
                                  struct buffer *set) {
    for (size_t i = 0; i < count; i++)
        if (certificates[i]->revoked > 0 && certificates[i]->serial.len == CERTIFICATE_SERIAL_SIZE)
            revoked_set_add(set, certificates[i]->serial.data, certificates[i]->revoked);
}

void user_collect_revoked(const Raftkv__V1__User *user, user_serial_function *serial_of_user,
                          struct buffer *set) {
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    certificates_collect_revoked(user->certificates, user->n_certificates, set);
    if (user->revoked_until == 0)
        return;
    serial_of_user(user->name, serial);
    revoked_set_add(set, serial, user->revoked_until);
}

Certificate **certificates_of_revoked_set(const struct buffer *set) {
    size_t count = revoked_set_count(set);
    Certificate **list = xcalloc(count, sizeof(Certificate *) + sizeof(Certificate));
    Certificate *certificates = (void *)(list + count);

    for (size_t i = 0; i < count; i++) {
        raftkv__v1__user_certificate__init(list[i] = &certificates[i]);
        list[i]->serial = bytes_field(revoked_set_at(set, i)->serial, CERTIFICATE_SERIAL_SIZE);
        list[i]->revoked = revoked_set_at(set, i)->date;
    }
    return list;
}
