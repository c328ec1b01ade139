/* The lines in which a person writes a transaction. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/input/transaction_input.h"
#include "client/input/transaction_parts.h"

enum { OPTION_NAME_MAX = 31 };

/* ---- lines and words ---- */

struct line {
    struct place place; /* where the text begins */
    struct buffer text; /* without the newline; a NUL stands behind it */
    size_t at;
};

/* KEY, "KEY", --OPTION or --OPTION=VALUE. */
struct word {
    struct place place;
    bool is_there;            /* false: the line has ended */
    bool is_option, has_text; /* an option may have no value */
    char option[OPTION_NAME_MAX +
                1]; /* as members are called, cut off where there is none so long */
    struct buffer text;
};

static void line_deinit(struct line *line) {
    buffer_deinit(&line->text);
}

static void word_deinit(struct word *word) {
    buffer_deinit(&word->text);
}

/* False: there is none left, or reading fails. */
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

/* What raftkvctl prints for a byte that it does not show as it is. Returns the byte, or -1. */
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

/* Up to the second ", or to a space. */
static int take_text(struct line *line, struct buffer *text, struct failure *failure) {
    size_t start = line->at;
    bool quoted = byte_at(line, start) == '"';

    line->at += quoted;
    for (int byte; (byte = byte_at(line, line->at)) >= 0; text->size++) {
        if (quoted ? byte == '"' : is_blank(byte))
            break;
        byte = byte == '\\' ? take_escape(line) : line->text.data[line->at++];
        if (byte < 0)
            return fail_at(failure, place_in(line, line->at),
                           "Behind a backslash stands one of \\, \", n, r and t, or x with two "
                           "hexadecimal digits.");
        *buffer_reserve(text, 1) = (uint8_t)byte;
    }
    *buffer_reserve(text, 1) = 0;
    if (!quoted)
        return 0;
    if (byte_at(line, line->at) != '"')
        return fail_at(failure, place_in(line, start),
                       "This \" has no second one in its line; a newline is written as \\n.");
    line->at++;
    if (line->at < line->text.size && !is_blank(line->text.data[line->at]))
        return fail_at(failure, place_in(line, line->at),
                       "Behind the second \" stands a space; within the text \" is written as "
                       "\\\".");
    return 0;
}

/* "--keys-only" becomes the name keys_only. */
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
    return fail_at(failure, place, "Allowed is: %s.", part->kind->usage);
}

static int set_member(const struct member *member, const struct word *word,
                      struct failure *failure) {
    const char *text = (const char *)word->text.data;
    char *end;
    unsigned long long number;

    if (member->field->type == PROTOBUF_C_TYPE_BYTES && word->has_text) {
        member_set_bytes(member, word->text.data, word->text.size);
        return 0;
    }
    if (member->field->type == PROTOBUF_C_TYPE_BOOL && !word->has_text) {
        member_set_flag(member, true);
        return 0;
    }
    if (member->field->type == PROTOBUF_C_TYPE_BOOL || !text)
        return fail_at(failure, word->place, "--%s takes %s value.", word->option,
                       text ? "no" : "a");
    errno = 0;
    number = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end || errno || !member_set_number(member, number))
        return fail_at(failure, word->place, "%s is a whole number from 0, not \"%s\".",
                       member->field->name, text);
    return 0;
}

static int set_named(const struct part *part, const char *name, const struct word *word,
                     struct failure *failure) {
    struct member member;
    int r = part_find(part, word->place, name, &member, failure);

    return r != 0 ? r : set_member(&member, word, failure);
}

/* Behind "if KEY": exists, absent, or what is compared, the relation and with what. */
static int read_comparison(struct line *line, struct word *word, const struct part *part,
                           struct failure *failure) {
    _cleanup_free_ char *name = NULL;
    struct member member;
    int r = read_word(line, word, failure);

    if (r != 0)
        return r;
    if (strcmp(text_of(word), "exists") == 0 || strcmp(text_of(word), "absent") == 0) {
        r = part_find(part, word->place, "exists", &member, failure);
        if (r == 0)
            member_set_flag(&member, strcmp(text_of(word), "exists") == 0);
        return r;
    }
    name = xstrdup(text_of(word));
    if (strcmp(name, "value") != 0 && strcmp(name, "version") != 0 &&
        strcmp(name, "create_revision") != 0 && strcmp(name, "modify_revision") != 0)
        return fail_usage(word->place, part, failure);
    r = read_word(line, word, failure);
    if (r == 0)
        r = part_find(part, word->place, "relation", &member, failure);
    if (r == 0 && !member_set_relation(&member, text_of(word)))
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
            return fail_at(failure, word.place, "There is one otherwise at most.");
        *otherwise = true;
        r = read_word(line, &word, failure);
        return r == 0 && word.is_there
                   ? fail_at(failure, word.place, "otherwise stands alone in its line.")
                   : r;
    }
    if (strcmp(text_of(&word), "if") == 0) {
        if (begun)
            return fail_at(failure, word.place, "if stands before all operations.");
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

int transaction_read_text(struct source *source, Raftkv__V1__TransactionRequest *transaction,
                          struct failure *failure) {
    _cleanup_(line_deinit) struct line line = {0};
    bool otherwise = false;
    int r = 0;

    while (r == 0 && read_line(source, &line))
        if (line.text.data[strspn((const char *)line.text.data, " \t")] != '#')
            r = take_line(&line, transaction, &otherwise, failure);
    return r == 0 && source_peek(source) == SOURCE_BROKEN ? -source->error : r;
}
