/* Parses the text form of a transaction. */
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raftkvctl/input/transaction_input.h"
#include "raftkvctl/input/transaction_parts.h"

enum { OPTION_NAME_MAX = 31 };

/* ---- lines and words ---- */

struct line {
    const struct source *source;
    struct place place; /* where the text begins */
    struct buffer text; /* without the newline; followed by NUL */
    size_t at;
};

/* KEY, "KEY", --OPTION or --OPTION=VALUE. */
struct word {
    struct place place;
    bool is_there;                    /* false: the line has ended */
    bool is_option, has_text;         /* an option may have no value */
    char option[OPTION_NAME_MAX + 1]; /* as a member name; may be truncated */
    struct buffer text;
};

static void line_deinit(struct line *line) {
    buffer_deinit(&line->text);
}

static void word_deinit(struct word *word) {
    buffer_deinit(&word->text);
}

/* Returns false at the end of the input, or on a read error. */
static bool read_line(struct source *source, struct line *line) {
    int byte = source_peek(source);

    line->at = line->text.size = 0;
    line->place = source->place;
    if (byte < 0)
        return false;
    for (; byte >= 0 && byte != '\n'; byte = source_peek(source)) {
        *buffer_reserve(&line->text, 1) = (uint8_t)byte;
        line->text.size++;
        source_skip(source, 1);
    }
    if (byte == '\n')
        source_skip(source, 1);
    *buffer_reserve(&line->text, 1) = 0;
    return byte != SOURCE_BROKEN;
}

static int byte_at(const struct line *line, size_t at) {
    return at < line->text.size ? line->text.data[at] : SOURCE_END;
}

static bool is_blank(int byte) {
    return byte == ' ' || byte == '\t' || byte == '\r';
}

static struct place place_in(const struct line *line, size_t at) {
    struct place place = line->place;

    for (size_t i = 0; i < at; i++)
        place.column += (line->text.data[i] & 0xc0) != 0x80;
    return place;
}

static int hexadecimal(int byte) {
    const char digits[] = "0123456789abcdef", *found = NULL;

    if (byte > 0)
        found = strchr(digits, byte >= 'A' && byte <= 'F' ? byte + 'a' - 'A' : byte);
    return found ? (int)(found - digits) : -1;
}

/* Parses an escape sequence, as raftkvctl prints them. Returns the byte, or -1. */
static int take_escape(struct line *line) {
    static const char letters[] = "\\\"nrt", meanings[] = "\\\"\n\r\t";
    int byte = byte_at(line, line->at + 1);
    const char *letter = byte > 0 ? strchr(letters, byte) : NULL;
    int high = hexadecimal(byte_at(line, line->at + 2));
    int low = high < 0 ? -1 : hexadecimal(byte_at(line, line->at + 3));

    if (letter) {
        line->at += 2;
        return meanings[letter - letters];
    }
    if (byte != 'x' || low < 0)
        return -1;
    line->at += 4;
    return high << 4 | low;
}

/* A pair of single or typographic quotes is usually meant as quoting, which it is not here. */
static int refuse_other_quotes(const struct line *line, struct failure *failure) {
    static const char *const pairs[][2] = {{"'", "'"}, {"\u2018", "\u2019"}, {"\u201c", "\u201d"}};
    const char *text = (const char *)line->text.data + line->at;

    for (size_t i = 0; i < countof(pairs); i++) {
        size_t length = strlen(pairs[i][0]);

        if (strncmp(text, pairs[i][0], length) == 0 && strstr(text + length, pairs[i][1]))
            return fail_at(
                failure, place_in(line, line->at),
                "Only double quotes (\") quote a word. If these quotes belong to the key "
                "or value, put double quotes around them.");
    }
    return 0;
}

/* Reads a word into `text`. A quoted word ends at its closing quote, any other at white space. */
static int take_text(struct line *line, struct buffer *text, struct failure *failure) {
    size_t start = line->at;
    bool quoted = byte_at(line, start) == '"';
    int r = refuse_other_quotes(line, failure);

    if (r != 0)
        return r;
    line->at += quoted;
    for (int byte; (byte = byte_at(line, line->at)) >= 0; text->size++) {
        if (quoted ? byte == '"' : is_blank(byte))
            break;
        byte = byte == '\\' ? take_escape(line) : line->text.data[line->at++];
        if (byte < 0)
            return fail_at(failure, place_in(line, line->at),
                           "Invalid escape. A backslash must be followed by \\, \", n, r, t, or x "
                           "and two hexadecimal digits.");
        *buffer_reserve(text, 1) = (uint8_t)byte;
    }
    *buffer_reserve(text, 1) = 0;
    if (!quoted)
        return 0;
    if (byte_at(line, line->at) != '"')
        return fail_at(failure, place_in(line, start),
                       "The closing quote is missing. Write a newline inside quotes as \\n"
                       ".");
    line->at++;
    if (line->at < line->text.size && !is_blank(line->text.data[line->at]))
        return fail_at(
            failure, place_in(line, line->at),
            "Expected a space after the closing quote. Write a quote inside quotes as \\\".");
    return 0;
}

