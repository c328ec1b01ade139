/* plan: decides what a set-up command does, from a survey of the machine and its cluster. This
 * module does no I/O. */
#pragma once

#include "raftkvctl/setup/hazards.h"

/* Who has created the node's files in /etc/raftkv. */
enum node_origin { NODE_NO_FILES, NODE_FROM_SETUP, NODE_BY_HAND };

enum node_data {
    DATA_NONE,         /* no data, or only that of a node that was never added to a cluster */
    DATA_HALF_WRITTEN, /* an interrupted restore or recovery has left the data */
    DATA_OF_MEMBER,
    DATA_OF_REMOVED,
};

/* The state of the CA on this machine. CA_SAME and CA_OTHER compare it with the CA that the command
 * is to use, which comes from the invitation token or from --authority=. */
enum machine_ca {
    CA_NONE,
    CA_EMPTY,      /* the CA's directory has no key */
    CA_INCOMPLETE, /* the CA's directory has a key, but no ca.crt */
    CA_PRIVATE,    /* the nodes cannot read the CA's key */
    CA_SAME,
    CA_OTHER,
};

/* Which certificate the user who runs the command already has. */
enum own_certificate {
    OWN_NONE,
    OWN_ADMINISTRATOR, /* a certificate for admin, from the machine's CA */
    OWN_USER,          /* a certificate for another user, from the machine's CA */
    OWN_LEFTOVER,      /* an admin certificate left by an earlier cluster, as after a purge */
    OWN_FOREIGN,
};

/* The state of the cluster that this machine's node already belongs to. */
enum old_cluster {
    CLUSTER_UNKNOWN,
    CLUSTER_SILENT,   /* no majority answers */
    CLUSTER_ALONE,    /* this node is the only voter, and answers */
    CLUSTER_MAJORITY, /* a majority of the voters answers, but has no leader */
    CLUSTER_LEADER,
};

enum evidence { EVIDENCE_NOT_NEEDED, EVIDENCE_MISSING, EVIDENCE_FOR, EVIDENCE_AGAINST };

/* What a restore is for: --replace, --copy or --rehearse. */
enum intent { INTENT_UNKNOWN, INTENT_REPLACE, INTENT_COPY, INTENT_REHEARSE };

enum rotated_ca { ROTATED_CA_VALID, ROTATED_CA_EXTERNAL, ROTATED_CA_EXPIRED, ROTATED_CA_EXTENDED };

/* Whether "certificate rotate" starts a new rotation of the CA, or continues an unfinished one. */
enum rotation_origin {
    ROTATION_NEW,   /* this run has created the rotation, and has not saved it yet */
    ROTATION_SAVED, /* an earlier run on this machine has created the rotation */
    /* A rotation is unfinished, and its new CA key cannot be trusted to be secret. Either no
     * command on this machine has saved that rotation, or the rotation began without --stolen and
     * that option is given now. The command finishes that rotation, and then rotates again. */
    ROTATION_FOREIGN,
};

/* The facts on which "certificate rotate" bases its plan. Members and users can fail at any stage
 * of the rotation, so the command keeps updating these facts and planning again. */
struct rotation_survey {
    enum rotated_ca authority;
    enum rotation_origin origin;
    bool is_stolen;
    bool has_expired_member, has_unable_member, has_other_rotation, has_unconfirmed_key;
    /* Both flags mean that a member has timed out, either in answering or in completing a stage of
     * the rotation. The member is "stuck" if this machine's node can still reach it, and "down" if
     * not. */
    bool has_down_member, has_stuck_member;
    bool crls_differ;
    bool locks_out, has_users_behind, has_unknown_users;
};

/* The facts that a set-up command collects about the machine and its cluster before it changes
 * anything. Fields that the command has not examined are zero. */
struct survey {
    /* Findings about this machine; see new_node_open(). */
    enum node_origin origin;
    bool has_file;      /* NAME.conf exists */
    bool is_joined;     /* "raftkvctl join" has written NAME.conf */
    bool was_rehearsal; /* a test restore (rehearsal.h) has created the node */
    enum node_data data;
    enum setup_command unfinished;
    bool data_is_new; /* an unfinished run of this command has written the data */
    enum machine_ca authority;
    enum own_certificate own;
    bool admits_strangers, has_other_node;
    bool has_dependents; /* the command affects singletons or pulls; see dependents_find() */
    /* The machine's singleton or pull units appear to have used a cluster before; see
     * dependents_had_cluster(). */
    bool units_had_cluster;
    bool has_roles; /* the backup to restore has access control by roles enabled */

