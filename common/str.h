/* String views: a pointer and a length into borrowed memory, not NUL-terminated.
 *
 * `at == NULL` is the wire protocol's null; an empty string has a non-NULL `at`. A view is valid as long
 * as the memory it points into, usually the request's frame. A module that needs the string for longer
 * copies it. */
#ifndef PENSTOCK_COMMON_STR_H
#define PENSTOCK_COMMON_STR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct str {
    const char *at;
    size_t length;
};

/* For printf("%.*s", STR_FORMAT(s)). */
#define STR_FORMAT(s) (int)(s).length, (s).at

#define STR_LITERAL(text)                                                                                    \
    (struct str)                                                                                             \
    {                                                                                                        \
        (text), sizeof(text) - 1                                                                             \
    }

static inline struct str str_null(void)
{
    return (struct str){NULL, 0};
}

static inline struct str str_of(const char *text)
{
    return text == NULL ? str_null() : (struct str){text, strlen(text)};
}

static inline struct str str_of_bytes(const void *at, size_t length)
{
    return (struct str){(const char *)at, length};
}

static inline bool str_is_null(struct str s)
{
    return s.at == NULL;
}

/* Compares the bytes. Null equals only null. */
static inline bool str_equal(struct str a, struct str b)
{
    if (a.at == NULL || b.at == NULL)
        return a.at == b.at;
    return a.length == b.length && memcmp(a.at, b.at, a.length) == 0;
}

static inline bool str_equal_text(struct str a, const char *text)
{
    return str_equal(a, str_of(text));
}

/* Ignores the case of ASCII letters. Null counts as empty. */
bool str_equal_any_case(struct str a, struct str b);

/* The same for a NUL-terminated word. */
static inline bool str_is_word(struct str s, const char *word)
{
    return str_equal_any_case(s, str_of(word));
}

/* Every string, also the null string, starts and ends with the empty one. */
static inline bool str_has_prefix(struct str s, struct str prefix)
{
    return prefix.length == 0 || (s.length >= prefix.length && memcmp(s.at, prefix.at, prefix.length) == 0);
}

static inline bool str_starts_with(struct str s, const char *prefix)
{
    return str_has_prefix(s, str_of(prefix));
}

static inline bool str_has_suffix(struct str s, struct str suffix)
{
    return suffix.length == 0 || (s.length >= suffix.length &&
                                  memcmp(s.at + s.length - suffix.length, suffix.at, suffix.length) == 0);
}

static inline bool str_ends_with(struct str s, const char *suffix)
{
    return str_has_suffix(s, str_of(suffix));
}

/* Removes `prefix` from the start of *s. Returns false and leaves *s unchanged if *s lacks the prefix. */
bool str_take_prefix(struct str *s, const char *prefix);
/* Removes everything up to and including the first `separator` from *s, and returns the part before it in
 * *ret. Returns false and changes nothing if there is no separator. */
bool str_take_until(struct str *s, char separator, struct str *ret);

/* The same tests for NUL-terminated strings. */
static inline bool text_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool text_ends_with(const char *text, const char *suffix)
{
    return str_ends_with(str_of(text), suffix);
}

/* Orders by memcmp, then by length. Null sorts first. */
int str_compare(struct str a, struct str b);
/* str_compare for qsort and bsearch. The elements are strings, or structs whose first member is one. */
int str_compare_elements(const void *a, const void *b);

/* Returns a malloc'ed, NUL-terminated copy, or NULL if `s` is null or the allocation fails. */
char *str_dup(struct str s);

/* Removes the next item from a delimited list and returns it, trimmed, in *ret. `list` becomes null after
 * the last item. Returns false if `list` is null. "" counts as one empty item unless it was passed through
 * str_items. */
bool str_next_part(struct str *list, char separator, struct str *ret);

static inline bool str_next_item(struct str *list, struct str *ret)
{
    return str_next_part(list, ',', ret);
}

bool str_list_has(struct str list, struct str item);

static inline struct str str_items(struct str list)
{
    return list.length == 0 ? str_null() : list;
}

/* Returns a 64-bit hash that is seeded per process, so that an attacker cannot choose names for one
 * bucket. */
uint64_t str_hash(struct str s);

/* Parses the whole string as a decimal integer with an optional sign. Returns false and leaves *ret
 * unchanged on a syntax error or overflow. */
bool str_parse_i64(struct str s, int64_t *ret);
/* Parses the whole string as a finite decimal number. */
bool str_parse_double(struct str s, double *ret);

#endif
