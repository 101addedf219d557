#include "protocol/decode/schema_cache.h"

#include "common/hashmap.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

struct schema_cache {
    struct registry_settings settings;
    const struct clock *clock;
    schema_get_fn get; /* NULL: HTTP */
    void *get_arg;
    struct schema_cache *shared; /* not NULL: this cache only restricts that one */
    schema_permit_fn permits;
    void *permits_arg;

    pthread_mutex_t lock; /* guards the fields below; never held during a request */
    struct hashmap *schemas;
    struct list by_use; /* the least recently used last */
    size_t bytes;
    struct schema *outage; /* the last failure to reach the registry, which stands for every missing schema */
};

struct schema_cache *schema_cache_new(const struct registry_settings *settings, const struct clock *clock)
{
    struct schema_cache *cache = malloc(sizeof *cache);

    if (cache == NULL)
        return NULL;
    *cache = (struct schema_cache){.settings = *settings, .clock = clock, .schemas = hashmap_new()};
    if (cache->schemas == NULL) {
        free(cache);
        return NULL;
    }
    pthread_mutex_init(&cache->lock, NULL);
    list_init(&cache->by_use);
    return cache;
}

struct schema_cache *schema_cache_restrict(struct schema_cache *shared, schema_permit_fn permits, void *arg)
{
    struct schema_cache *cache = schema_cache_new(&shared->settings, shared->clock);

    if (cache != NULL) {
        cache->shared = shared;
        cache->permits = permits;
        cache->permits_arg = arg;
    }
    return cache;
}

void schema_cache_set_source(struct schema_cache *cache, schema_get_fn get, void *arg)
{
    cache->get = get;
    cache->get_arg = arg;
}

int64_t schema_cache_now_us(const struct schema_cache *cache)
{
    return clock_monotonic_us(cache->clock);
}

static struct schema *schema_ref(struct schema *schema)
{
    schema->references++;
    return schema;
}

void schema_unref(struct schema *schema)
{
    if (schema == NULL || --schema->references > 0)
        return;
    arena_free(schema->arena);
    free(schema);
}

static struct str key_of_schema(const struct schema_query *query)
{
    return str_of_bytes(query, offsetof(struct schema_query, subject) + strlen(query->subject));
}

static size_t bytes_of_schema(const struct schema *schema)
{
    return schema->arena == NULL ? 0 : arena_used_bytes(schema->arena);
}

static void evict_schema(struct schema_cache *cache, struct schema *schema)
{
    hashmap_remove(cache->schemas, key_of_schema(&schema->query));
    list_remove(&schema->link);
    cache->bytes -= bytes_of_schema(schema);
    schema_unref(schema);
}

static void evict_oldest_schema(struct schema_cache *cache)
{
    evict_schema(cache, CONTAINER_OF(cache->by_use.previous, struct schema, link));
}

void schema_cache_free(struct schema_cache *cache)
{
    if (cache == NULL)
        return;
    while (!list_is_empty(&cache->by_use))
        evict_oldest_schema(cache);
    schema_unref(cache->outage);
    hashmap_free(cache->schemas);
    pthread_mutex_destroy(&cache->lock);
    free(cache);
}

/* The caller holds the lock. While the registry is down, a schema is used beyond its time. */
static struct schema *look_up_schema(struct schema_cache *cache, const struct schema_query *query,
                                     int64_t now_us)
{
    struct schema *schema = hashmap_get(cache->schemas, key_of_schema(query));
    bool is_down = cache->outage != NULL && now_us < cache->outage->expires_us;

    if (schema == NULL || (now_us >= schema->expires_us && !(is_down && schema_is_usable(schema))))
        return is_down ? schema_ref(cache->outage) : NULL;
    list_remove(&schema->link);
    list_push_front(&cache->by_use, &schema->link);
    return schema_ref(schema);
}

/* A parser's error may quote the schema. Other failures, and JSON that is shown without its schema, reveal
 * nothing. */
