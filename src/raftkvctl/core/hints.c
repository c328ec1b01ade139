/*
 * Hints name raftkvctl's commands and options, so they are not part of the nodes' error messages,
 * which all clients get. The hint for a failed connection is selected by its fault. That for a
 * node's error is selected by a substring of the message, because an error from D-Bus or from a
 * node of 0.13.0 has nothing more precise. tests/cluster/cli/test_hints.py provokes the errors.
 */
#include "raftkvctl/core/hints.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cluster/alarm.h"
#include "base/memory.h"
#include "base/shell.h"
#include "base/user_name.h"
#include "proto/health.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/transport/route.h"
#include "tls/certificates/files.h"

#define SEE_CERTIFICATES \
    "To get one, see \"raftkvctl help invite\" or \"raftkvctl help certificate\"."
#define GET_CERTIFICATE_WITH(command) \
    SEE_CERTIFICATES " On a node from init or join, root can run " command "."
#define GET_CERTIFICATE GET_CERTIFICATE_WITH("\"raftkvctl invite --user=admin | raftkvctl join -\"")
#define REPLACE_CERTIFICATE GET_CERTIFICATE_WITH(REPLACE_ADMIN_CERTIFICATE)
#define SEE_ROLES "See \"raftkvctl whoami\" for your roles, and \"raftkvctl help role\"."
#define USE_CLIENT_PORT                                                                          \
    "Check that the endpoint is the node's client port (ListenClients=, usually 4711), and not " \
    "its "
#define REPLACE_MEMBER "stop it, remove it, move its data directory away, and add it again."

/* A row in a table of hints. The first row that matches an error is used. */
struct hint {
    enum error_code code;
    const char *part; /* a substring of the error message */
    const char *text;
};

static const struct hint of_errors[] = {
    {ERROR_UNAUTHENTICATED, "this port requires TLS",
     "Put ca.crt, and your certificate and key, in ~/.config/raftkv or "
     "$RAFTKV_TLS, or use --cacert, --cert and --key. " GET_CERTIFICATE},
    {ERROR_UNAUTHENTICATED, "There is no user ",
     "The name in your certificate is not a user. An administrator can add it with \"raftkvctl "
     "user set NAME ROLE\"; on a node's machine, root can with --bus=system --node=NODE."},
    {ERROR_UNAUTHENTICATED, "log in with a password",
     "Use --user=NAME, or set User= in raftkv-client.conf(5)."},
    {ERROR_UNAUTHENTICATED, "does not belong to one",
     "An administrator can assign it with \"raftkvctl user set NAME ROLE --account=ID\"."},
    {ERROR_UNAUTHENTICATED, "Invalid user name or password",
     "To set a new password, run \"raftkvctl --bus=system --node=NODE user password NAME\" as root "
     "on a node's machine."},
    {ERROR_PERMISSION_DENIED, " may not read ", SEE_ROLES},
    {ERROR_PERMISSION_DENIED, " may not write ", SEE_ROLES},
    {ERROR_PERMISSION_DENIED, "is not an administrator", SEE_ROLES},
    {ERROR_PERMISSION_DENIED, "polkit", "Run the command as root, or connect with --endpoints=."},
    {ERROR_PERMISSION_DENIED, "interactive authentication",
     "Run the command as root, or connect with --endpoints=."},
    {ERROR_ALREADY_EXISTS, "is in use by member",
     "See \"raftkvctl member list\". To replace that member, run \"raftkvctl member remove NAME\" "
     "first."},
    {ERROR_NO_LEADER, "No leader was",
     "A majority of the voters must be running and connected. See \"raftkvctl "
     "status\". " SEE_RECOVERY},
    {ERROR_WOULD_LOSE_QUORUM, "with a working disk",
     "Fix the disks of the voters with disk-slow or no-space in \"raftkvctl status\", or remove "
     "those first. If a voter is catching up, try again later."},
    {ERROR_WOULD_LOSE_QUORUM, "are responding",
     "Start the voters that do not answer in \"raftkvctl status\", or remove those first."},
    {ERROR_CONFIGURATION_CONFLICT, "",
     "The members have changed. Check \"raftkvctl member list\", and use its configuration index."},
    {ERROR_NO_SPACE, "exceed the quota",
     "Delete keys, or raise QuotaBytes=. \"raftkvctl usage\" shows which keys are large."},
    {ERROR_NO_SPACE, "",
     "\"raftkvctl status\" shows whose disk is full, and \"raftkvctl usage\" which keys are "
     "large."},
    {0},
};

