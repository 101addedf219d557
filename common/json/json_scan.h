/* Reads JSON without changing it. A value is a view of its JSON text, so
 * numbers stay exact and a document can be read many times. UTF-8 is not checked. Thread: any. */
#ifndef PENSTOCK_COMMON_JSON_JSON_SCAN_H
#define PENSTOCK_COMMON_JSON_JSON_SCAN_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/json/json_path.h"
#include "common/utf8.h"

/* Returns true to end the selection. */
typedef bool (*json_select_fn)(void *arg, struct str value);

/* Calls fn with each value that the path selects. Returns PST_OK if fn ended the selection, PST_NOT_FOUND at
 * the end of the document, and PST_INVALID if it is not JSON or deeper than JSON_PATH_DEPTH_MAX. A NaN or an
 * Infinity makes the document invalid, but fn still gets the values that contain none. */
enum pst_status json_select(struct str document, const struct json_path *path, json_select_fn fn, void *arg);
/* Returns the document without the whitespace around it, or a null string if it is not JSON. */
struct str json_checked(struct str document);
/* The same for the first value, whatever follows it. */
struct str json_first_value(struct str text);

struct json_mistake {
    char text[96];      /* "it is not JSON at line 1, column 7" */
    const char *detail; /* static, such as "expected a colon" */
    size_t offset;      /* of the wrong byte */
    struct str member;  /* the name of the outermost member that holds it, with escapes; null: none */
};

/* Says where and why json_checked has refused the document. The column counts bytes. */
struct json_mistake json_find_mistake(struct str document);
/* Returns whether the bytes are UTF-8 without control characters other than tab, CR and LF. */
bool decode_is_text(struct str bytes);

/* For a record's value or a schema. One in UTF-16 stays as it is, and so is not JSON. */
static inline struct str json_without_mark(struct str document)
{
    utf8_take_mark(&document);
    return document;
}

/* The functions below take values from json_select or json_checked, or a null string for a missing value. */

/* Takes the next item of an array or object. `rest` starts as the whole value. `ret_name` may be NULL, and
 * gets the name with its quotes. Returns false at the end, and for any other kind of value. */
bool json_next_item(struct str *rest, struct str *ret_name, struct str *ret_value);
/* Finds the members with these names, which have no escapes. A missing one is a null string. */
void json_find_members(struct str object, const char *const *names, size_t count, struct str *ret_values);

/* Returns the first character, which tells the kind of a value, or 0 if the value is missing. */
static inline char json_kind(struct str value)
{
    return value.length == 0 ? '\0' : value.at[0];
}

/* Returns the content of a string: a view of `value`, or a copy in the arena if it has escapes. Returns a
 * null string for other values and if memory runs out. */
struct str json_unquote(struct str value, struct arena *arena);
/* The same, with the copy in `scratch`, which is emptied first. */
struct str json_unquote_into(struct str value, struct buf *scratch);
/* Decodes a string, which need not have been checked. `at` is just past its opening quote. The bytes go to
 * *to, which advances and may begin at or before `at`. Returns the position past the closing quote, or NULL
 * if the string is invalid. With is_lossy, half of a surrogate pair is valid, and becomes U+FFFD. */
const char *json_unescape(const char *at, const char *end, bool is_lossy, char **to);
/* Appends the value with spaces in place of its line breaks. */
void json_append_one_line(struct buf *to, struct str value);

#endif
