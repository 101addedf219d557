/* Finds probable mistakes in settings that a person has written, for the broker and for clients.  The results
 * never contain a part of a value, because a value may hold a secret.  Thread: any. */
#ifndef PENSTOCK_COMMON_TEXT_SETTING_MISTAKES_H
#define PENSTOCK_COMMON_TEXT_SETTING_MISTAKES_H

#include "common/buf.h"

/* Returns a static text that follows the key in a warning and gives the remedy, or NULL.  Any value may have
 * a comment in it.  A path or a URL, which the key's name shows, may also have quotes, ~ or a variable.  Do
 * not pass a secret, in which all of these can be right.  May block on the file system. */
const char *setting_value_mistake(const char *key, struct str value);

/* Returns a static text that names the units of a setting whose value units_convert_setting has refused. */
const char *setting_unit_mistake(const char *key, const char *value);

/* Appends "PREFIX:LINE: ...\n" for each line of a properties file that gives a key another value than an
 * earlier line did.  `name_of` returns the name that a key and its aliases share, or NULL to skip the key.
 * Running out of memory only ends the search. */
void setting_put_repeats(struct str text, const char *(*name_of)(const char *key), const char *prefix,
                         struct buf *to);

/* Returns how many characters must be inserted, deleted or replaced to turn one key into the other, or
 * UINT_MAX if one has more than 127 bytes. */
unsigned setting_key_distance(const char *a, const char *b);

#endif
