/* Access control entries (ACLs) as data: a principal may, or may not, do something to a resource from a host.
 *
 * All numbers are Kafka's, on the wire and in the metadata; 0 is "unknown" everywhere. */
#ifndef PENSTOCK_PROTOCOL_ACL_H
#define PENSTOCK_PROTOCOL_ACL_H

#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

/* Kafka's codes (AclOperation), but for the first. */
enum acl_operation {
    ACL_NOTHING = -1, /* free to all, or allowed by what was asked before */
    ACL_ALL = 2,      /* of entries alone: nobody asks for it */
    ACL_READ = 3,
    ACL_WRITE = 4,
    ACL_CREATE = 5,
    ACL_DELETE = 6,
    ACL_ALTER = 7,
    ACL_DESCRIBE = 8,
    ACL_CLUSTER_ACTION = 9,
    ACL_DESCRIBE_CONFIGS = 10,
    ACL_ALTER_CONFIGS = 11,
    ACL_IDEMPOTENT_WRITE = 12,
    ACL_TWO_PHASE_COMMIT = 15,
};

/* What is asked about, in Kafka's codes (ResourceType).  Entries may also be about delegation tokens (6) and
 * users (7). */
enum acl_resource {
    ACL_TOPIC = 2,
    ACL_GROUP = 3,
    ACL_CLUSTER = 4, /* there is one, of the name ACL_CLUSTER_NAME */
    ACL_TXN_ID = 5,
};

#define ACL_CLUSTER_NAME STR_LITERAL("kafka-cluster")

enum acl_pattern {
    ACL_MATCH = 2,    /* of filters: whatever covers the name */
    ACL_LITERAL = 3,  /* the resource of this name; "*": every one */
    ACL_PREFIXED = 4, /* all whose names begin so */
};

enum acl_permission {
    ACL_DENY = 2,
    ACL_ALLOW = 3,
};

#define ACL_ANY            1 /* of filters, for each of the four */
#define ACL_ANYBODY        "User:*"
#define ACL_EVERYWHERE     "*"
#define ACL_EVERY_NAME     "*"
#define ACL_OPERATION_MAX  15

#define ACL_BIT(operation) (1u << (operation))

struct acl {
    int8_t resource;
    int8_t pattern;
    int8_t operation;
    int8_t permission;
    struct str name;
    struct str principal; /* "User:alice" */
    struct str host;      /* as principals have it (principal.h), or "*" */
};

/* A filter is an entry with ACL_ANY and null texts for what does not matter.  The others are compared
 * exactly: one for READ does not find an entry for ACL_ALL. */
bool acl_fits(const struct acl *acl, const struct acl *filter);

/* The four kinds of numbers in an entry, and Kafka's names for them: "TOPIC", "PREFIXED", "READ", "DENY". */
enum acl_field {
    ACL_FIELD_RESOURCE,
    ACL_FIELD_PATTERN,
    ACL_FIELD_OPERATION,
    ACL_FIELD_PERMISSION,
};

bool acl_code_is_known(enum acl_field field, int code);
const char *acl_code_name(enum acl_field field, int code); /* "UNKNOWN": none of ours */
int acl_code_of(enum acl_field field, struct str name);    /* 0: no such name */

#endif
