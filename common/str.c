#include "common/str.h"

#include <math.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/random.h>

bool str_take_prefix(struct str *s, const char *prefix)
{
    size_t length = strlen(prefix);

    if (!str_has_prefix(*s, str_of_bytes(prefix, length)))
        return false;
    if (length > 0)
        *s = str_of_bytes(s->at + length, s->length - length);
    return true;
}

int str_compare(struct str a, struct str b)
{
    size_t shared = a.length < b.length ? a.length : b.length;
    int order;

    if (a.at == NULL || b.at == NULL)
        return (a.at != NULL) - (b.at != NULL);
    order = memcmp(a.at, b.at, shared);
    if (order != 0)
        return order;
    return (a.length > b.length) - (a.length < b.length);
}

int str_compare_elements(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a, *(const struct str *)b);
}

char *str_dup(struct str s)
{
    char *copy;

    if (s.at == NULL)
        return NULL;
    copy = malloc(s.length + 1);
    if (copy == NULL)
        return NULL;
    memcpy(copy, s.at, s.length);
    copy[s.length] = '\0';
    return copy;
}

static uint64_t hash_seed;

__attribute__((constructor)) static void hash_seed_choose(void)
{
    if (getrandom(&hash_seed, sizeof hash_seed, GRND_NONBLOCK) != sizeof hash_seed)
        hash_seed = (uint64_t)(uintptr_t)&hash_seed * 0x9e3779b97f4a7c15u;
}

static uint64_t mix(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)a * b;

    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* XXH3 is not used because some pairs of names collide under one in a few thousand seeds. */
uint64_t str_hash(struct str s)
{
    const uint8_t *at = (const uint8_t *)s.at;
    size_t left = s.length;
    uint64_t hash = hash_seed ^ (s.length * 0x9e3779b97f4a7c15u);
    uint64_t word = 0;

    while (left >= 8) {
        memcpy(&word, at, 8);
        hash = mix(hash ^ word, 0xa0761d6478bd642fu);
        at += 8;
        left -= 8;
    }
    word = 0;
    if (left > 0)
        memcpy(&word, at, left);
    return mix(hash ^ word, 0xe7037ed1a0b428dbu);
}

bool str_parse_i64(struct str s, int64_t *ret)
{
    size_t i = 0;
    bool negative = false;
    uint64_t value = 0;
    uint64_t limit;

    if (s.length > 0 && (s.at[0] == '-' || s.at[0] == '+')) {
        negative = s.at[0] == '-';
        i = 1;
    }
    if (i == s.length)
        return false;
    limit = negative ? (uint64_t)INT64_MAX + 1 : (uint64_t)INT64_MAX;
    for (; i < s.length; i++) {
        unsigned digit = (unsigned)(unsigned char)s.at[i] - '0';

        if (digit > 9 || value > (limit - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *ret = negative ? (int64_t)(0 - value) : (int64_t)value;
    return true;
}

bool str_parse_double(struct str s, double *ret)
{
    char text[64];
    double value;
    char *end;

    if (s.length == 0 || s.length >= sizeof text || s.at[0] == ' ')
        return false;
    memcpy(text, s.at, s.length);
    text[s.length] = '\0';
    value = strtod(text, &end);
    if (end != text + s.length || !isfinite(value) ||
        strpbrk(text, "xX") != NULL) /* Java does not accept strtod's hex form */
        return false;
    *ret = value;
    return true;
}

bool str_equal_any_case(struct str a, struct str b)
{
    return a.length == b.length && (a.length == 0 || strncasecmp(a.at, b.at, a.length) == 0);
}

bool str_take_until(struct str *s, char separator, struct str *ret)
{
    const char *end = s->length == 0 ? NULL : memchr(s->at, separator, s->length);

    if (end == NULL)
        return false;
    *ret = str_of_bytes(s->at, (size_t)(end - s->at));
    *s = str_of_bytes(end + 1, s->length - ret->length - 1);
    return true;
}

/* Whether Java's String.trim() removes the character. */
static bool is_trimmed(char c)
{
    return (unsigned char)c <= ' ';
}

bool str_next_part(struct str *list, char separator, struct str *ret)
{
    if (str_is_null(*list))
        return false;
    if (!str_take_until(list, separator, ret)) {
        *ret = *list;
        *list = str_null();
    }
    while (ret->length > 0 && is_trimmed(ret->at[0]))
        *ret = str_of_bytes(ret->at + 1, ret->length - 1);
    while (ret->length > 0 && is_trimmed(ret->at[ret->length - 1]))
        ret->length--;
    return true;
}

bool str_list_has(struct str list, struct str item)
{
    struct str one;

    while (str_next_item(&list, &one)) {
        if (str_equal(one, item))
            return true;
    }
    return false;
}