static const char *const of_faults[CONNECT_FAULT_COUNT] = {
    [CONNECT_NEEDS_CERTIFICATE] =
        "Put your certificate and key (tls.crt, tls.key) next to ca.crt. " GET_CERTIFICATE,
    [CONNECT_SERVER_WITHOUT_TLS] = "You have a ca.crt, but the node does not use TLS. Restart it "
                                   "if it has a certificate by now, "
                                   "or set RAFTKV_TLS=no.",
    [CONNECT_SERVER_UNTRUSTED] = "Your ca.crt lacks the node's CA. Check the endpoint, or get the "
                                 "cluster's ca.crt. If the CA "
                                 "was replaced, you need a new invitation.",
    [CONNECT_SERVER_EXPIRED] = "Check the clocks. If the CA from init has expired, run \"raftkvctl "
                               "certificate rotate\" as "
                               "root on each member.",
    [CONNECT_SERVER_MISNAMED] =
        "Connect with a name or address that the node's certificate lists. \"raftkvctl certificate "
        "show\" prints them.",
    [CONNECT_CLIENT_UNTRUSTED] = "You need a certificate from this cluster's CA. " GET_CERTIFICATE,
    [CONNECT_CLIENT_EXPIRED] =
        "You need a new certificate; root on a node's machine can run \"raftkvctl certificate "
        "renew\". " REPLACE_CERTIFICATE,
    [CONNECT_CLIENT_REVOKED] = "You need a new certificate. " REPLACE_CERTIFICATE,
    [CONNECT_CLIENT_REJECTED] = USE_CLIENT_PORT
    "peer port. Your certificate may also not be valid yet, so check the clocks. If it was "
    "issued while a clock was ahead, you need a new one, as from a new invitation.",
    [CONNECT_SERVER_NOT_OF_TOKEN] =
        "If the CA was replaced after the token was created, you need a new invitation.",
    [CONNECT_CLOSED] = "The node may have stopped. " USE_CLIENT_PORT "peer port.",
    [CONNECT_INVALID_RESPONSE] = USE_CLIENT_PORT "etcd, peer or metrics port.",
    [CONNECT_REFUSED] =
        "Nothing listens there. Check that the node is running, and its ListenClients=.",
    [CONNECT_NO_ANSWER] = "Check that the machine is up, and that no firewall blocks the port.",
    [CONNECT_UNKNOWN_HOST] = "Check the host name.",
    [CONNECT_NOT_ON_BUS] =
        "Check that the node is running. \"busctl list\" shows it as org.raftkv1.NAME.",
};

static const char *const of_alarms[ALARM_COUNT] = {
    [ALARM_DATA_DIFFERS] =
        "The member's data differs from that of the others. Run \"raftkvctl verify\". If it still "
        "differs and does not repair itself, " REPLACE_MEMBER,
    [ALARM_FILE_DAMAGED] =
        "The member's journal names the file. Unless it repairs itself, " REPLACE_MEMBER,
    [ALARM_REPAIR_BLOCKED] = "The member's journal says what its repair waits for.",
    [ALARM_REPAIRING] = "The member is getting its data from the others. No action is needed.",
    [ALARM_REPAIRED] = "Check the member's disk, memory and kernel log, unless its data was only "
                       "out of date. The alarm ends after a day.",
    [ALARM_DISK_SLOW] = "Check the member's storage and its kernel log.",
    [ALARM_QUOTA_REACHED] = "Delete keys, or raise QuotaBytes=; see \"raftkvctl usage\".",
    [ALARM_QUOTA_NEAR] = "Find out which keys grow with \"raftkvctl usage\", or raise QuotaBytes=.",
    [ALARM_NO_SPACE] =
        "Free some space on the member's disk, or delete keys; see \"raftkvctl usage\".",
    [ALARM_CERTIFICATE_ENDS] =
        "Check the member's clock. If the CA expires, replace it with \"raftkvctl certificate "
        "rotate\", or by hand if it is "
        "not from init. Otherwise renew the certificate that the node's journal names, and reload "
        "the node.",
    [ALARM_NO_SPACE_FOR_SNAPSHOT] =
        "Free enough space on the member's disk for a second copy of the data.",
    [ALARM_OTHER_CLUSTER] = "Two clusters may be accepting writes. Stop the nodes of the one that "
                            "you do not want to keep, and let them join the other.",
    [ALARM_WRITES_LOST] = "Disk images were restored, and this member has kept later writes. "
                          "\"raftkvctl health\" shows the commands that bring them back.",
    [ALARM_OLD_CA_TRUSTED] = "Repeat \"raftkvctl certificate rotate\". If you have replaced the CA "
                             "by hand, remove the old one from the node's ca.crt, and reload it.",
    [ALARM_OVERLOADED] = "Find the source of the large reads with \"raftkvctl clients\".",
};