    /* Findings about the cluster; see survivors_find(). */
    enum old_cluster cluster;
    /* The state of this machine's node. `answers`: it responds to a status request. `is_outsider`:
     * it was removed from its cluster, or cannot take part in it. `is_damaged`: it reports damaged
     * data. */
    bool answers, is_outsider, is_damaged;
    /* Whether another member's log is ahead of this node's. `has_newer` counts members with intact
     * data, and `has_newer_damaged` those with damaged data. */
    bool has_newer, has_newer_damaged;
    /* `has_moved`: a member of the old cluster now belongs to another cluster. `has_unverified`: a
     * member cannot be identified, because it hangs or TLS fails. */
    bool has_moved, has_unverified;
    bool has_vanished; /* a member has stopped since the command began */
    bool others_run;   /* at least one node other than this machine's has answered */
    /* A majority of the original cluster's voters still answers. The original cluster is the source
     * of the data that is being restored or recovered. */
    bool original_serves;
    /* Another machine is trying to connect to this machine's peer port. */
    bool is_called;

    /* Findings of "raftkvctl init --restore". */
    bool is_other_backup;     /* an interrupted restore has used a different backup */
    enum evidence current_ca; /* whether the CA for the restore is the cluster's latest CA */
    /* The restored node may lose settings. The backup does not record them, and at least one of
     * --etcd-port=, --metrics-port= and --lifetime= was not given. */
    bool omits_settings;
    enum intent intent;
    /* The mode in which an interrupted restore has already written the data, if any: INTENT_REPLACE
     * or INTENT_COPY. A test restore (--rehearse) counts as INTENT_COPY. */
    enum intent written_as;
    bool has_original; /* false for data from etcd, which has no cluster to replace or to copy */
    /* Whether the command line has --authority=, and whether it has --directory=. */
    bool names_authority, names_directory;
    /* NAME.conf exists, and its client port is the default one. */
    bool has_default_port;
    /* An earlier rehearsal (a test restore, see rehearsal.h) has put the CA on this machine. */
    bool rehearsal_has_ca;
    bool is_client; /* a client.conf or a user's TLS files exist in a default location */

    /* Findings of "raftkvctl join". */
    bool is_user;
    /* The machine already matches the invitation token. For a node, its data belongs to the cluster
     * that issued the token. For a user, their certificate was obtained with this token. */
    bool is_of_token;
    bool trusts_token; /* the node's ca.crt contains the CA of the invitation token */
    bool is_voter;
    /* An interrupted join had already been allowed to replace another cluster's CA on this machine,
     * so the repeated join may do so too. */
    bool was_replacing;

    /* Findings of "raftkvctl leave". */
    bool has_former_data;
    /* The CA's files (`owns_authority`) or the caller's certificate (`owns_certificate`) belong to
     * the leaving node's cluster, and no other node here needs them. So leave deletes them. */
    bool owns_authority, owns_certificate;
    enum evidence key_copy; /* whether another member has the CA's key */

    /* Findings of "raftkvctl recover". */
    bool lacks_room; /* the disk has no room for a copy of the data */

    /* Findings of "raftkvctl certificate rotate". */
    struct rotation_survey rotation;
};

/* The steps that a plan may include, depending on the survey. If init or join has already done its
 * work, its plan has no steps. */
enum step {
    STEP_REMOVE_MEMBER = 1 << 0,
    STEP_STOP = 1 << 1,
    STEP_COPY_DATA = 1 << 2,
    STEP_MOVE_DATA = 1 << 3,
    STEP_WRITE_FILES = 1 << 4,
    STEP_WRITE_DATA = 1 << 5,
    STEP_START = 1 << 6,
    STEP_DELETE_AUTHORITY = 1 << 7,
    STEP_DELETE_CERTIFICATE = 1 << 8,
    STEP_EXTEND_AUTHORITY = 1 << 9,
    STEP_FINISH_ROTATION = 1 << 10,
    STEP_NEW_ROTATION = 1 << 11,
    /* Keep a copy of the CA's files before leave deletes them, unless --force is given. */
    STEP_COPY_AUTHORITY = 1 << 12,
    STEP_REHEARSE = 1 << 13,        /* restore only as a test; see rehearsal.h */
    STEP_REPLACE_CLUSTER = 1 << 14, /* make clients refuse the old cluster */
    /* Avoid the default ports, so that clients of the original cluster do not reach the restored
     * test node by mistake. */
    STEP_AVOID_PORTS = 1 << 15,
    /* In a rehearsal, also write an admin certificate to the caller's TLS directory, unless that
     * directory already has TLS files. */
    STEP_CERTIFY_CALLER = 1 << 16,
    STEP_INSTALL_AUTHORITY = 1 << 17,
};

struct plan {
    unsigned steps;
    hazard_set hazards;
};

/* Decides, from the facts in `survey`, which steps the command takes and which risks (hazards.h) it
 * must refuse or warn of. */
struct plan plan_make(enum setup_command command, const struct survey *survey);
