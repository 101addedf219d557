/* Access control entries: stored here, in Kafka's records, and applied by broker/security. */
#ifndef PENSTOCK_BROKER_METADATA_ACLS_H
#define PENSTOCK_BROKER_METADATA_ACLS_H

#include "broker/metadata/metadata.h"
#include "protocol/acl.h"

size_t metadata_acl_count(const struct metadata_image *image); /* any thread */

/* Calls fn for every entry, in no order, until it returns false.  The texts live as long as the image.  Any
 * thread.  False: stopped so, or out of memory. */
bool metadata_acl_each(const struct metadata_image *image, bool (*fn)(void *arg, const struct acl *acl),
                       void *arg);

/* Whether the record is, or was, an entry. */
bool metadata_is_acl(const struct metadata_record_change *change);
/* The entry in a record that has changed (struct metadata_record_change), whose texts are views into it.
 * PST_NOT_FOUND: there is none in it; PST_NOMEM.  The arena is cleared first. */
MUST_CHECK enum pst_status metadata_acl_read(struct str record, struct arena *scratch, struct acl *ret);

#define METADATA_ACL_CHANGES_MAX 10000 /* of one intent, as in Kafka */

struct metadata_new_acl {
    struct acl acl;
    int16_t error; /* out */
    const char *error_text;
    bool is_new; /* out: it was not there before */
};

/* An intent (metadata.h).  An entry that is there already is no error, and no second one is made. */
void metadata_create_acls(struct metadata *md, struct metadata_new_acl *acls, unsigned count,
                          struct arena *arena, struct metadata_intent *intent);

struct metadata_acl_deletion {
    struct acl filter;
    int16_t error; /* out */
    const char *error_text;
    struct acl *deleted; /* out, in the arena.  An entry that several filters find is in the list of each. */
    unsigned deleted_count;
};

/* An intent.  All that the filters find, or nothing. */
void metadata_delete_acls(struct metadata *md, struct metadata_acl_deletion *deletions, unsigned count,
                          struct arena *arena, struct metadata_intent *intent);

#endif
