#include "cluster/invitation_token.h"

#include <assert.h>
#include <endian.h>

#include "base/address.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/token.h"
#include "base/user_name.h"
#include "base/varint.h"

enum {
    FORMAT = 1,
    PREFIX_LENGTH = sizeof INVITATION_TOKEN_PREFIX - 1,
    CHECKSUM_SIZE = sizeof(uint32_t),
    CONTENT_MAX = 2048, /* bytes; leaves room for later formats */
};

static_assert(sizeof(struct invitation_token) + VARINT_SIZE_MAX + CHECKSUM_SIZE < CONTENT_MAX,
              "every token fits");
static_assert(MEMBER_NAME_MAX <= USER_NAME_MAX, "a token has room for either name");

/* Tokens use Base32 (RFC 4648). It has only letters and digits, so a terminal selects a whole token
 * as one word. */
static const char alphabet[] = "abcdefghijklmnopqrstuvwxyz234567";

struct content {
    uint8_t data[CONTENT_MAX];
    size_t size;
};

static void content_erase(struct content *content) {
    explicit_bzero(content, sizeof *content);
}

void invitation_token_erase(struct invitation_token *token) {
    explicit_bzero(token->secret, sizeof token->secret);
}

/* ---- formatting ---- */

static void put(struct content *content, const void *data, size_t size) {
    memcpy(content->data + content->size, data, size);
    content->size += size;
}

static char *encode(const struct content *content) {
    char *text = xmalloc(PREFIX_LENGTH + (content->size * 8 + 4) / 5 + 1);
    char *end = stpcpy(text, INVITATION_TOKEN_PREFIX);
    unsigned bits = 0, count = 0;

    for (size_t i = 0; i < content->size; i++) {
        bits = (bits & 0xff) << 8 | content->data[i];
        for (count += 8; count >= 5; count -= 5)
            *end++ = alphabet[bits >> (count - 5) & 31];
    }
    if (count > 0)
        *end++ = alphabet[bits << (5 - count) & 31];
    *end = '\0';
    return text;
}

char *invitation_token_format(const struct invitation_token *token) {
    _cleanup_(content_erase) struct content content = {{FORMAT, token->is_node}, 2};
    uint64_t cluster_id = htobe64(token->cluster_id);
    uint32_t checksum;

    put(&content, token->fingerprint, sizeof token->fingerprint);
    put(&content, &cluster_id, sizeof cluster_id);
    content.size = (size_t)(varint_put(content.data + content.size, token->id) - content.data);
    put(&content, token->secret, sizeof token->secret);
    put(&content, token->name, strlen(token->name) + 1);
    for (size_t i = 0; i < token->address_count; i++)
        put(&content, token->addresses[i], strlen(token->addresses[i]) + 1);
    checksum = htobe32(crc32c(0, content.data, content.size));
    put(&content, &checksum, sizeof checksum);
    return encode(&content);
}

/* ---- parsing ---- */

/* Returns the next character in lower case, or NUL at the end. */
static char next_character(const char **text) {
    char character;

    *text += strspn(*text, TOKEN_PADDING);
    character = **text;
    *text += character != '\0';
    return character >= 'A' && character <= 'Z' ? (char)(character - 'A' + 'a') : character;
}

static bool skip_prefix(const char **text) {
    for (size_t i = 0; i < PREFIX_LENGTH; i++)
        if (next_character(text) != INVITATION_TOKEN_PREFIX[i])
            return false;
    return true;
}

static bool decode(const char *text, struct content *content) {
    unsigned bits = 0, count = 0;
    char character;

    while ((character = next_character(&text))) {
        const char *digit = strchr(alphabet, character);

        if (!digit || content->size == CONTENT_MAX)
            return false;
        bits = bits << 5 | (unsigned)(digit - alphabet);
        count += 5;
        if (count >= 8) {
            count -= 8;
            content->data[content->size++] = (uint8_t)(bits >> count);
            bits &= (1u << count) - 1;
        }
    }
    return count < 5 && bits == 0;
}

static bool remove_checksum(struct content *content) {
    uint32_t checksum;

    if (content->size <= CHECKSUM_SIZE)
        return false;
    content->size -= CHECKSUM_SIZE;
    memcpy(&checksum, content->data + content->size, sizeof checksum);
    return be32toh(checksum) == crc32c(0, content->data, content->size);
}

static bool take(struct bytes *rest, void *ret, size_t size) {
    if (rest->size < size)
        return false;
    memcpy(ret, rest->data, size);
    *rest = (struct bytes){rest->data + size, rest->size - size};
    return true;
}

static bool take_text(struct bytes *rest, char *ret, size_t room) {
    size_t size = strnlen((const char *)rest->data, rest->size) + 1;

    return size <= room && take(rest, ret, size);
}

static bool read_fields(struct bytes rest, struct invitation_token *token) {
    uint8_t kind;

    if (!take(&rest, &kind, 1) || kind > 1 ||
        !take(&rest, token->fingerprint, sizeof token->fingerprint) ||
        !take(&rest, &token->cluster_id, sizeof token->cluster_id) ||
        !varint_take(&rest, &token->id) || !take(&rest, token->secret, sizeof token->secret) ||
        !take_text(&rest, token->name, sizeof token->name))
        return false;
    token->is_node = kind;
    token->cluster_id = be64toh(token->cluster_id);
    while (rest.size > 0 && token->address_count < INVITATION_ADDRESSES_MAX) {
        char *address = token->addresses[token->address_count++];

        if (!take_text(&rest, address, ADDRESS_MAX + 1) || !address_valid(address))
            return false;
    }
    return rest.size == 0 && token->address_count > 0 &&
           (token->is_node ? member_name_valid(token->name) : user_name_valid(token->name));
}

int invitation_token_parse(const char *text, struct invitation_token *ret,
                           struct failure *failure) {
    _cleanup_(invitation_token_erase) struct invitation_token token = {0};
    _cleanup_(content_erase) struct content content = {0};

    if (!skip_prefix(&text))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "This is not the token of an invitation, which starts "
                           "with " INVITATION_TOKEN_PREFIX ".");
    if (!decode(text, &content) || !remove_checksum(&content))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The token is incomplete or has been altered. Copy all of it again.");
    if (content.data[0] != FORMAT)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The token is from a newer version of raftkv; upgrade this machine.");
    if (!read_fields((struct bytes){content.data + 1, content.size - 1}, &token))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The token has invalid contents; ask for a new one.");
    *ret = token;
    return 0;
}
