/* Checks that keep a page of another site from using the browser of a user who can reach the broker: DNS
 * rebinding and cross-site request forgery.
 *
 * Any thread. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_GUARD_H
#define PENSTOCK_BROKER_HTTP_HTTP_GUARD_H

#include "common/buf.h"

#include <stdbool.h>

struct http_head {
    bool changes; /* any method but GET and HEAD */
    bool has_body;
    bool encrypted;   /* it came by TLS, to the broker or to a proxy */
    const char *host; /* the headers; NULL: there is none */
    const char *origin;
    const char *fetch_site; /* Sec-Fetch-Site */
    const char *content_type;
};

/* Returns 0, or the status with which to refuse a change; `detail` then says why, and what to do.  `hosts` is
 * penstock.http.hosts. */
int http_guard(const struct http_head *head, const char *hosts, struct buf *detail);

/* Whether the Host header (NULL: there is none) is `name`, one of `hosts`, or a name that a page of another
 * site cannot have.  Only requests without credentials need this: browsers send credentials to one origin. */
bool http_host_is_known(const char *host, const char *hosts, const char *name);
/* "host" of "host:port", "[host]:port" or "scheme://host:port". */
struct str http_host_name(struct str host);

#endif
