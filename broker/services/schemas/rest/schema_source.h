/* Chooses the registry with which an HTTP request decodes and encodes records. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_SOURCE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_SOURCE_H

struct http_call;
struct schema_cache;

/* Returns a cache with the schemas that the user may read, which lives until the call ends. They are from
 * schema.registry.url if that is set, and otherwise from the built-in registry. Returns NULL if that one
 * is disabled or was never used, or if out of memory. */
struct schema_cache *schema_cache_of_call(struct http_call *call);

#endif
