#include "service/auth/audit.h"

#include <stdio.h>
#include <string.h>

#include "base/message_ids.h"
#include "service/auth/auth.h"
#include "service/auth/rights.h"
#include "service/core/core.h"

struct audit_name audit_name_of(const struct service *service, const struct asker *asker) {
    const struct kv_user *user = rights_find_user(service->access, asker);
    struct audit_name name = {"nobody"};

    if (asker->machine)
        return (struct audit_name){"root"};
    if (user || asker->user[0])
        snprintf(name.text, sizeof name.text, "%s", user ? user->stored->user->name : asker->user);
    else if (asker->account > 0)
        snprintf(name.text, sizeof name.text, "account %u", asker->account);
    return name;
}

static void add_fields(const struct service *service, const struct audit_name *user,
                       const char *request, struct journal_event *event) {
    member_event(event, service->member, NULL);
    journal_field(event, "RAFTKV_USER=%s", user->text);
    journal_field(event, "RAFTKV_REQUEST=%s", request);
}

static void log_refusal(struct service *service, const struct asker *asker, const char *request,
                        enum error_code code, const char *reason) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_REQUEST_REFUSED);
    const struct audit_name user = audit_name_of(service, asker);

    add_fields(service, &user, request, &event);
    journal_field(&event, "RAFTKV_PEER=%s", asker->address);
    complain(reason ? &service->auth->denials : &service->auth->complaints,
             service->host->now(service->host), &event, "Refused request %s by %s%s%s: %s.%s%s",
             request, user.text, asker->address[0] ? " from " : "", asker->address,
             error_name(code), reason ? " " : "", reason ?: "");
}

void audit_refusal(struct service *service, const struct asker *asker, const char *request,
                   enum error_code code) {
    log_refusal(service, asker, request, code, NULL);
}

void audit_failure(struct service *service, const struct asker *asker, const char *request,
                   const struct failure *failure) {
    /* NotFound stands for another user's lease. */
    log_refusal(service, asker, request,
                failure->code == ERROR_NOT_FOUND ? ERROR_PERMISSION_DENIED : failure->code,
                failure->code == ERROR_PERMISSION_DENIED ? failure->message : NULL);
}

static const char *change_name(const struct call *call) {
    static const char *const edits[] = {
        [EDIT(ENABLE)] = "enable-auth",
        [EDIT(DISABLE)] = "disable-auth",
        [EDIT(ADD_ROLE)] = "add-role",
        [EDIT(DELETE_ROLE)] = "delete-role",
        [EDIT(GRANT_PERMISSION)] = "grant-permission",
        [EDIT(REVOKE_PERMISSION)] = "revoke-permission",
        [EDIT(GRANT_ROLE)] = "grant-role",
        [EDIT(REVOKE_ROLE)] = "revoke-role",
    };

    if (call->request->body_case == RAFTKV__V1__REQUEST__BODY_UPDATE_CERTIFICATES)
        return call->request->update_certificates->certificate ? "revoke-certificate"
                                                               : "revoke-all-certificates";
    return call->request->body_case == RAFTKV__V1__REQUEST__BODY_EDIT_ACCESS
               ? edits[call->request->edit_access->edit]
               : call->kind->name;
}

static void log_change(const struct call *call, const char *subject, struct journal_event *event) {
    const struct audit_name user = audit_name_of(call->service, &call->caller.asker);

    add_fields(call->service, &user, call->kind->name, event);
    journal_field(event, "RAFTKV_SUBJECT=%s", subject);
    journal_with(LOG_NOTICE, event->fields, "Request by %s: %s%s%s.", user.text, change_name(call),
                 *subject ? " " : "", subject);
}

void audit_access(const struct call *call, const char *subject) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_ACCESS_CHANGED);

    log_change(call, subject, &event);
}

void audit_request(const struct call *call, const char *subject) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CHANGE_REQUESTED);

    /* Skip a join that AllowJoin= permits. It is not a user's request, and is logged with another
     * message. */
    if (!call->caller.door || strcmp(call->caller.door, DOOR_JOIN) != 0)
        log_change(call, subject, &event);
}
