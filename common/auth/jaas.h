/* Parses the value of sasl.jaas.config, which is one Java login module with its options, and JAAS files,
 * which have such modules in named sections.
 *
 *    org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p";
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
    struct jaas_option *options; /* in written order; a repeated name keeps its last value */
    size_t option_count;
};

/* Allocates all of *ret in the arena. Returns PST_NOMEM, or PST_INVALID with the error and its position in
 * `reason`, which never quotes a possible password. */
MUST_CHECK enum pst_status jaas_parse(struct str text, struct arena *arena, struct jaas_module *ret,
                                      struct buf *reason);
/* Returns a null str if the option is not set. */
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

/* Parses any number of `SECTION { MODULE... };`. Results as for jaas_parse. */
MUST_CHECK enum pst_status jaas_parse_file(struct str text, struct arena *arena, struct jaas_file *ret,
                                           struct buf *reason);

#endif
