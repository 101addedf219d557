/* The value of sasl.jaas.config: one login module of Java's, and its options.  Also JAAS files, which have
 * such modules in named sections.
 *
 *     org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p";
 *
 * Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_JAAS_H
#define PENSTOCK_COMMON_AUTH_JAAS_H

#include "common/arena.h"
#include "common/buf.h"

#define JAAS_PLAIN_MODULE "org.apache.kafka.common.security.plain.PlainLoginModule"
#define JAAS_SCRAM_MODULE "org.apache.kafka.common.security.scram.ScramLoginModule"
#define JAAS_OAUTH_MODULE "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"

struct jaas_option {
    struct str name;
    struct str value;
};

struct jaas_module {
    struct str class_name;
    struct jaas_option *options; /* as they were written; of two with one name the last is kept */
    size_t option_count;
};

/* Everything in *ret is in the arena.  PST_INVALID: `reason` says where and what, and nothing that might be a
 * password; PST_NOMEM. */
MUST_CHECK enum pst_status jaas_parse(struct str text, struct arena *arena, struct jaas_module *ret,
                                      struct buf *reason);
/* Null: not set. */
struct str jaas_option(const struct jaas_module *module, const char *name);
/* Appends "NAME"="VALUE" so that jaas_parse reads the same bytes back.  Config providers find no reference in
 * it. */
void jaas_write_option(struct str name, struct str value, struct buf *out);

struct jaas_entry {
    struct str section;
    struct jaas_module module;
};

struct jaas_file {
    struct jaas_entry *entries; /* in the order of the file */
    size_t entry_count;
};

/* Reads `SECTION { MODULE... };` any number of times.  Results as jaas_parse. */
MUST_CHECK enum pst_status jaas_parse_file(struct str text, struct arena *arena, struct jaas_file *ret,
                                           struct buf *reason);

#endif
