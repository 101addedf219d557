/* Chooses the registry with which an HTTP request decodes and encodes records. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_SOURCE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_SOURCE_H

struct http_call;
struct schema_cache;

/* Returns the cache of schema.registry.url if that is set. Otherwise returns a new cache that reads the
 * built-in registry with the user's permissions, and lives until the call ends. Returns NULL if that registry
 * is disabled or was never used, or if out of memory. */
struct schema_cache *schema_cache_of_call(struct http_call *call);

#endif
