/* Checks against DNS rebinding and cross-site request forgery, with which a page of another site could use
 * the browser of a user who can reach the broker.
 *
 * Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_GUARD_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_GUARD_H

#include "common/buf.h"

#include <stdbool.h>

struct http_head {
    bool changes; /* the method is neither GET nor HEAD */
    bool has_body;
    bool encrypted;   /* the client used TLS, to the broker or to a proxy */
    const char *host; /* this and the following headers are NULL if absent */
    const char *origin;
    const char *fetch_site; /* Sec-Fetch-Site */
    const char *content_type;
    bool is_for_registry; /* the schema registry takes further content types */
};

/* Returns 0 if the request may proceed. Otherwise returns the HTTP status for the refusal, and writes the
 * reason and the remedy to `detail`. `hosts` is the value of penstock.http.hosts. */
int http_guard(const struct http_head *head, const char *hosts, struct buf *detail);

/* Returns whether the Host header (NULL if absent) is `name`, one of `hosts`, or a name that another site
 * cannot have. Only requests without credentials need this check, because browsers send credentials to a
 * single origin. */
bool http_host_is_known(const char *host, const char *hosts, const char *name);
/* Returns the name of penstock.http.hosts for a message: in the container image, that of its variable. */
const char *http_hosts_setting(void);
/* Returns the host part of "host:port", "[host]:port" or "scheme://host:port". */
struct str http_host_name(struct str host);

#endif
