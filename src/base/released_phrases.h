/*
 * Phrases that released versions of raftkv search for in order to recognize a message. Rewording
 * one would break only clusters of mixed versions and existing files, which is easy to miss. A test
 * therefore checks their literal text. Do not add phrases: if a program must recognize a message,
 * send an enum value with it.
 */
#pragma once

/* Releases up to 0.6.0 use these two phrases instead of the enum RepairReason.
 * CAUSE_EMPTY_DIRECTORY is the cause of a repair, and begins the text of that repair's alarm.
 * HAS_LATER_WRITES follows a member's name in the text of the alarm repair-blocked. */
#define CAUSE_EMPTY_DIRECTORY "the data directory is empty"
#define HAS_LATER_WRITES "has writes that this node lacks"

/* MemberStatus.error of a member that is connected, and so may merely be slow. */
#define HEALTH_ANSWER_IS_LATE "it did not answer in time"
/* MemberStatus.not_ready of a member that runs with a damaged file of keys or values. */
#define HEALTH_KEYS_UNREADABLE "some keys cannot be read, because a file is damaged"
/* Begins a problem or warning about a setting that should be the same on all members. */
#define HEALTH_SETTINGS_DIFFER "the members have different "

/* Begins the reason for a gap in an archive if a clock caused it. An archiver stores the node's
 * error message as that reason (docs/internals/disk-format.md). */
#define CLOCK_WAS_SET "The cluster's clock was set"
/* Ends the message of a D-Bus error if the request may still take effect. */
#define BUS_OUTCOME_UNKNOWN " The outcome is unknown: the write may or may not take effect."
/* Up to release 0.8.0, a node quotes the refusal of a retry after these words. */
#define RETRY_FAILED "The retry failed: "
/* Begins the error message for a kind of request that the node is too old to know. */
#define REQUEST_HAS_NO_BODY "The request has no body "
/* Releases before 0.3.0 refuse a host name with these words too. */
#define NAME_REFUSED "The peer sent a node name that is not allowed."