static const char *find_hint(enum error_code code, const char *message) {
    for (const struct hint *hint = of_errors; hint->text; hint++)
        if (hint->code == code && strstr(message, hint->part))
            return hint->text;
    return NULL;
}

static void print_hint(FILE *file, const char *text) {
    if (text)
        fprintf(file, "raftkvctl: hint: %s\n", text);
}

void hint_for_error(FILE *file, enum error_code code, enum connect_fault fault,
                    const char *message) {
    const bool may_be_wrong_port =
        code == ERROR_UNAVAILABLE && (fault == CONNECT_CLOSED || fault == CONNECT_INVALID_RESPONSE);

    print_hint(file, may_be_wrong_port ? of_faults[fault] : find_hint(code, message));
}

bool hint_needs_new_certificate(enum connect_fault fault) {
    return fault == CONNECT_CLIENT_UNTRUSTED || fault == CONNECT_CLIENT_EXPIRED ||
           fault == CONNECT_CLIENT_REVOKED;
}

/* Prints a hint on getting a new certificate, unless the user is admin, and returns whether it did.
 * The hints in of_faults[] tell how to replace admin's certificate, which does not help another
 * user. */
static bool print_hint_for_user(FILE *file, enum connect_fault fault,
                                const struct tls_choice *tls) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    struct machine_terms machine;
    _cleanup_free_ char *directory = tls_directory_of_user(tls), *name = NULL, *place = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    if (!directory || certificate_load(directory, &certificate, &ignored) != 0) {
        fputs(
            "raftkvctl: hint: You need a new certificate from this cluster's CA. " SEE_CERTIFICATES
            "\n",
            file);
        return true;
    }
    certificate_summarize(certificate, &summary);
    machine = certificate_terms(certificate, 0).machine;
    if (fault == CONNECT_CLIENT_REVOKED && machine.node[0])
        fprintf(file,
                "raftkvctl: hint: Your certificate is that of root on %s. If that member was "
                "removed, so was its access.\n",
                machine.node);
    if (strcmp(summary.identity.name, ADMINISTRATOR) == 0)
        return false;
    name = shell_word(summary.identity.name);
    place = shell_word(directory);
    fprintf(file,
            "raftkvctl: hint: You need a new certificate from this cluster's CA. Ask an "
            "administrator to run \"raftkvctl invite --user=%s\", and run \"raftkvctl join --force "
            "--directory=%s\" here. Without invitations, see \"raftkvctl help "
            "certificate\".\n",
            name, place);
    return true;
}

/* Prints a hint if a node has refused a certificate as expired that is still valid here. */
static void print_hint_for_clock(FILE *file, const struct tls_choice *tls) {
    _cleanup_free_ char *directory = tls_directory_of_user(tls);
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    if (directory && certificate_load(directory, &certificate, &ignored) == 0 &&
        wall_span_has(certificate_validity(certificate), time(NULL)))
        fprintf(file,
                "raftkvctl: hint: By this machine's clock, your certificate is valid until %s. "
                "Check the clocks first.\n",
                certificate_time(certificate_validity(certificate).until).text);
}

