/*
 * config: parses and validates the configuration files of nodes and clients. It never acts on a
 * setting. May use base, and the constants of tls.
 *
 * The parser handles what is common to the files of nodes and of clients: syntax, drop-ins and
 * error messages. A schema supplies the keys and stores their values.
 */
#pragma once

#include <dirent.h>
#include <stddef.h>

#define CONFIG_DIRECTORY "/etc/raftkv"
#define CONFIG_AUTHORITY_DIRECTORY CONFIG_DIRECTORY "/authority"
/* The drop-ins for all nodes of a machine. */
#define CONFIG_COMMON_STEM CONFIG_DIRECTORY "/conf"
#define CONFIG_COMMON_DIRECTORY CONFIG_COMMON_STEM ".d"
/* The parent of the default data directories. */
#define CONFIG_DATA_DIRECTORY "/var/lib/raftkv"
/* The file in a data directory that records whether the node last ran with a configuration. */
#define CONFIG_SOURCE_RECORD "configured"
#define CONFIG_CLIENT_FILE "client.conf"
/* The section that marks a client's file, and that a node's file must not have. */
#define CONFIG_CLIENT_SECTION "Client"

enum { CONFIG_ALLOWED_SIZE = 256 };

/* Reports an error (LOG_ERR) or a warning (LOG_WARNING) in a file. Line 0 is the whole file. */
typedef void (*option_report)(void *data, int priority, const char *file, unsigned line,
                              const char *message);
/* Discards all reports, for callers that read a file without reporting its errors. */
void config_ignore_report(void *data, int priority, const char *file, unsigned line,
                          const char *message);
/* Stores the first error as "FILE:LINE: MESSAGE" in `data`, which is a zeroed struct failure.
 * Ignores warnings. */
void config_keep_first_error(void *data, int priority, const char *file, unsigned line,
                             const char *message);

struct config_key {
    const char *section, *name;
    bool is_path;
    bool is_confidential; /* an invalid value may contain a password, and is not shown */
};

struct config_schema {
    size_t keys_count;
    struct config_key (*key)(size_t index);
    /* Stores the value of the key at `index`; "" selects the default. If the value is invalid,
     * returns false and describes the valid values in `ret_allowed`, for example "yes or no". */
    bool (*set)(void *values, size_t index, const char *value,
                char ret_allowed[static CONFIG_ALLOWED_SIZE]);
    /* The name of a section that belongs to another kind of file, and the error to report if a file
     * has that section. Both may be NULL. */
    const char *foreign_section, *foreign_error;
};

/* Where a key was set. */
struct config_place {
    char *file; /* NULL: the key has its default */
    unsigned line;
};

struct config_parser {
    const struct config_schema *schema;
    void *values;
    struct config_place *places; /* one for each key */
    option_report report;
    void *report_data;
    unsigned reports;
    bool failed;       /* an error was reported */
    bool had_shortage; /* one of the errors was a lack of descriptors or memory */
};

void config_parser_init(struct config_parser *parser, const struct config_schema *schema,
                        void *values, option_report report, void *report_data);
void config_parser_deinit(struct config_parser *parser);

/* Reads a file, which must exist, and reports all of its errors. If a key is set more than once,
 * the last value applies. */
void config_parse_file(struct config_parser *parser, const char *file);
/* Reads the configuration files in FILE.d, if that exists. Returns whether there are any. */
bool config_parse_drop_ins(struct config_parser *parser, const char *file);
/* Takes KEY=VALUE from a command line, like a line in the key's section. Reports name `origin`
 * instead of a file. An unknown key is an error, because no newer release has written it. */
void config_parse_assignment(struct config_parser *parser, const char *origin, const char *text);
/* Like scandir(3), for the names that end in ".conf", sorted. Returns their number, or a negative
 * errno. */
[[nodiscard]] int config_list_files(const char *directory, struct dirent ***ret);

/* Reports an error (LOG_ERR) or a warning (LOG_WARNING). Callers use it for checks that involve
 * several keys. Line 0 stands for the whole file. */
void config_report(struct config_parser *parser, int priority, const char *file, unsigned line,
                   const char *format, ...) __attribute__((format(printf, 5, 6)));
