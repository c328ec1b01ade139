#include "raftkvctl/input/json_read.h"

#include <errno.h>
#include <json-c/json_visit.h>
#include <string.h>
#include <sys/param.h>

#include "base/base64.h"
#include "base/json_piece.h"
#include "base/limits.h"
#include "base/utf8.h"

/* The longest text of one JSON value. It may hold a key and its value, each byte of which takes up
 * to six characters ("\u001f"). */
constexpr size_t VALUE_TEXT_MAX = 6 * (size_t)(VALUE_SIZE_MAX + KEY_SIZE_MAX) + 4096;

/* How many bytes are parsed at a time. This is small because json_parse_piece() scans all of its
 * input, even if the value ends much earlier. */
enum { PIECE_SIZE = 256 };
/* json-c needs up to 800 bytes for each part of a value, even for the two bytes "{}". */
enum { PARTS_MAX = 65536 };
/* json-c rescans an unfinished number at each piece, which takes quadratic time. */
enum { NUMBER_LENGTH_MAX = 1000 };

static void free_tokener(struct json_tokener **tokener) {
    json_tokener_free(*tokener);
}

static void put_object(struct json_object **object) {
    json_object_put(*object);
}

/* Detects duplicate names in an object, of which json-c keeps only the last. With a duplicate, the
 * text has more members, counted by their colons, than the parsed value. */
struct member_count {
    size_t in_text, parsed;
    size_t parts;    /* members, elements and containers */
    size_t word;     /* the length of the number or literal at the end of the text */
    size_t word_max; /* that of the longest so far */
    bool in_string, escaped;
    bool has_apostrophe; /* json-c accepts names in single quotes, which would mislead the counts */
};

static void count_outside_string(struct member_count *count, uint8_t byte) {
    count->in_text += byte == ':';
    count->parts += byte == ',' || byte == '[' || byte == '{';
    count->has_apostrophe |= byte == '\'';
    count->word = strchr(" \t\r\n:,[]{}", byte) ? 0 : count->word + 1;
    count->word_max = MAX(count->word_max, count->word);
}

static void count_in_text(struct member_count *count, const uint8_t *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        if (count->escaped)
            count->escaped = false;
        else if (text[i] == '\\')
            count->escaped = true;
        else if (text[i] == '"')
            count->in_string = !count->in_string;
        else if (!count->in_string)
            count_outside_string(count, text[i]);
    }
}

static int count_parsed(struct json_object *, int flags, struct json_object *, const char *name,
                        size_t *, void *data) {
    struct member_count *count = data;

    count->parsed += name && flags != JSON_C_VISIT_SECOND;
    return JSON_C_VISIT_RETURN_CONTINUE;
}

static bool has_duplicates(struct member_count *count, struct json_object *value) {
    json_c_visit(value, 0, count_parsed, count);
    return count->parsed < count->in_text;
}

/* Returns what to add to an error at the next byte, which is outside a string. A no-break space
 * looks like a space, so the place alone would not explain that error. */
static const char *explain_next(struct source *source) {
    return source_peek(source) > 0x7f
               ? " This character is not ASCII; it may be a no-break space or "
                 "a typographic quotation mark."
               : "";
}

/* Refuses the text so far, which starts at `start`, if json-c would parse it too slowly. */
static int check_counts(const struct member_count *count, struct place start,
                        struct failure *failure) {
    if (count->has_apostrophe)
        return fail_at(failure, start, "Invalid JSON: strings need double quotes.");
    if (count->word_max > NUMBER_LENGTH_MAX)
        return fail_at(failure, start, "This JSON value has a number of more than %d characters.",
                       NUMBER_LENGTH_MAX);
    return 0;
}

/* Reads one complete value. *ret is NULL for null. */
static int read_value(struct source *source, struct json_object **ret, struct failure *failure) {
    _cleanup_(free_tokener) struct json_tokener *tokener = json_tokener_new();
    struct json_pieces pieces = {.tokener = tokener,
                                 .flags = JSON_TOKENER_STRICT | JSON_TOKENER_ALLOW_TRAILING_CHARS};
    struct place place = source->place;
    struct member_count count = {0};
    size_t read = 0;

    if (!tokener)
        return -ENOMEM;
    while (read <= VALUE_TEXT_MAX) {
        int byte = source_peek(source);
        size_t left = source->buffer.size - source->at;

        if (byte == SOURCE_BROKEN)
            return -source->error;
        if (byte == SOURCE_END)
            return fail_at(failure, place, "The input ends in the middle of this JSON value.");
        json_parse_piece(&pieces, source->buffer.data + source->at,
                         left < PIECE_SIZE ? left : PIECE_SIZE);
        count_in_text(&count, source->buffer.data + source->at, pieces.used);
        source_skip(source, pieces.used);
        read += pieces.used;
        if (!pieces.error && check_counts(&count, place, failure) != 0) {
            json_object_put(pieces.value);
            return ERROR_INVALID_ARGUMENT;
        }
        if (pieces.is_complete && has_duplicates(&count, pieces.value)) {
            json_object_put(pieces.value);
            return fail_at(failure, place, "An object has two members with the same name.");
        }
        if (pieces.is_complete) {
            *ret = pieces.value;
            return 0;
        }
        if (json_tokener_get_error(tokener) == json_tokener_error_depth)
            return fail_at(failure, source->place, "This JSON value is nested more than %d deep.",
                           JSON_TOKENER_DEFAULT_DEPTH);
        if (pieces.error)
            return fail_at(failure, source->place, "Invalid JSON: %s.%s", pieces.error,
                           count.in_string ? "" : explain_next(source));
        if (count.parts > PARTS_MAX)
            return fail_at(
                failure, place,
                "This JSON value has more than %d parts, so it is no key with its value.",
                PARTS_MAX);
    }
    return fail_at(
        failure, place,
        "This JSON value has more than %zu bytes, which is too large for a key and its value.",
        VALUE_TEXT_MAX);
}

