/* An archive that a test writes by hand. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/archive/read.h"
#include "backup/archive/replay.h"
#include "backup/format/backup_builder.h"

enum { CLUSTER = 0xc1, TIMELINE = 7, START = 1772323200 /* 2026-03-01T00:00:00Z */ };
#define AT(revision, seconds) ((struct archive_position){(revision), START + (seconds)})
#define KIND(name) RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_##name
#define TEXT(text) ((struct bytes){(const uint8_t *)(text), strlen(text)})

struct fixture {
    char *directory;
    struct archive archive;
    uint64_t cluster_id, timeline;
    struct archive_writer *writer;
    struct backup_context context;
    struct buffer warnings; /* lines */
    struct failure failure;
    struct backup_builder *builder;
    int base;
};

/* The writer starts at AT(1, 0). */
int fixture_setup(void **state);
int fixture_teardown(void **state);
#define WITH_ARCHIVE(test) cmocka_unit_test_setup_teardown(test, fixture_setup, fixture_teardown)

void start_timeline(struct fixture *f, uint64_t cluster_id, struct archive_position after);
/* Between begin_base() and end_base(), add the base's records to f->builder. */
void begin_base(struct fixture *f, struct archive_position position);
void end_base(struct fixture *f);
/* A base with the one key "k", whose value is the revision. */
void write_base(struct fixture *f, struct archive_position position);

Raftkv__V1__Change change_of(Raftkv__V1__ChangeKind kind, struct archive_position position,
                             struct bytes key, struct bytes value);
void add(struct fixture *f, Raftkv__V1__Change change);
void commit(struct fixture *f, struct archive_position through);
/* Writes one file for each revision R. The file puts "k" at second R, and ends at second R + 1. */
void write_files(struct fixture *f, uint64_t first, uint64_t last);

/* The longest listed file of the kind that ends at this revision. */
struct archive_file find_file(struct fixture *f, enum archive_kind kind, uint64_t revision);
void flip_byte(struct fixture *f, struct archive_file file, uint64_t offset);
size_t count_files(struct fixture *f);
bool has_warned(struct fixture *f, const char *text);