/* Reads an option's name, and converts it to a field name: "--keys-only" becomes keys_only. */
static void take_option(struct line *line, struct word *word) {
    const char *name = (const char *)line->text.data + line->at + 2;
    size_t size = strcspn(name, "= \t\r");

    word->is_option = true;
    snprintf(word->option, sizeof word->option, "%.*s", (int)size, name);
    for (char *c = word->option; *c; c++)
        if (*c == '-')
            *c = '_';
    line->at += 2 + size;
    word->has_text = byte_at(line, line->at) == '=';
    line->at += word->has_text;
}

static int read_word(struct line *line, struct word *word, struct failure *failure) {
    word_deinit(word);
    while (is_blank(byte_at(line, line->at)))
        line->at++;
    *word = (struct word){.place = place_in(line, line->at), .has_text = true};
    if (line->at == line->text.size)
        return 0;
    word->is_there = true;
    if (byte_at(line, line->at) == '-' && byte_at(line, line->at + 1) == '-')
        take_option(line, word);
    return word->has_text ? take_text(line, &word->text, failure) : 0;
}

/* ---- what the words mean ---- */

static const char *text_of(const struct word *word) {
    return word->is_there && !word->is_option ? (const char *)word->text.data : "";
}

static int fail_usage(struct place place, const struct part *part, struct failure *failure) {
    return fail_at(failure, place, "Expected: %s.", part->kind->usage);
}

static int set_member(const struct part_field *member, const struct word *word,
                      struct failure *failure) {
    const char *text = (const char *)word->text.data;
    char *end;
    unsigned long long number;

    if (member->field->type == PROTOBUF_C_TYPE_BYTES && word->has_text) {
        field_set_bytes(member, word->text.data, word->text.size);
        return 0;
    }
    if (member->field->type == PROTOBUF_C_TYPE_BOOL && !word->has_text) {
        field_set_flag(member, true);
        return 0;
    }
    if (member->field->type == PROTOBUF_C_TYPE_BOOL || !text)
        return fail_at(failure, word->place, "--%s takes %s value.", word->option,
                       text ? "no" : "a");
    if (field_set_time(member, text))
        return 0;

    _cleanup_free_ char *reason = member_explain_time(member, text);

    if (reason)
        return fail_at(failure, word->place, "%s", reason);
    errno = 0;
    number = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end || errno || !field_set_number(member, number))
        return fail_at(failure, word->place, "%s must be %s.", member->field->name,
                       member_describe_number(member));
    return 0;
}

static int set_named(const struct part *part, const char *name, const struct word *word,
                     struct failure *failure) {
    struct part_field member;
    int r = part_find(part, word->place, name, &member, failure);

    return r != 0 ? r : set_member(&member, word, failure);
}

/* Reads what follows "if KEY": exists, absent, or a field, a relation and a value. */
static int read_comparison(struct line *line, struct word *word, const struct part *part,
                           struct failure *failure) {
    _cleanup_free_ char *name = NULL;
    struct part_field member;
    int r = read_word(line, word, failure);

    if (r != 0)
        return r;
    if (strcmp(text_of(word), "exists") == 0 || strcmp(text_of(word), "absent") == 0) {
        r = part_find(part, word->place, "exists", &member, failure);
        if (r == 0)
            field_set_flag(&member, strcmp(text_of(word), "exists") == 0);
        return r;
    }
    name = xstrdup(text_of(word));
    if (strcmp(name, "value") != 0 && strcmp(name, "version") != 0 &&
        strcmp(name, "create_revision") != 0 && strcmp(name, "modify_revision") != 0)
        return fail_usage(word->place, part, failure);
    r = read_word(line, word, failure);
    if (r == 0)
        r = part_find(part, word->place, "relation", &member, failure);
    if (r == 0 && !field_set_relation(&member, text_of(word)))
        return fail_usage(word->place, part, failure);
    if (r == 0)
        r = read_word(line, word, failure);
    if (r == 0 && (!word->is_there || word->is_option))
        return fail_usage(word->place, part, failure);
    return r != 0 ? r : set_named(part, name, word, failure);
}

static int read_compare(struct line *line, struct word *word, const struct part *part,
                        struct failure *failure) {
    int r = read_word(line, word, failure);

    if (r == 0 && (!word->is_there || word->is_option))
        return fail_usage(word->place, part, failure);
    if (r == 0)
        r = set_named(part, "key", word, failure);
    if (r == 0)
        r = read_comparison(line, word, part, failure);
    if (r == 0)
        r = read_word(line, word, failure);
    return r == 0 && word->is_there ? fail_usage(word->place, part, failure) : r;
}

