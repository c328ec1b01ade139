/* What the parts of make_seeds.c share. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Writes the next seed of a target. */
void write_seed(const char *target, const void *data, size_t size);
/* The same, of some first bytes and a body. */
void write_with(const char *target, const void *first, size_t first_size, const void *body,
                size_t body_size);
void write_text(const char *target, uint8_t first, const char *text);

/* seeds_snapshot.c: of the targets snapshot and backup */
void seeds_of_snapshots(void);

/* seeds_etcd_snapshot.c */
void seeds_of_etcd_snapshots(void);

/* seeds_archive.c */
void seeds_of_archives(void);
enum archive_step { STEP_BASE, STEP_RECORD, STEP_CHANGES, STEP_GAP, STEP_DAMAGE, STEP_NAME, STEP_COUNT };

/* seeds_http.c */
void seeds_of_http(void);

/* seeds_invitation.c: of the targets invitation, tls and client_frames */
void seeds_of_invitations(void);
enum invitation_part { PART_TOKEN, PART_TOKEN_FIELDS, PART_REQUEST, PART_DER_REQUEST, PART_SERVER, PART_COUNT };

/* seeds_tls_files.c */
void seeds_of_tls_files(void);
enum setup_file {
    SETUP_ROTATION,
    SETUP_REPLACED,
    SETUP_MARKER,
    SETUP_ENDPOINTS,
    SETUP_MEMBERS,
    SETUP_FILES,
};
void seeds_of_setup_files(void);

/* seeds_clients.c */
void seeds_of_clients(void);
enum bus_input { BUS_CALL, BUS_REPLY, BUS_AWAITED, BUS_CHANGES, BUS_INPUTS };
enum client_input {
    INPUT_TRANSACTION,
    INPUT_EXPORT,
    INPUT_PASSWORD,
    INPUT_CONFIGURATION,
    INPUT_SHARED_SETTINGS,
    CLIENT_INPUTS,
};
enum pull_input {
    INPUT_REPORT,
    INPUT_PUSH_RECORD,
    INPUT_KEY,
    INPUT_UNIT_SETTINGS,
    INPUT_PERMISSIONS,
    INPUT_WORK_FILE,
    PULL_INPUTS,
};

/* seeds_state_files.c */
void seeds_of_state_files(void);
