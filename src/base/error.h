/*
 * base: what every room shares and no room owns: errors, checks, addresses and checksums. It
 * knows nothing of raft or keys and calls only libc.
 *
 * Errors. A function that can fail returns 0, a negative errno (unexpected; forwarded unchanged;
 * what it returns in ret_ arguments is untouched), or, where its comment says so, a positive enum
 * error_code: an outcome that the caller must handle and that a user may get to see.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* The numbers are those of raftkv.v1.ErrorCode (proto/raftkv.proto); the service asserts that they
 * agree. */
enum error_code {
    ERROR_OK = 0,
    ERROR_INVALID_ARGUMENT = 1,
    ERROR_NOT_FOUND = 2,
    ERROR_ALREADY_EXISTS = 3,
    ERROR_COMPARE_FAILED = 4,
    ERROR_NO_LEADER = 5,
    ERROR_NOT_LEADER = 6,
    ERROR_TIMEOUT = 7,
    ERROR_TOO_LARGE = 8,
    ERROR_BUSY = 9,
    ERROR_NO_SPACE = 10,
    ERROR_COMPACTED = 11,
    ERROR_UNAVAILABLE = 12,
    ERROR_UNAUTHENTICATED = 13,
    ERROR_PERMISSION_DENIED = 14,
    ERROR_CONFIGURATION_CONFLICT = 15,
    ERROR_WOULD_LOSE_QUORUM = 16,
    ERROR_UNSUPPORTED = 17,
    ERROR_INTERNAL = 18,
    ERROR_SESSION_ENDED = 19,
    ERROR_CODE_COUNT
};

/* The CamelCase name ("NotFound"): the last part of the D-Bus error name, and what raftkvctl
 * prints. */
const char *error_name(enum error_code code);

/* The exit status of raftkvctl for an error from a node: 10 + code. (1: other failures, 2: wrong
 * usage.) */
int error_exit_status(enum error_code code);
/* The exit status of any program that has left out a part of its job, or left it to the user. */
enum { EXIT_STATUS_INCOMPLETE = 7 };

/* What a data directory has lost, the worst last. The numbers are stored, and sent to peers. */
enum damage {
    DAMAGE_NONE,
    DAMAGE_STATE,
    DAMAGE_MEMBER, /* the log, the vote or the identity */
};

/* Why a client cannot use a server, as far as the remedies differ. The most telling fault comes
 * first. The numbers are neither stored nor sent. */
enum connect_fault : unsigned char {
    CONNECT_FAULT_NONE,
    /* TLS has failed. */
    CONNECT_NEEDS_CERTIFICATE,
    CONNECT_SERVER_WITHOUT_TLS,
    CONNECT_SERVER_UNTRUSTED,
    CONNECT_SERVER_EXPIRED, /* its certificate, or its CA */
    CONNECT_SERVER_MISNAMED,
    CONNECT_CLIENT_UNTRUSTED,
    CONNECT_CLIENT_EXPIRED,
    CONNECT_CLIENT_REVOKED,
    CONNECT_CLIENT_REJECTED, /* its certificate, for another reason */
    CONNECT_SERVER_NOT_OF_TOKEN,
    /* The server does not speak the protocol, or has stopped. */
    CONNECT_CLOSED,
    CONNECT_INVALID_RESPONSE,
    /* No server was reached. */
    CONNECT_REFUSED,
    CONNECT_NO_ANSWER,
    CONNECT_UNKNOWN_HOST,
    CONNECT_NOT_ON_BUS,
    CONNECT_FAULT_COUNT,
};

/* `error` is the negative errno of a socket. */
enum connect_fault connect_fault_of_errno(int error);

/* A failure with its explanation, for a person. */
struct failure {
    enum error_code code;
    unsigned reason;      /* a raftkv.v1.ErrorReason, or 0 */
    bool outcome_unknown; /* the write may or may not take effect */
    enum connect_fault fault;
    enum damage damage;   /* why a data directory cannot be opened */
    unsigned advice_at;   /* where the advice follows the cause in the message; 0: it has none */
    char message[512];    /* one sentence: what was wrong, where, and what is allowed */
};

/* Fills *f (which may be NULL) and returns code. Text that does not fit is cut off. */
int failure_set(struct failure *f, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds the damage to *f (which may be NULL), after failure_set() has returned code. Returns code.
 */
int failure_damage(struct failure *f, enum damage damage, int code);
/* Both at once. The message is the cause, which has no full stop, followed by the advice. */
int failure_set_damage(struct failure *f, enum error_code code, enum damage damage,
                       const char *advice, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