void hint_for_unreachable(FILE *file, enum connect_fault fault, const char *message,
                          const char *origin, const struct tls_choice *tls) {
    const bool is_of_tls = fault != CONNECT_FAULT_NONE && fault < CONNECT_CLOSED;
    const char *hint = is_of_tls ? of_faults[fault] : find_hint(ERROR_UNAUTHENTICATED, message);

    if (fault == CONNECT_CLIENT_EXPIRED)
        print_hint_for_clock(file, tls);
    if (origin && strcmp(origin, ORIGIN_REMOVED) == 0) {
        print_hint(file, origin);
        return;
    }
    if (hint_needs_new_certificate(fault) && print_hint_for_user(file, fault, tls))
        return;
    if (hint) {
        print_hint(file, hint);
        return;
    }
    /* It depends on timing whether a wrong port fails the request, or already the search. */
    print_hint(file, of_faults[fault]);
    print_hint(file, origin);
}

char *hint_for_prefix(const char *command, const char *key) {
    size_t length = strlen(key);
    _cleanup_free_ char *prefix = NULL, *rest = NULL, *line = NULL;

    if (length == 0 || !strchr("/*", key[length - 1]) || strcmp(key, "*") == 0 ||
        !isatty(STDERR_FILENO))
        return xstrdup("");
    prefix = shell_word_of_bytes(
        (struct bytes){(const uint8_t *)key, length - (key[length - 1] == '*')});
    rest = xasprintf("%s%s",
                     strcmp(command, "list") != 0 ? "--prefix="
                     : *key == '-'                ? "-- "
                                                  : "",
                     prefix);
    line = suggestion(command, rest);
    return xasprintf("raftkvctl: hint: %s For all keys with that prefix, use \"%s\".\n",
                     key[length - 1] == '*' ? "\"*\" is not a wildcard."
                                            : "The argument names a single key.",
                     line);
}

static bool any_member_has(const Raftkv__V1__StatusResponse *status, enum alarm alarm) {
    for (size_t i = 0; i < status->n_members; i++)
        if (health_has_alarm(status->members[i], alarm))
            return true;
    return health_has_alarm(status->self, alarm);
}

/* Whether any voter may still have all the data. A voter qualifies if it has neither `alarm` nor
 * the alarm repair-blocked, which means that it lacks some data. A voter that does not answer
 * qualifies too. */
static bool has_intact_voter(const Raftkv__V1__StatusResponse *status, enum alarm alarm) {
    for (size_t i = 0; i < status->n_members; i++)
        if (status->members[i]->role == RAFTKV__V1__ROLE__ROLE_VOTER &&
            !health_has_alarm(status->members[i], alarm) &&
            !health_has_alarm(status->members[i], ALARM_REPAIR_BLOCKED))
            return true;
    return false;
}

static const char *advice_for(const Raftkv__V1__StatusResponse *status, enum alarm alarm) {
    if (alarm != ALARM_FILE_DAMAGED || has_intact_voter(status, alarm))
        return of_alarms[alarm];
    return "The member's journal names the file. No voter is known to be intact, so keep the data "
           "directory, and take a backup now. If that fails, stop the member, run \"raftkvd "
           "--salvage=FILE DATA-DIR\", and restore FILE.";
}

void hints_for_alarms(FILE *file, size_t line_width, const Raftkv__V1__StatusResponse *status) {
    for (enum alarm alarm = 0; alarm < ALARM_COUNT; alarm++)
        if (any_member_has(status, alarm))
            text_print_wrapped(file, line_width, "raftkvctl: hint: Alarm %s: %s", alarm_name(alarm),
                               advice_for(status, alarm));
}

void hint_for_lost_majority(FILE *file, const Raftkv__V1__StatusResponse *status) {
    size_t voters = 0, answering = 0;

    for (size_t i = 0; i < status->n_members; i++) {
        bool is_voter = status->members[i]->role == RAFTKV__V1__ROLE__ROLE_VOTER;

        voters += is_voter;
        answering += is_voter && status->members[i]->answers;
    }
    if (voters > 0 && answering <= voters / 2)
        fputs("raftkvctl: hint: " SEE_RECOVERY "\n", file);
}