/* Consumes this character, or fails. */
static int expect(struct source *source, char wanted, struct failure *failure) {
    int byte = source_skip_blanks(source, true);

    if (byte == SOURCE_BROKEN)
        return -source->error;
    if (byte == SOURCE_END)
        return fail_at(failure, source->place, "Expected \"%c\", but the input ends.", wanted);
    if (byte != wanted)
        return fail_at(failure, source->place, "Expected \"%c\".%s", wanted, explain_next(source));
    source_skip(source, 1);
    return 0;
}

/* Sets *ret to whether another element follows, and consumes the comma or the closing bracket. Call
 * this after the opening bracket and after each element. */
static int more(struct source *source, bool first, char end, bool *ret, struct failure *failure) {
    int byte = source_skip_blanks(source, true);

    *ret = byte != end;
    if (byte == end) {
        source_skip(source, 1);
        return 0;
    }
    if (first)
        return 0;
    if (byte >= 0 && byte != ',')
        return fail_at(failure, source->place, "Expected \",\" or \"%c\".%s", end,
                       explain_next(source));
    return expect(source, byte < 0 ? end : ',', failure);
}

static int take_value(struct source *source, json_taker *take, void *data, const char *member,
                      bool is_element, struct failure *failure) {
    _cleanup_(put_object) struct json_object *value = NULL;
    struct place place;
    int r;

    source_skip_blanks(source, true);
    place = source->place;
    r = read_value(source, &value, failure);
    return r != 0 ? r : take(data, place, member, is_element, value, failure);
}

int json_read_array(struct source *source, const char *member, json_taker *take, void *data,
                    struct failure *failure) {
    bool is_more;
    int r = expect(source, '[', failure);

    for (bool first = true; r == 0; first = false) {
        r = more(source, first, ']', &is_more, failure);
        if (r != 0 || !is_more)
            return r;
        r = take_value(source, take, data, member, true, failure);
    }
    return r;
}

static int take_member(struct source *source, const char *wanted, bool *found, json_taker *take,
                       void *data, struct failure *failure) {
    _cleanup_(put_object) struct json_object *name = NULL;
    const char *member;
    int r;

    if (source_skip_blanks(source, true) != '"')
        return fail_at(failure, source->place, "Expected a member name in double quotes.%s",
                       explain_next(source));
    r = read_value(source, &name, failure);
    if (r == 0)
        r = expect(source, ':', failure);
    if (r != 0)
        return r;
    member = json_object_get_string(name);
    if (wanted && strcmp(member, wanted) == 0)
        *found = true;
    if (source_skip_blanks(source, true) != '[')
        return take_value(source, take, data, member, false, failure);
    return json_read_array(source, member, take, data, failure);
}

int json_read(struct source *source, const char *wanted, bool *found, json_taker *take, void *data,
              struct failure *failure) {
    bool is_more;
    int r = expect(source, '{', failure);

    for (bool first = true; r == 0; first = false) {
        r = more(source, first, '}', &is_more, failure);
        if (r != 0 || !is_more)
            return r;
        r = take_member(source, wanted, found, take, data, failure);
    }
    return r;
}

/* ---- bytes ---- */

size_t json_name_length(const char *member) {
    static const char ending[] = "_base64";
    size_t length = strlen(member);

    if (length > sizeof ending - 1 && strcmp(member + length - (sizeof ending - 1), ending) == 0)
        length -= sizeof ending - 1;
    return length;
}

uint8_t *json_bytes(struct json_object *value, bool is_base64, size_t *ret_size) {
    const char *text = json_object_get_string(value);
    _cleanup_free_ uint8_t *bytes = NULL;
    size_t size;

    if (!json_object_is_type(value, json_type_string))
        return NULL;
    size = (size_t)json_object_get_string_len(value);
    if (!utf8_is_text((const uint8_t *)text, size))
        return NULL;
    bytes = xmalloc((is_base64 ? base64_decoded_max(size) : size) + 1);
    if (!is_base64)
        memcpy(bytes, text, size);
    else if (!base64_decode_strict((struct bytes){(const uint8_t *)text, size}, bytes, &size))
        return NULL;
    bytes[size] = 0;
    *ret_size = size;
    return TAKE(bytes);
}
