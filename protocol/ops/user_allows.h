/* Removes the allows of a user who is being deleted, so that a new user of that name inherits no access. Her
 * denies stay. Thread: one that may block. */
#ifndef PENSTOCK_PROTOCOL_OPS_USER_ALLOWS_H
#define PENSTOCK_PROTOCOL_OPS_USER_ALLOWS_H

#include "protocol/ops/sender.h"

struct user_allows {
    struct request_sender *sender;
    struct arena *arena; /* the caller's; holds the responses and `problem` */
    struct str user;
    bool is_sender; /* the requests are sent as this user */
    /* allow.everyone.if.no.acl.found is, or may be, true. A resource whose only ACLs are her allows then gets
     * a deny for her, because it would otherwise open to everybody. */
    bool may_be_open;
    bool only_counts;

    /* results */
    unsigned allow_count;
    unsigned deny_count; /* the new ones */
    struct str problem;  /* after an error; null if its code says all */
};

/* Call it before the passwords are deleted, so that an interrupted deletion can be repeated. Succeeds on a
 * broker without an authorizer. Returns KAFKA_POLICY_VIOLATION, and changes nothing, if the sender would
 * remove her own allows, after which she might be unable to finish. */
MUST_CHECK enum kafka_error user_allows_remove(struct user_allows *allows);

#endif
