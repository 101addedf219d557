/* The identity on whose behalf a request is served. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_PRINCIPAL_H
#define PENSTOCK_PROTOCOL_ACCESS_PRINCIPAL_H

#include "common/str.h"

/* Immutable, so any thread may read it. Reference-counted: the session holds a reference, and so does each
 * of its calls, which may outlive the session. */
struct principal {
    struct str type; /* "User" */
    struct str name;
    struct str host; /* the client's address as ACLs spell it: "10.0.0.1", "2001:db8:0:0:0:0:0:a" */
    _Atomic unsigned references; /* 0 for a static principal, which is never freed */
};

extern struct principal principal_anonymous; /* User:ANONYMOUS without a host */

/* Copies the strings. Returns a principal with one reference, or NULL if out of memory. */
struct principal *principal_new(struct str type, struct str name, struct str host);
struct principal *principal_ref(struct principal *principal);
void principal_unref(struct principal *principal); /* accepts NULL */

#endif
