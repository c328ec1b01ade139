/* Shared by pages.c, pages_read.c and read_ahead.c. */
#pragma once

#include <db.h>

#include "store/lsm/file/pages.h"

struct open_file {
    uint64_t number;
    DB *database;
    struct page_format format;
    db_pgno_t page;   /* the page in which the last read ended; 0: none */
    uint8_t *content; /* the content of `page` */
    unsigned waiters; /* lanes that are using its descriptor without the lock */
};

struct pages {
    char *directory;
    struct file_error *error;
    struct raw_pages *raw;
    bool avoids_waiting;  /* never wait for the disk inside Berkeley DB, which other lanes need */
    pthread_mutex_t lock; /* for the environment and the open files */
    DB_ENV *environment;  /* opened on demand */
    bool writes;          /* it has created a file */
    /* Sorted by number. The pool has room for open_room files, which can grow to open_max. */
    struct open_file *open;
    size_t open_count, open_room, open_max;
    uint32_t evictions;

    struct page_output {
        struct file *file;
        int descriptor;
        DB *database;
        uint8_t *page; /* of an incomplete record; pinned in the pool */
        struct page_format format;
        size_t content_size, batch_pages, filled;
        db_recno_t records;
    } output;
};

/* Opens the file's database for reading. If `format` is not NULL, creates it instead. */
[[nodiscard]] int pages_open_database(struct pages *pages, const struct file *file,
                                      const struct page_format *format, DB **ret);
void pages_close_file(struct pages *pages, struct open_file *open);
