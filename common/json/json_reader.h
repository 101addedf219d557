/* Reads a JSON object into a caller's variables: a request, a provider's response, a line of input.
 *
 * json_scan.h checks the whole document first, and finds its values. Strings are then decoded in place, so
 * nothing is allocated, and each value may be read only once. Numbers stay exact, and UTF-8 is not checked.
 *
 * The first failure is kept in the reader. From then on every function returns false, as it also does for an
 * absent value, and leaves its result unchanged. So a caller reads all that it expects, and looks at
 * `problem` once. Thread: the reader's owner. */
#ifndef PENSTOCK_COMMON_JSON_JSON_READER_H
#define PENSTOCK_COMMON_JSON_JSON_READER_H

#include "common/array_length.h"
#include "common/json/json_scan.h"

/* Start with a zeroed one. */
struct json_reader {
    bool allows_unknown_fields; /* the caller may set it */
    const char *problem;        /* NULL: no failure */
    struct str name;            /* of the field that has the problem; null: none */
    char syntax_problem[96];    /* private */
};

struct json_item {
    struct json_reader *reader;
    struct str name; /* of its field, or of the field that holds its array */
    struct str json; /* a null string if the value is absent */
    size_t count;    /* of the items that json_next has taken from it */
};

/* One of the four pointers says where the value goes, and so what it must be. */
struct json_field {
    const char *name; /* NULL: this request does not have the field */
    struct str *text;
    int64_t *number;
    bool *flag;
    struct json_item *item; /* for the caller to read; always set */
    bool takes_null;        /* otherwise null counts as absent, as which JSON libraries write it */
    const char *if_missing; /* the problem; NULL: the field is optional */
};

extern const char json_unknown_field[]; /* a problem */

/* Returns the document, which must be an object. All results borrow from `text`. */
struct json_item json_reader_open(struct json_reader *reader, char *text, size_t length);
/* Notes the caller's own problem with the item, a static string. Always returns false. */
bool json_fail(struct json_item item, const char *problem);

/* Reads an object that has some of these fields, of which there are at most 32, and each at most once. */
bool json_read_fields(struct json_item object, const struct json_field *fields, size_t count);
#define JSON_READ_FIELDS(object, ...)                                                                        \
    json_read_fields(object, (const struct json_field[]){__VA_ARGS__},                                       \
                     ARRAY_LENGTH(((const struct json_field[]){__VA_ARGS__})))

/* Takes the next item of an object ('{') or an array ('['). Returns false at the end. */
bool json_next(struct json_item *container, char kind, struct json_item *ret);
/* The same, but fails with `problem` if there are more than `max` items. */
bool json_next_up_to(struct json_item *container, char kind, size_t max, const char *problem,
                     struct json_item *ret);

static inline bool json_is_null(struct json_item item)
{
    return json_kind(item.json) == 'n';
}

/* Reads a string or null. The caller may overwrite the byte after the string, for example with a NUL. */
bool json_text(struct json_item item, struct str *ret);
/* Like json_text, but half of a surrogate pair becomes U+FFFD instead of an error. */
bool json_lossy_text(struct json_item item, struct str *ret);
/* Like json_text, but any other value gives its JSON, unchanged. */
bool json_text_or_json(struct json_item item, struct str *ret);
/* Reads and decodes a base64 string, or null. */
bool json_bytes(struct json_item item, struct str *ret);
/* Reads an integer exactly. It may be written with a fraction or an exponent, as 1500.0 and 1.5e3 are. */
bool json_number(struct json_item item, int64_t *ret);
/* The same, but fails with `problem` unless the number is from `min` to `max`. */
bool json_number_in(struct json_item item, int64_t min, int64_t max, const char *problem, int64_t *ret);
/* Reads a finite number. */
bool json_double(struct json_item item, double *ret);
bool json_bool(struct json_item item, bool *ret);

#endif
