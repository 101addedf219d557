/* Kafka's StandardAuthorizer: access control entries of the metadata, and super users.
 *
 * Threads: acl_authorizer_follow: control; decisions: any, without locks. */
#ifndef PENSTOCK_BROKER_SECURITY_ACL_ACL_AUTHORIZER_H
#define PENSTOCK_BROKER_SECURITY_ACL_ACL_AUTHORIZER_H

#include "broker/metadata/image/image.h"
#include "broker/options/options.h"
#include "broker/security/authorizer.h"

struct arena;

/* Rules that were published, and how many threads are looking something up in them. */
struct acl_edition {
    struct acl_rules *rules; /* NULL: memory was out, nobody may do anything */
    _Atomic unsigned readers;
};

/* All but `base` is private. */
struct acl_authorizer {
    struct authorizer base;
    const struct broker_options *options;
    struct acl_edition editions[2]; /* one is current, the other gives way to the next */
    _Atomic unsigned current;
    _Atomic uint64_t generation; /* of remembered decisions; raised once the rules are current */
    struct acl_cache *cache;
    struct arena *scratch; /* control thread */
};

/* The options are borrowed for life.  *ret NULL: they ask for no authorizer, everybody may do everything. */
MUST_CHECK enum pst_status acl_authorizer_new(const struct broker_options *options,
                                              struct acl_authorizer **ret);
void acl_authorizer_free(struct acl_authorizer *authorizer); /* NULL is fine */
/* A metadata_subscriber; `delta` NULL: the first image. */
void acl_authorizer_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

#endif
