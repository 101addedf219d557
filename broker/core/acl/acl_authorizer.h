/* The equivalent of Kafka's StandardAuthorizer: enforces the ACLs in the metadata, and super.users.
 *
 * Threads: acl_authorizer_follow runs on the control thread. Any thread may make decisions, without locks. */
#ifndef PENSTOCK_BROKER_CORE_ACL_ACL_AUTHORIZER_H
#define PENSTOCK_BROKER_CORE_ACL_ACL_AUTHORIZER_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "broker/core/security/authorizer.h"

struct acl_verdict;
struct arena;

/* A published version of the rules, and the number of threads that are reading it. */
struct acl_version {
    struct acl_rules *rules; /* NULL after running out of memory: everything is denied */
    _Atomic unsigned readers;
};

/* Every field except the first two is private. */
struct acl_authorizer {
    struct authorizer base;
    bool is_standalone; /* penstock.acls.suspended applies; set it before the first image */
    bool is_suspended_by_file;
    bool is_suspended;               /* control thread */
    _Atomic bool has_marked_schemas; /* see schemas_topic.h */
    const struct broker_options *options;
    struct acl_version versions[2]; /* one is current; the next update replaces the other */
    _Atomic unsigned current;
    _Atomic uint64_t generation; /* invalidates the cache; incremented after new rules are published */
    struct acl_cache *cache;
    struct arena *scratch; /* control thread */
};

/* Borrows `options` for the authorizer's lifetime. Sets *ret to NULL, which allows everything, if no
 * authorizer is configured. */
MUST_CHECK enum pst_status acl_authorizer_new(const struct broker_options *options,
                                              struct acl_authorizer **ret);
void acl_authorizer_free(struct acl_authorizer *authorizer); /* accepts NULL */
/* A metadata_subscriber. `delta` is NULL for the first image. */
void acl_authorizer_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

/* Each stands for the function of acl_rules.h with that name. */
enum acl_question { ACL_ALLOWED, ACL_GRANTED, ACL_DENIED, ACL_ALLOWED_ON_SHARED };

/* Returns operations as ACL_BITs, mostly from the cache. `base` belongs to a struct acl_authorizer. */
uint32_t acl_authorizer_ask(const struct authorizer *base, enum acl_question question,
                            const struct principal *principal, enum acl_resource resource, struct str name);

/* Decides one operation as the authorizer does, and reports the reason. `base` belongs to a struct
 * acl_authorizer. The strings of the deciding ACL are copied to the arena. Returns false if out of memory. */
MUST_CHECK bool acl_authorizer_explain(const struct authorizer *base, const struct principal *principal,
                                       enum acl_operation operation, enum acl_resource resource,
                                       struct str name, struct arena *arena, struct acl_verdict *ret);

/* For the requests by which a broker collects its own metrics. It may describe everything, and do nothing
 * else. The authorizer knows it by its address, so no login can become it. */
extern struct principal principal_monitor;

#endif
