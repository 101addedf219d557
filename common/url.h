/* Splits URLs and addresses, and writes and reads percent escapes. Thread: any.
 *
 * The url_take functions remove the parts of SCHEME://LOGIN@HOST:PORT/PATH from the start of a text, one
 * after the other. What they return is a view of that text. */
#ifndef PENSTOCK_COMMON_URL_H
#define PENSTOCK_COMMON_URL_H

#include "common/buf.h"

#define URL_BYTES_MAX 16384u

/* Takes "SCHEME://". Returns the scheme, or a null string. */
struct str url_take_scheme(struct str *text);
/* Takes all up to the last @, so a password needs no escapes. Returns "USER:PASSWORD", or a null string. */
struct str url_take_login(struct str *text);
/* Takes all before the first /, ? or #. */
struct str url_take_authority(struct str *text);
/* Splits HOST[:PORT] at its last colon, and removes the brackets of an IPv6 address. A missing port is a null
 * string. Returns false, with all of `text` as the host, if the brackets do not enclose the host. */
bool url_split_address(struct str text, struct str *ret_host, struct str *ret_port);

/* Appends `text` with %XX for all but letters, digits, "-._~" and the characters of `kept`. */
void url_escape(struct buf *to, struct str text, const char *kept);
/* Takes one byte, or the %XX that stands for one, from a text that is not empty. Returns false if it has
 * taken a % that two hexadecimal digits do not follow. */
bool url_take_byte(struct str *text, char *ret);

struct http_url {
    bool encrypted;      /* https */
    char authority[272]; /* host and port as they were written */
    char host[256];
    char port[16];
    char target[URL_BYTES_MAX]; /* "/path?query" */
};

/* Returns false unless `text` is an http or https URL that fits and has no login or white space. */
MUST_CHECK bool http_url_parse(const char *text, struct http_url *ret);
/* Like http_url_parse, for the Location of a redirect from `base`, which may be relative. */
MUST_CHECK bool http_url_resolve(const struct http_url *base, const char *location, struct http_url *ret);
/* Like http_url_parse, for the URL that these parts form. */
MUST_CHECK bool http_url_format(struct http_url *ret, const char *format, ...) PRINTF_LIKE(2, 3);

#endif
