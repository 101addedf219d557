/* ACLs. The metadata stores them as Kafka's records, and broker/core/acl enforces them. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_ACLS_H
#define PENSTOCK_BROKER_CORE_METADATA_ACLS_H

#include "broker/core/metadata/metadata.h"
#include "protocol/acl.h"
#include "protocol/error_codes.h"

size_t metadata_acl_count(const struct metadata_image *image); /* any thread */

/* Calls `fn` for every ACL, in no particular order. The strings live as long as the image. Stops and
 * returns false if `fn` returns false or memory runs out. Any thread. */
bool metadata_acl_each(const struct metadata_image *image, bool (*fn)(void *arg, const struct acl *acl),
                       void *arg);
/* The same for the ACLs that match the filter. */
bool metadata_acl_each_match(const struct metadata_image *image, const struct acl *filter,
                             bool (*fn)(void *arg, const struct acl *acl), void *arg);
/* Returns whether an ACL matches the filter. Any thread. */
bool metadata_has_acl(const struct metadata_image *image, const struct acl *filter);

/* Returns true if the changed record is, or was, an ACL. */
bool metadata_is_acl(const struct metadata_record_change *change);
/* Decodes the ACL in one side of a struct metadata_record_change. The ACL's strings point into `record`.
 * Clears the arena first. Fails with PST_NOT_FOUND if the record holds no ACL, or with PST_NOMEM. */
MUST_CHECK enum pst_status metadata_acl_read(struct str record, struct arena *scratch, struct acl *ret);

#define METADATA_ACL_CHANGES_MAX 10000 /* per operation, as in Kafka */

struct metadata_new_acl {
    struct acl acl;
    enum kafka_error error; /* out */
    const char *error_text;
    bool is_new; /* out: the ACL did not exist before */
};

/* Returns Kafka's message if Kafka would not create the ACL, or else NULL. The text may be in the arena. Any
 * thread. */
const char *metadata_acl_fault(const struct acl *acl, struct arena *arena);
/* A metadata operation (metadata.h). Creating an ACL that already exists succeeds and adds no duplicate. */
void metadata_create_acls(struct metadata *md, struct metadata_new_acl *acls, unsigned count,
                          struct arena *arena, struct metadata_op *op);

struct metadata_acl_deletion {
    struct acl filter;
    enum kafka_error error; /* out */
    const char *error_text;
    struct acl *deleted; /* out, in the arena; an ACL that matches several filters is listed for each */
    unsigned deleted_count;
};

/* A metadata operation. Deletes all ACLs that match the filters, or none. */
void metadata_delete_acls(struct metadata *md, struct metadata_acl_deletion *deletions, unsigned count,
                          struct arena *arena, struct metadata_op *op);

#endif
