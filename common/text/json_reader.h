/* Reads JSON from a buffer that may be changed: texts are decoded where they stand, so nothing is allocated.
 *
 * The caller asks for what it expects, member by member.  The first call that meets something else notes a
 * problem; all later ones then return false.  Any thread. */
#ifndef PENSTOCK_COMMON_TEXT_JSON_READER_H
#define PENSTOCK_COMMON_TEXT_JSON_READER_H

#include "common/str.h"

struct json_reader {
    char *at;
    char *end;
    bool after_open;     /* no comma comes before the first item */
    const char *problem; /* NULL: none; static */
};

struct json_reader json_reader_of(char *at, size_t length);
/* Into an object ('{') or a list ('['). */
bool json_enter(struct json_reader *reader, char open);
/* Whether another item follows.  False: the end ('}' or ']') has been read, or there was a problem. */
bool json_more(struct json_reader *reader, char close);
/* A member's name and its colon. */
bool json_name(struct json_reader *reader, struct str *ret);
/* A text, or null.  The byte after it may be overwritten: with a NUL, say. */
bool json_text(struct json_reader *reader, struct str *ret);
/* A text in base64 as the bytes it stands for, or null. */
bool json_bytes(struct json_reader *reader, struct str *ret);
/* A whole number. */
bool json_number(struct json_reader *reader, int64_t *ret);
bool json_bool(struct json_reader *reader, bool *ret);
/* Whether null comes next; takes it then.  No problem otherwise. */
bool json_take_null(struct json_reader *reader);
/* Anything that is no object and no list. */
bool json_skip(struct json_reader *reader);
/* Notes a problem of the caller's, a static text; false. */
bool json_fail(struct json_reader *reader, const char *problem);
/* Nothing but blanks is left, and there was no problem. */
bool json_end(struct json_reader *reader);

#endif