static bool is_schema_permitted(const struct schema_cache *cache, const struct schema *schema)
{
    const struct parsed_schema parsed = {schema->kind, schema->avro, schema->proto, schema->json};
    const struct parsed_schema *content = schema_is_usable(schema) ? &parsed : NULL;

    if (content == NULL ? !schema->is_unsupported : schema->kind == SCHEMA_JSON && schema->json == NULL)
        return true;
    if (schema->query.version != 0)
        return cache->permits(cache->permits_arg, str_of(schema->query.subject), content);
    for (size_t i = 0; i < schema->subject_count; i++) {
        if (cache->permits(cache->permits_arg, schema->subjects[i], content))
            return true;
    }
    return schema->subject_count == 0 && cache->permits(cache->permits_arg, STR_LITERAL(""), content);
}

static struct schema *get_permitted_schema(const struct schema_cache *cache, const struct schema_query *query,
                                           struct schema *(*get)(struct schema_cache *,
                                                                 const struct schema_query *))
{
    struct schema_query with_subjects = *query;
    struct schema *schema, *refusal;

    with_subjects.wants_subjects = query->version == 0;
    schema = (*get)(cache->shared, &with_subjects);
    if (schema == NULL || is_schema_permitted(cache, schema))
        return schema;
    refusal = malloc(sizeof *refusal);
    if (refusal != NULL) {
        *refusal =
            (struct schema){.query = *query, .id = query->id, .kind = SCHEMA_UNUSABLE, .references = 1};
        snprintf(refusal->problem, sizeof refusal->problem, "%s",
                 !schema_is_usable(schema) ? "it is too large, or cannot be parsed"
                 : query->version == 0 && schema->subject_count == 0
                     ? "the registry does not name its subjects, so you need the permission READ for topic "
                       "_schemas"
                     : "you need the permission DESCRIBE for the topic of its subject");
    }
    schema_unref(schema);
    return refusal;
}

struct schema *schema_cache_find(struct schema_cache *cache, const struct schema_query *query)
{
    int64_t now_us = schema_cache_now_us(cache);
    struct schema *schema;

    if (cache->shared != NULL)
        return get_permitted_schema(cache, query, schema_cache_find);
    pthread_mutex_lock(&cache->lock);
    schema = look_up_schema(cache, query, now_us);
    pthread_mutex_unlock(&cache->lock);
    return schema;
}

/* The caller holds the lock. */
static void keep_schema(struct schema_cache *cache, struct schema *schema)
{
    struct schema *old = hashmap_get(cache->schemas, key_of_schema(&schema->query));

    if (old != NULL)
        evict_schema(cache, old);
    if (hashmap_put(cache->schemas, key_of_schema(&schema->query), schema) != PST_OK)
        return;
    list_push_front(&cache->by_use, &schema_ref(schema)->link);
    cache->bytes += bytes_of_schema(schema);
    while (hashmap_count(cache->schemas) > SCHEMAS_MAX || cache->bytes > SCHEMA_CACHE_BYTES_MAX)
        evict_oldest_schema(cache);
}

/* A subject's versions change, and someone who has just registered a missing one tries again at once. */
static int64_t lifetime_us(const struct schema *schema)
{
    if (schema->query.version != 0 && schema->kind == SCHEMA_UNKNOWN)
        return 0;
    if (!schema_is_usable(schema))
        return SCHEMA_FAILURE_US;
    return schema->query.version != 0 ? SCHEMA_VERSION_US : SCHEMA_KEPT_US;
}

struct schema *schema_cache_fetch(struct schema_cache *cache, const struct schema_query *query)
{
    struct schema *schema;
    int64_t now_us;

    if (cache->shared != NULL)
        return get_permitted_schema(cache, query, schema_cache_fetch);
    schema = schema_cache_find(cache, query);
    if (schema != NULL || (schema = calloc(1, sizeof *schema)) == NULL)
        return schema;
    schema->query = *query;
    schema->references = 1;
    if (cache->get != NULL)
        schema_load(cache->get, cache->get_arg, schema);
    else
        schema_fetch(&cache->settings, schema);
    now_us = schema_cache_now_us(cache);
    schema->expires_us = now_us + lifetime_us(schema);
    pthread_mutex_lock(&cache->lock);
    if (schema->kind == SCHEMA_UNREACHABLE) {
        schema_unref(cache->outage);
        cache->outage = schema;
        schema = look_up_schema(cache, query, now_us);
    } else {
        keep_schema(cache, schema);
    }
    pthread_mutex_unlock(&cache->lock);
    return schema;
}