static int read_operation(struct line *line, struct word *word, const struct part *part,
                          struct failure *failure) {
    const char *const *arguments = part->kind->arguments;
    int r;

    while ((r = read_word(line, word, failure)) == 0 && word->is_there) {
        if (!word->is_option && !*arguments)
            return fail_usage(word->place, part, failure);
        r = set_named(part, word->is_option ? word->option : *arguments++, word, failure);
        if (r != 0)
            return r;
    }
    if (r == 0 && arguments < part->kind->arguments + part->kind->required)
        return fail_usage(word->place, part, failure);
    return r;
}

static int take_line(struct line *line, Raftkv__V1__TransactionRequest *transaction,
                     bool *otherwise, struct failure *failure) {
    _cleanup_(word_deinit) struct word word = {0};
    bool begun = *otherwise || transaction->n_operations > 0;
    struct part part;
    int r = read_word(line, &word, failure);

    if (r != 0 || !word.is_there)
        return r;
    if (strcmp(text_of(&word), "otherwise") == 0) {
        if (*otherwise)
            return fail_at(failure, word.place, "Only one \"otherwise\" is allowed.");
        *otherwise = true;
        r = read_word(line, &word, failure);
        return r == 0 && word.is_there
                   ? fail_at(failure, word.place, "\"otherwise\" must be on a line of its own.")
                   : r;
    }
    if (strchr(text_of(&word), '(')) /* etcdctl's value("KEY") = "VALUE" */
        return fail_at(failure, word.place,
                       "A comparison starts with \"if\", as in: if KEY value = VALUE.");
    if (strcmp(text_of(&word), "if") == 0) {
        if (begun)
            return fail_at(failure, word.place, "Comparisons must come before all operations.");
        part = transaction_add_compare(transaction, word.place);
        r = read_compare(line, &word, &part, failure);
    } else {
        r = transaction_add_operation(transaction, *otherwise, word.place, text_of(&word), &part,
                                      failure);
        if (r == 0)
            r = read_operation(line, &word, &part, failure);
    }
    return r != 0 ? r : part_finish(&part, failure);
}

/* Warns of a CR inside a line. In a file with CR line endings, the first comment would hide the
 * rest of the file. */
static int refuse_carriage_return(const struct line *line, struct failure *failure) {
    const char *text = (const char *)line->text.data, *found = strchr(text, '\r');

    if (found && found[strspn(found, " \t\r")])
        return fail_at(failure, place_in(line, (size_t)(found - text)),
                       "A carriage return does not end a line. Use LF or CRLF line endings, and "
                       "\\r in a word.");
    return 0;
}

/* In etcdctl, one blank line ends the comparisons and a second one starts the failure branch. */
struct etcd_layout {
    uint64_t blank_lines; /* since the last comparison */
    bool in_failure_branch;
    struct place failure_branch; /* where that branch's first operation is; line 0: there is none */
};

static void follow_etcd_layout(struct etcd_layout *layout, const struct line *line, bool is_empty,
                               const Raftkv__V1__TransactionRequest *transaction) {
    if (is_empty) {
        layout->blank_lines++;
        layout->in_failure_branch = layout->blank_lines > 1 || transaction->n_operations > 0;
    } else if (transaction->n_operations == 0) {
        *layout = (struct etcd_layout){0};
    } else if (layout->in_failure_branch && layout->failure_branch.line == 0) {
        layout->failure_branch = line->place;
    }
}

int transaction_read_text(struct source *source, Raftkv__V1__TransactionRequest *transaction,
                          struct failure *failure) {
    _cleanup_(line_deinit) struct line line = {.source = source};
    struct etcd_layout layout = {0};
    bool starts_blank = source->place.line > 1, otherwise = false;

    while (read_line(source, &line)) {
        int first = byte_at(&line, strspn((const char *)line.text.data, " \t\r"));
        int r = refuse_carriage_return(&line, failure);

        if (r != 0)
            return r;
        if (first == '#')
            continue;
        r = transaction_check_parts(transaction, failure)
                ?: take_line(&line, transaction, &otherwise, failure);
        if (r != 0)
            return r;
        follow_etcd_layout(&layout, &line, first == SOURCE_END, transaction);
    }
    if (layout.failure_branch.line > 0 && !otherwise &&
        (transaction->n_compares > 0 || starts_blank))
        return fail_at(
            failure, layout.failure_branch,
            "Unlike in etcdctl, a blank line does not start the failure branch. Start it "
            "with a line \"otherwise\", or remove the blank line above if this operation "
            "is to run when the comparisons are true.");
    return source_peek(source) == SOURCE_BROKEN ? -source->error : 0;
}
