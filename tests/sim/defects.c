#include "defects.h"

#include <stdio.h>
#include <string.h>

#include "base/defect.h"

#ifdef RAFTKV_DEFECTS
enum defect defect_chosen;

static const char *const defect_names[DEFECT_COUNT] = {
    [DEFECT_ACKNOWLEDGE_BEFORE_FLUSH] = "acknowledge-before-flush",
    [DEFECT_VOTE_NOT_SYNCED] = "vote-not-synced",
    [DEFECT_FORMED_WITHOUT_MAJORITY] = "formed-without-majority",
    [DEFECT_FORMATION_FORGOTTEN] = "formation-forgotten",
    [DEFECT_TOKEN_IGNORED] = "token-ignored",
    [DEFECT_OFFERED_NAME_FORGOTTEN] = "offered-name-forgotten",
    [DEFECT_RESTORED_DATA_NOT_COMPARED] = "restored-data-not-compared",
    [DEFECT_CHANGES_READ_STALE] = "changes-read-stale",
    [DEFECT_NEWCOMER_VOTES_AT_ONCE] = "newcomer-votes-at-once",
    [DEFECT_QUOTA_REFUSES_SHRINKING] = "quota-refuses-shrinking",
    [DEFECT_UNCONFIRMED_TIME_COUNTS] = "unconfirmed-time-counts",
    [DEFECT_STALE_READ] = "stale-read",
    [DEFECT_WATCH_SKIPS_AT_THE_SWITCH] = "watch-skips-at-the-switch",
    [DEFECT_WATCH_SILENT_WITHOUT_LEADER] = "watch-silent-without-leader",
    [DEFECT_SHARED_SLICE_LACKS_KEYS] = "shared-slice-lacks-keys",
    [DEFECT_APPLY_ABOVE_DURABLE] = "apply-above-durable",
    [DEFECT_SKIP_BARRIER] = "skip-barrier",
    [DEFECT_CHANGE_IN_THE_MIDDLE] = "change-in-the-middle",
    [DEFECT_WIPED_UNDER_OLD_ID] = "wiped-under-old-id",
    [DEFECT_LOST_TRUNCATE] = "lost-truncate",
    [DEFECT_TORN_TAIL_ACCEPTED] = "torn-tail-accepted",
    [DEFECT_REMOVED_COUNTS] = "removed-counts",
    [DEFECT_WRITE_SENT_TWICE] = "write-sent-twice",
    [DEFECT_WRITE_DEFERRED_LIKE_A_READ] = "write-deferred-like-a-read",
    [DEFECT_LOST_SECOND_CHANGE] = "lost-second-change",
    [DEFECT_REPLACED_MEMBER_LOCKED_OUT] = "replaced-member-locked-out",
    [DEFECT_SWITCH_NOT_ATOMIC] = "switch-not-atomic",
    [DEFECT_VIEW_SEES_LATER_WRITES] = "view-sees-later-writes",
    [DEFECT_VIEW_IGNORES_PINS] = "view-ignores-pins",
    [DEFECT_READER_GETS_OLD_VIEW] = "reader-gets-old-view",
    [DEFECT_CUT_BEFORE_FLUSH] = "cut-before-flush",
    [DEFECT_LOG_NOT_RESET] = "log-not-reset",
    [DEFECT_CUT_UNDER_STREAM] = "cut-under-stream",
    [DEFECT_DAMAGE_ACCEPTED] = "damage-accepted",
    [DEFECT_MANIFEST_BEFORE_FILES] = "manifest-before-files",
    [DEFECT_SCRUB_IGNORES_PAGES] = "scrub-ignores-pages",
    [DEFECT_DAMAGE_FORGOTTEN] = "damage-forgotten",
    [DEFECT_FAREWELL_TO_ALL] = "farewell-to-all",
    [DEFECT_LOST_ANSWER_AWAITED] = "lost-answer-awaited",
    [DEFECT_LEASE_IDS_REPEAT] = "lease-ids-repeat",
    [DEFECT_CACHE_WITHOUT_LIMIT] = "cache-without-limit",
    [DEFECT_WINDOW_WITHOUT_LIMIT] = "window-without-limit",
    [DEFECT_ONE_LINK_DEPOSES] = "one-link-deposes",
    [DEFECT_HEARTBEAT_BEHIND_ENTRIES] = "heartbeat-behind-entries",
    [DEFECT_EARLIER_ROUND_CONFIRMS] = "earlier-round-confirms",
    [DEFECT_PARTS_OF_MESSAGES_IGNORED] = "parts-of-messages-ignored",
    [DEFECT_RESTARTED_LEADER_AWAITED] = "restarted-leader-awaited",
    [DEFECT_ENTRIES_SENT_AGAIN] = "entries-sent-again",
    [DEFECT_CHUNKS_SENT_AGAIN] = "chunks-sent-again",
    [DEFECT_HUNG_LEADER_STAYS] = "hung-leader-stays",
    [DEFECT_DIFFERING_LEADER_STAYS] = "differing-leader-stays",
    [DEFECT_AVOIDING_LEADER_STAYS] = "avoiding-leader-stays",
    [DEFECT_SLOW_DISKS_CIRCLE] = "slow-disks-circle",
    [DEFECT_COPY_TAKES_PART] = "copy-takes-part",
    [DEFECT_SECOND_CLUSTER_SERVES] = "second-cluster-serves",
    [DEFECT_OTHER_CLUSTER_UNNOTICED] = "other-cluster-unnoticed",
    [DEFECT_LAST_BACKUP_NOT_SHARED] = "last-backup-not-shared",
    [DEFECT_READ_INDEX_WITHOUT_ROUND] = "read-index-without-round",
    [DEFECT_RUNS_FORGOTTEN] = "runs-forgotten",
    [DEFECT_TERM_IDS_IGNORED] = "term-ids-ignored",
    [DEFECT_LINEAGE_FORGOTTEN] = "lineage-forgotten",
    [DEFECT_DIVERGED_LEADER_FOLLOWED] = "diverged-leader-followed",
    [DEFECT_DIVERGED_CANDIDATE_ELECTED] = "diverged-candidate-elected",
    [DEFECT_OLDER_IMAGE_ELECTED] = "older-image-elected",
    [DEFECT_IMAGES_REFUSE_EACH_OTHER] = "images-refuse-each-other",
    [DEFECT_MISSING_VOTER_IGNORED] = "missing-voter-ignored",
    [DEFECT_SCRAPE_WAITS_FOR_DISK] = "scrape-waits-for-disk",
    [DEFECT_TRANSACTION_IN_PART] = "transaction-in-part",
    [DEFECT_RANGE_END_INCLUDED] = "range-end-included",
    [DEFECT_SLICE_READS_LATEST] = "slice-reads-latest",
    [DEFECT_HOLD_IGNORED] = "hold-ignored",
    [DEFECT_STREAM_NOT_PINNED] = "stream-not-pinned",
    [DEFECT_WRITES_IN_ORDER_OF_ARRIVAL] = "writes-in-order-of-arrival",
    [DEFECT_NESTED_COMPARE_AFTER_WRITES] = "nested-compare-after-writes",
    [DEFECT_ABSENCE_MISSES_DELETED_KEY] = "absence-misses-deleted-key",
    [DEFECT_LEASE_KEPT_BY_ITS_OLD_END] = "lease-kept-by-its-old-end",
    [DEFECT_RENEWAL_WITHOUT_ROUND] = "renewal-without-round",
    [DEFECT_RENEWAL_KEEPS_SAVED_EXPIRY] = "renewal-keeps-saved-expiry",
    [DEFECT_ANSWERS_NOT_IN_SNAPSHOTS] = "answers-not-in-snapshots",
    [DEFECT_HISTORY_NOT_IN_SNAPSHOTS] = "history-not-in-snapshots",
    [DEFECT_TIME_RUNS_BACKWARDS] = "time-runs-backwards",
    [DEFECT_TIME_BEFORE_HISTORY] = "time-before-history",
    [DEFECT_CLOCK_AHEAD_UNNOTICED] = "clock-ahead-unnoticed",
    [DEFECT_CLOCK_GAIN_IGNORED] = "clock-gain-ignored",
    [DEFECT_GAP_HIDES_DELETES] = "gap-hides-deletes",
    [DEFECT_RANGE_REMOVED_LATE] = "range-removed-late",
    [DEFECT_PROGRESS_WHILE_BEHIND] = "progress-while-behind",
    [DEFECT_DELETE_HIDDEN_BY_PUT] = "delete-hidden-by-put",
    [DEFECT_ALLOWED_BY_OLDER_ROLES] = "allowed-by-older-roles",
    [DEFECT_OLD_ROLES_TRUSTED] = "old-roles-trusted",
    [DEFECT_HASH_OF_LATEST_REVISION] = "hash-of-latest-revision",
    [DEFECT_FROZEN_TABLE_NOT_READ] = "frozen-table-not-read",
    [DEFECT_MERGE_DROPS_TOMBSTONES] = "merge-drops-tombstones",
    [DEFECT_DELETED_RANGE_HIDES_KEY] = "deleted-range-hides-key",
    [DEFECT_PROBE_IGNORES_REFUSALS] = "probe-ignores-refusals",
    [DEFECT_LAG_IGNORED] = "lag-ignored",
    [DEFECT_ALL_READS_ADMITTED] = "all-reads-admitted",
    [DEFECT_TOKEN_WORKS_TWICE] = "token-works-twice",
    [DEFECT_LEASE_SHARED_WITH_ALL] = "lease-shared-with-all",
    [DEFECT_ATTEMPT_READS_FILE] = "attempt-reads-file",
    [DEFECT_RENEWAL_SHARED_WITH_ALL] = "renewal-shared-with-all",
    [DEFECT_LAST_ENTRY_AS_LAST_CHANGE] = "last-entry-as-last-change",
    [DEFECT_VOTE_AFTER_LOST_LOG] = "vote-after-lost-log",
    [DEFECT_REPAIR_WITHOUT_MAJORITY] = "repair-without-majority",
    [DEFECT_REPAIR_DROPS_LOG] = "repair-drops-log",
    [DEFECT_DAMAGED_READ_ENDS_NODE] = "damaged-read-ends-node",
    [DEFECT_DAMAGED_ENTRY_ENDS_LEADER] = "damaged-entry-ends-leader",
    [DEFECT_RECEIVER_BLOCKS_COMMITS] = "receiver-blocks-commits",
    [DEFECT_NEEDED_VOTER_STANDS_IN] = "needed-voter-stands-in",
    [DEFECT_REPAIR_NEEDS_INTACT_STATES] = "repair-needs-intact-states",
    [DEFECT_REPAIR_FROM_DAMAGED_STATE] = "repair-from-damaged-state",
    [DEFECT_SUCCESSOR_INHERITS_PROGRESS] = "successor-inherits-progress",
    [DEFECT_SUCCESSOR_GIVEN_UP] = "successor-given-up",
    [DEFECT_REPAIRS_WITHOUT_LIMIT] = "repairs-without-limit",
    [DEFECT_END_NOT_RECORDED] = "end-not-recorded",
    [DEFECT_END_NOT_SYNCED] = "end-not-synced",
    [DEFECT_INFINITE_HISTORY_EXPIRES] = "infinite-history-expires",
};

bool defects_choose(const char *name) {
    for (int i = NO_DEFECT + 1; i < DEFECT_COUNT; i++)
        if (strcmp(defect_names[i], name) == 0) {
            defect_chosen = (enum defect)i;
            return true;
        }
    for (int i = NO_DEFECT + 1; i < DEFECT_COUNT; i++)
        fprintf(stderr, "%s\n", defect_names[i]);
    return false;
}
#else
bool defects_choose(const char *name) {
    fprintf(stderr, "The defect %s is not built in; raftkv-sim-defects has it.\n", name);
    return false;
}
#endif
