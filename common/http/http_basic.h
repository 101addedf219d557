/* HTTP's Basic credentials.  Thread: any. */
#ifndef PENSTOCK_COMMON_HTTP_HTTP_BASIC_H
#define PENSTOCK_COMMON_HTTP_HTTP_BASIC_H

#include "common/buf.h"

/* Returns the "USER:PASSWORD" of a URL, or a null string. */
struct str http_login_in_url(struct str url);
/* Appends a header line for "USER:PASSWORD". With is_escaped, %XX stands for a byte, as in a URL. */
void http_append_basic(struct buf *to, const char *header, struct str login, bool is_escaped);

#endif
