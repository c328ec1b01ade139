/* What the parts of make_seeds.c share. */
#pragma once

#include <stddef.h>

/* Writes the next seed of a target. */
void write_seed(const char *target, const void *data, size_t size);
/* The same, of some first bytes and a body. */
void write_with(const char *target, const void *first, size_t first_size, const void *body,
                size_t body_size);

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
