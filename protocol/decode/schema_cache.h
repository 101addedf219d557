/* Keeps the schemas of one registry, and briefly also the failures to fetch them. It has no thread, and
 * contacts the registry only when a caller asks.
 *
 * Thread: any. Only schema_cache_fetch blocks. */
#ifndef PENSTOCK_PROTOCOL_DECODE_SCHEMA_CACHE_H
#define PENSTOCK_PROTOCOL_DECODE_SCHEMA_CACHE_H

#include "common/os/clock.h"
#include "protocol/decode/schema_fetch.h"

#define SCHEMAS_MAX            1000u
#define SCHEMA_CACHE_BYTES_MAX (32u << 20)
#define SCHEMA_FAILURE_US      INT64_C(5000000)
#define SCHEMA_VERSION_US      INT64_C(1000000)
#define SCHEMA_KEPT_US         INT64_C(600000000) /* a registry that was emptied gives out the same IDs again */

struct schema_cache;

/* Borrows the clock and the strings of the settings, which registry_settings_check has accepted. Returns NULL
 * if out of memory. */
struct schema_cache *schema_cache_new(const struct registry_settings *settings, const struct clock *clock);
/* Whether a user may see a schema because of this subject. An empty subject stands for all of them. `schema`
 * is NULL if it cannot be parsed. */
typedef bool (*schema_permit_fn)(void *arg, struct str subject, const struct parsed_schema *schema);
/* Returns a cache that stores nothing, and gives out those schemas of `shared` that `permits` accepts for one
 * of their subjects. Others are SCHEMA_UNUSABLE. Borrows `shared`. Returns NULL if out of memory. */
struct schema_cache *schema_cache_restrict(struct schema_cache *shared, schema_permit_fn permits, void *arg);
void schema_cache_free(struct schema_cache *cache); /* accepts NULL */
/* For tests: replaces schema_fetch. */
void schema_cache_set_source(struct schema_cache *cache, schema_get_fn get, void *arg);
int64_t schema_cache_now_us(const struct schema_cache *cache);

/* Returns a reference to the schema or to a failure, or NULL if the registry has to be asked. */
struct schema *schema_cache_find(struct schema_cache *cache, const struct schema_query *query);
/* Like schema_cache_find, but asks the registry if needed. Returns NULL if out of memory. */
struct schema *schema_cache_fetch(struct schema_cache *cache, const struct schema_query *query);
void schema_unref(struct schema *schema); /* accepts NULL */

#endif
