#include "broker/core/quota/limits.h"

#include "common/hashmap.h"
#include "common/uuid.h"

#include <arpa/inet.h>
#include <stdlib.h>

/* Reserved values. A name hashes to one of them with a probability of about 1 in 2^126. */
static const struct hash128 absent = {.low = 0, .high = 0};
static const struct hash128 any_name = {.low = 0, .high = 1}; /* the default entity */
static const struct hash128 an_address = {.low = 0, .high = 2};

static const char *const kind_keys[QUOTA_KINDS] = {
    [QUOTA_PRODUCE] = "producer_byte_rate",       [QUOTA_FETCH] = "consumer_byte_rate",
    [QUOTA_REQUEST] = "request_percentage",       [QUOTA_MUTATION] = "controller_mutation_rate",
    [QUOTA_CONNECT] = "connection_creation_rate",
};

struct limits {
    uint64_t secret[2];
    struct hashmap *by_entity; /* values: struct entity_limits */
    size_t counts[QUOTA_KINDS];
};

struct entity_limits {
    double of[QUOTA_KINDS]; /* 0 if there is no limit */
};

const char *quota_key(enum quota_kind kind)
{
    return kind_keys[kind];
}

struct limits *limits_new(void)
{
    struct limits *limits = calloc(1, sizeof *limits);
    struct uuid secret = uuid_random();

    if (limits == NULL)
        return NULL;
    memcpy(limits->secret, secret.bytes, sizeof limits->secret);
    limits->by_entity = hashmap_new();
    if (limits->by_entity == NULL) {
        free(limits);
        return NULL;
    }
    return limits;
}

void limits_free(struct limits *limits)
{
    if (limits == NULL)
        return;
    hashmap_free_with_values(limits->by_entity);
    free(limits);
}

struct hash128 limits_hash(const struct limits *limits, struct str name)
{
    return siphash128(limits->secret, name);
}

static struct str entity_key(const struct quota_entity *entity)
{
    return str_of_bytes(entity, sizeof *entity);
}

/* ---- setting ---- */

static struct hash128 hash_ipv6(const struct limits *limits, const struct in6_addr *address)
{
    return limits_hash(limits, str_of_bytes(address, sizeof *address));
}

/* An IPv4 address hashes like its IPv4-mapped IPv6 form. */
static struct hash128 hash_ipv4(const struct limits *limits, const struct in_addr *address)
{
    struct in6_addr mapped = {.s6_addr = {[10] = 0xff, [11] = 0xff}};

    memcpy(&mapped.s6_addr[12], address, sizeof *address);
    return hash_ipv6(limits, &mapped);
}

static bool hash_address_text(const struct limits *limits, struct str text, struct hash128 *ret)
{
    char copy[INET6_ADDRSTRLEN];
    struct in6_addr ipv6;
    struct in_addr ipv4;

    if (text.length >= sizeof copy)
        return false;
    memcpy(copy, text.at, text.length);
    copy[text.length] = '\0';
    if (inet_pton(AF_INET, copy, &ipv4) == 1)
        *ret = hash_ipv4(limits, &ipv4);
    else if (inet_pton(AF_INET6, copy, &ipv6) == 1)
        *ret = hash_ipv6(limits, &ipv6);
    else
        return false;
    return true;
}

static bool entity_of(const struct limits *limits, const struct metadata_quota *quota,
                      struct quota_entity *ret)
{
    *ret = (struct quota_entity){.user = absent, .client_id = absent};
    for (int32_t i = 0; i < quota->part_count; i++) {
        const struct metadata_quota_part *part = &quota->parts[i];
        bool is_default = str_is_null(part->name);

        if (str_equal_text(part->type, "user")) {
            ret->user = is_default ? any_name : limits_hash(limits, part->name);
        } else if (str_equal_text(part->type, "client-id")) {
            ret->client_id = is_default ? any_name : limits_hash(limits, part->name);
        } else {
            ret->user = any_name;
            ret->client_id = an_address;
            if (!str_equal_text(part->type, "ip") ||
                (!is_default && !hash_address_text(limits, part->name, &ret->user)))
                return false;
        }
    }
    return quota->part_count > 0;
}

static bool is_without_limits(const struct entity_limits *entity)
{
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        if (entity->of[kind] > 0)
            return false;
    }
    return true;
}

enum pst_status limits_set(struct limits *limits, const struct metadata_quota *quota, bool is_set)
{
    struct quota_entity entity;
    struct entity_limits *known;
    int kind = 0;

    while (kind < QUOTA_KINDS && !str_equal_text(quota->key, kind_keys[kind]))
        kind++;
    if (kind == QUOTA_KINDS || !entity_of(limits, quota, &entity))
        return PST_OK;
    known = hashmap_get(limits->by_entity, entity_key(&entity));
    if (known == NULL) {
        known = calloc(1, sizeof *known);
        if (known == NULL || hashmap_put(limits->by_entity, entity_key(&entity), known) != PST_OK) {
            free(known);
            return PST_NOMEM;
        }
    }
    if (known->of[kind] > 0)
        limits->counts[kind]--;
    known->of[kind] = is_set ? quota->value : 0;
    if (known->of[kind] > 0)
        limits->counts[kind]++;
    if (is_without_limits(known)) {
        hashmap_remove(limits->by_entity, entity_key(&entity));
        free(known);
    }
    return PST_OK;
}

bool limits_has(const struct limits *limits, enum quota_kind kind)
{
    return limits->counts[kind] > 0;
}

/* ---- lookup ---- */

void limits_of_client(const struct limits *limits, struct hash128 user, struct hash128 client_id,
                      struct quota_match ret[QUOTA_KINDS])
{
    /* For each kind, the first entity with a limit wins. A default gives each client its own limit of that
     * size; clients do not share it. */
    const struct {
        struct quota_entity named;
        struct quota_entity counted;
    } order[] = {
        {{user, client_id}, {user, client_id}},     {{user, any_name}, {user, client_id}},
        {{user, absent}, {user, absent}},           {{any_name, client_id}, {user, client_id}},
        {{any_name, any_name}, {user, client_id}},  {{any_name, absent}, {user, absent}},
        {{absent, client_id}, {absent, client_id}}, {{absent, any_name}, {absent, client_id}},
    };

    memset(ret, 0, QUOTA_KINDS * sizeof *ret);
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        const struct entity_limits *entity = hashmap_get(limits->by_entity, entity_key(&order[i].named));

        for (int kind = 0; kind < QUOTA_KINDS && entity != NULL; kind++) {
            if (entity->of[kind] > 0 && ret[kind].limit == 0)
                ret[kind] = (struct quota_match){entity->of[kind], order[i].counted};
        }
    }
}

struct quota_match limits_of_address(const struct limits *limits, const struct sockaddr_storage *peer)
{
    struct quota_entity own = {.user = any_name, .client_id = an_address};
    struct quota_entity others = own;
    const struct entity_limits *entity;

    if (peer->ss_family == AF_INET)
        own.user = hash_ipv4(limits, &((const struct sockaddr_in *)peer)->sin_addr);
    else if (peer->ss_family == AF_INET6)
        own.user = hash_ipv6(limits, &((const struct sockaddr_in6 *)peer)->sin6_addr);
    entity = hashmap_get(limits->by_entity, entity_key(&own));
    if (entity == NULL)
        entity = hashmap_get(limits->by_entity, entity_key(&others));
    return (struct quota_match){entity == NULL ? 0 : entity->of[QUOTA_CONNECT], own};
}
