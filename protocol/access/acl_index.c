#include "protocol/access/acl_index.h"

#include "common/buf.h"
#include "common/bug.h"
#include "common/subnet.h"

#include <stdlib.h>

#define KEY_BYTES_MAX    (1u << 20)
#define KEY_HEADER_BYTES (1 + sizeof(uint32_t)) /* the resource type and the length of the host */

/* ---- grants ---- */

static void grant_ref(void *value)
{
    atomic_fetch_add_explicit(&((struct acl_grant *)value)->references, 1, memory_order_relaxed);
}

static void grant_unref(void *value)
{
    if (atomic_fetch_sub_explicit(&((struct acl_grant *)value)->references, 1, memory_order_acq_rel) == 1)
        free(value);
}

static struct str grant_name(const void *value)
{
    return ((const struct acl_grant *)value)->name;
}

static const struct persistent_map_kind grant_kind = {
    .key_of = grant_name, .ref = grant_ref, .unref = grant_unref};

/* ---- grantees ---- */

static void grantee_ref(void *value)
{
    atomic_fetch_add_explicit(&((struct acl_grantee *)value)->references, 1, memory_order_relaxed);
}

static void grantee_unref(void *value)
{
    struct acl_grantee *grantee = value;

    if (atomic_fetch_sub_explicit(&grantee->references, 1, memory_order_acq_rel) != 1)
        return;
    persistent_map_drop(&grantee->literals);
    persistent_map_drop(&grantee->prefixes);
    free(grantee->lengths);
    free(grantee);
}

static struct str grantee_key(const void *value)
{
    return ((const struct acl_grantee *)value)->key;
}

static const struct persistent_map_kind grantee_kind = {
    .key_of = grantee_key, .ref = grantee_ref, .unref = grantee_unref};

/* Writes a grantee's key, up to the principal at its end. */
static void begin_key(struct buf *key, int resource, struct str host)
{
    buf_reset(key);
    buf_put_u8(key, (uint8_t)resource);
    buf_put_be32(key, (uint32_t)host.length);
    buf_append_str(key, host);
}

static struct acl_grantee *grantee_new(struct str key, struct str host, uint64_t owner)
{
    struct acl_grantee *grantee = calloc(1, sizeof *grantee + key.length);
    const char *copy = (const char *)(grantee + 1);

    if (grantee == NULL)
        return NULL;
    memcpy(grantee + 1, key.at, key.length);
    atomic_init(&grantee->references, 1);
    grantee->owner = owner;
    grantee->key = str_of_bytes(copy, key.length);
    grantee->host = str_of_bytes(copy + KEY_HEADER_BYTES, host.length);
    grantee->principal =
        str_of_bytes(copy + KEY_HEADER_BYTES + host.length, key.length - KEY_HEADER_BYTES - host.length);
    persistent_map_init(&grantee->literals, &grant_kind);
    persistent_map_init(&grantee->prefixes, &grant_kind);
    return grantee;
}

static struct acl_grantee *grantee_copy(const struct acl_grantee *from, uint64_t owner)
{
    struct acl_grantee *grantee = grantee_new(from->key, from->host, owner);
    size_t lengths_bytes = from->length_count * sizeof *from->lengths;

    if (grantee == NULL)
        return NULL;
    persistent_map_copy(&grantee->literals, &from->literals);
    persistent_map_copy(&grantee->prefixes, &from->prefixes);
    if (lengths_bytes == 0)
        return grantee;
    grantee->lengths = malloc(lengths_bytes);
    if (grantee->lengths == NULL) {
        grantee_unref(grantee);
        return NULL;
    }
    memcpy(grantee->lengths, from->lengths, lengths_bytes);
    grantee->length_count = from->length_count;
    return grantee;
}

/* Finds a grantee that this index may change, creating or copying it on first use. *ret is borrowed. */
static enum pst_status own_grantee(struct acl_index *index, struct str key, struct str host,
                                   struct acl_grantee **ret)
{
    struct acl_grantee *grantee = persistent_map_find(&index->grantees, key);
    enum pst_status status;

    if (grantee != NULL && grantee->owner == index->number) {
        *ret = grantee;
        return PST_OK;
    }
    grantee = grantee == NULL ? grantee_new(key, host, index->number) : grantee_copy(grantee, index->number);
    if (grantee == NULL)
        return PST_NOMEM;
    status = persistent_map_put(&index->grantees, grantee);
    *ret = grantee;
    grantee_unref(grantee);
    return status;
}

/* ---- subnets ---- */

struct acl_subnet {
    _Atomic unsigned references;
    uint32_t entry_count;
    struct subnet range;
    struct str host; /* as the ACLs spell it */
};

static void acl_subnet_ref(void *value)
{
    atomic_fetch_add_explicit(&((struct acl_subnet *)value)->references, 1, memory_order_relaxed);
}

static void acl_subnet_unref(void *value)
{
    if (atomic_fetch_sub_explicit(&((struct acl_subnet *)value)->references, 1, memory_order_acq_rel) == 1)
        free(value);
}

static struct str acl_subnet_host(const void *value)
{
    return ((const struct acl_subnet *)value)->host;
}

static const struct persistent_map_kind subnet_kind = {
    .key_of = acl_subnet_host, .ref = acl_subnet_ref, .unref = acl_subnet_unref};

/* If the host is a subnet, adds `by` (1 or -1) to its count of ACLs. */
static enum pst_status count_subnet(struct acl_index *index, struct str host, int by)
{
    const struct acl_subnet *old;
    struct acl_subnet *subnet;
    struct subnet range;
    enum pst_status status;

    if (!subnet_parse(host, &range))
        return PST_OK;
    old = persistent_map_find(&index->subnets, host);
    subnet = malloc(sizeof *subnet + host.length);
    if (subnet == NULL)
        return PST_NOMEM;
    atomic_init(&subnet->references, 1);
    subnet->entry_count = (old == NULL ? 0 : old->entry_count) + (uint32_t)by;
    subnet->range = range;
    memcpy(subnet + 1, host.at, host.length);
    subnet->host = str_of_bytes(subnet + 1, host.length);
    status = subnet->entry_count == 0 ? persistent_map_remove(&index->subnets, host)
                                      : persistent_map_put(&index->subnets, subnet);
    acl_subnet_unref(subnet);
    return status;
}

/* ---- lifecycle ---- */

void acl_index_init(struct acl_index *index, bool counts_all)
{
    static _Atomic uint64_t numbers;

    *index = (struct acl_index){.counts_all = counts_all};
    index->number = atomic_fetch_add_explicit(&numbers, 1, memory_order_relaxed) + 1;
    persistent_map_init(&index->grantees, &grantee_kind);
    persistent_map_init(&index->subnets, &subnet_kind);
}

void acl_index_copy(struct acl_index *to, const struct acl_index *from)
{
    acl_index_init(to, from->counts_all);
    persistent_map_copy(&to->grantees, &from->grantees);
    persistent_map_copy(&to->subnets, &from->subnets);
}

void acl_index_drop(struct acl_index *index)
{
    persistent_map_drop(&index->grantees);
    persistent_map_drop(&index->subnets);
}

/* ---- changing ---- */

/* Adds `by` (1 or -1) to the count of prefixes with this length. */
static enum pst_status count_length(struct acl_grantee *grantee, size_t length, int by)
{
    struct acl_prefix_length *lengths;
    unsigned at = 0;

    while (at < grantee->length_count && grantee->lengths[at].length < length)
        at++;
    if (at < grantee->length_count && grantee->lengths[at].length == length) {
        grantee->lengths[at].count += (uint32_t)by;
        if (grantee->lengths[at].count == 0) {
            grantee->length_count--;
            memmove(&grantee->lengths[at], &grantee->lengths[at + 1],
                    (grantee->length_count - at) * sizeof *lengths);
        }
        return PST_OK;
    }
    lengths = realloc(grantee->lengths, (grantee->length_count + 1) * sizeof *lengths);
    if (lengths == NULL)
        return PST_NOMEM;
    memmove(&lengths[at + 1], &lengths[at], (grantee->length_count - at) * sizeof *lengths);
    lengths[at] = (struct acl_prefix_length){.length = (uint32_t)length, .count = 1};
    grantee->lengths = lengths;
    grantee->length_count++;
    return PST_OK;
}

/* Returns the bit of the ACL's operation, or 0 for an operation that only a later version knows. Such an
 * ACL still covers its resource, but no request needs its operation. */
static uint16_t entry_bit(const struct acl *acl)
{
    return acl->operation < 0 || acl->operation > ACL_OPERATION_MAX ? 0 : (uint16_t)ACL_BIT(acl->operation);
}

/* Adds the ACL to the grant for its name if `by` is 1, or removes it if `by` is -1. */
static enum pst_status change_grant(struct acl_grantee *grantee, const struct acl *acl, int by)
{
    struct persistent_map *grants = acl->pattern == ACL_PREFIXED ? &grantee->prefixes : &grantee->literals;
    const struct acl_grant *old = persistent_map_find(grants, acl->name);
    struct acl_grant *grant = malloc(sizeof *grant + acl->name.length);
    enum pst_status status = PST_OK;

    if (grant == NULL)
        return PST_NOMEM;
    atomic_init(&grant->references, 1);
    grant->entry_count = (old == NULL ? 0 : old->entry_count) + (uint32_t)by;
    grant->allowed = old == NULL ? 0 : old->allowed;
    grant->denied = old == NULL ? 0 : old->denied;
    grant->pattern = acl->pattern;
    memcpy(grant + 1, acl->name.at, acl->name.length);
    grant->name = str_of_bytes(grant + 1, acl->name.length);
    if (acl->permission == ACL_ALLOW)
        grant->allowed ^= entry_bit(acl);
    else
        grant->denied ^= entry_bit(acl);
    if (acl->pattern == ACL_PREFIXED && (old == NULL || grant->entry_count == 0))
        status = count_length(grantee, acl->name.length, by);
    if (status == PST_OK)
        status = grant->entry_count == 0 ? persistent_map_remove(grants, acl->name)
                                         : persistent_map_put(grants, grant);
    grant_unref(grant);
    return status;
}

static enum pst_status change_grantee(struct acl_index *index, struct str key, struct str host,
                                      const struct acl *acl, int by)
{
    struct acl_grantee *grantee;
    enum pst_status status = own_grantee(index, key, host, &grantee);

    if (status == PST_OK)
        status = change_grant(grantee, acl, by);
    if (status == PST_OK && grantee->literals.count + grantee->prefixes.count == 0)
        status = persistent_map_remove(&index->grantees, key);
    return status;
}

/* Whether adding (`by` is 1) or removing (-1) the ACL would change the index. */
static bool is_change(const struct acl_index *index, struct str key, const struct acl *acl, int by)
{
    const struct acl_grantee *grantee = persistent_map_find(&index->grantees, key);
    const struct acl_grant *grant = NULL;

    if (grantee != NULL)
        grant = persistent_map_find(acl->pattern == ACL_PREFIXED ? &grantee->prefixes : &grantee->literals,
                                    acl->name);
    if (grant == NULL || entry_bit(acl) == 0)
        return by > 0 || grant != NULL;
    return (((acl->permission == ACL_ALLOW ? grant->allowed : grant->denied) & entry_bit(acl)) != 0) ==
           (by < 0);
}

static enum pst_status change_index(struct acl_index *index, const struct acl *acl, int by)
{
    struct buf key;
    enum pst_status status;

    buf_init(&key, KEY_BYTES_MAX);
    begin_key(&key, acl->resource, acl->host);
    buf_append_str(&key, acl->principal);
    if (key.status != PST_OK)
        status = PST_NOMEM;
    else if (!is_change(index, buf_view(&key), acl, by))
        status = by > 0 ? PST_EXISTS : PST_NOT_FOUND;
    else
        status = change_grantee(index, buf_view(&key), acl->host, acl, by);
    if (status == PST_OK)
        status = count_subnet(index, acl->host, by);
    if (status == PST_OK && index->counts_all) {
        begin_key(&key, acl->resource, str_null());
        status = change_grantee(index, buf_view(&key), str_null(), acl, by);
    }
    buf_free(&key);
    return status;
}

enum pst_status acl_index_add(struct acl_index *index, const struct acl *acl)
{
    return change_index(index, acl, 1);
}

enum pst_status acl_index_remove(struct acl_index *index, const struct acl *acl)
{
    return change_index(index, acl, -1);
}

/* ---- finding ---- */

static const struct acl_grantee *grantee_find(const struct acl_index *index, const struct buf *key)
{
    BUG_ON(key->status != PST_OK); /* no decision is possible without these few hundred bytes */
    return persistent_map_find(&index->grantees, buf_view(key));
}

struct grantee_search {
    const struct acl_index *index;
    const struct principal *principal;
    int resource;
    struct subnet address; /* the principal's address */
    struct buf key;
    const struct acl_grantee **found;
    unsigned count;
};

static void add_found_grantee(struct grantee_search *search)
{
    search->found[search->count] = grantee_find(search->index, &search->key);
    if (search->found[search->count] != NULL)
        search->count++;
}

static void search_host(struct grantee_search *search, struct str host)
{
    begin_key(&search->key, search->resource, host);
    buf_append_text(&search->key, ACL_ANYBODY);
    add_found_grantee(search);
    begin_key(&search->key, search->resource, host);
    buf_append_str(&search->key, search->principal->type);
    buf_append_text(&search->key, ":");
    buf_append_str(&search->key, search->principal->name);
    add_found_grantee(search);
}

static bool search_subnet(void *arg, void *value)
{
    struct grantee_search *search = arg;
    const struct acl_subnet *subnet = value;

    if (subnet_contains(&subnet->range, &search->address))
        search_host(search, subnet->host);
    return true;
}

const struct acl_grantee **acl_index_find(const struct acl_index *index, const struct principal *principal,
                                          int resource, unsigned *ret_count)
{
    struct grantee_search search = {.index = index, .principal = principal, .resource = resource};

    search.found = malloc(2 * (2 + index->subnets.count) * sizeof(const struct acl_grantee *));
    BUG_ON(search.found == NULL); /* as in grantee_find */
    buf_init(&search.key, KEY_BYTES_MAX);
    search_host(&search, principal->host);
    search_host(&search, STR_LITERAL(ACL_EVERYWHERE));
    if (index->subnets.count > 0 && subnet_of_address(principal->host, &search.address))
        persistent_map_each(&index->subnets, search_subnet, &search);
    buf_free(&search.key);
    *ret_count = search.count;
    return search.found;
}

const struct acl_grant *acl_next_covering(const struct acl_grantee *grantee, struct str name,
                                          unsigned *cursor)
{
    enum { BY_NAME, BY_EVERY_NAME, BY_PREFIXES };
    const struct acl_grant *grant = NULL;

    if (*cursor == BY_NAME) {
        grant = persistent_map_find(&grantee->literals, name);
        *cursor = BY_EVERY_NAME;
    }
    if (grant == NULL && *cursor == BY_EVERY_NAME) {
        grant = persistent_map_find(&grantee->literals, STR_LITERAL(ACL_EVERY_NAME));
        *cursor = BY_PREFIXES;
    }
    for (; grant == NULL && *cursor - BY_PREFIXES < grantee->length_count; ++*cursor) {
        size_t length = grantee->lengths[*cursor - BY_PREFIXES].length;

        if (length > name.length)
            break;
        grant = persistent_map_find(&grantee->prefixes, str_of_bytes(name.at, length));
    }
    return grant;
}

static const struct acl_grantee *grantee_of_all(const struct acl_index *index, int resource)
{
    const struct acl_grantee *all;
    struct buf key;

    buf_init(&key, KEY_BYTES_MAX);
    begin_key(&key, resource, str_null());
    all = grantee_find(index, &key);
    buf_free(&key);
    return all;
}

bool acl_index_has_any(const struct acl_index *index, int resource)
{
    return grantee_of_all(index, resource) != NULL;
}

bool acl_index_covers(const struct acl_index *index, int resource, struct str name)
{
    const struct acl_grantee *all = grantee_of_all(index, resource);
    unsigned cursor = 0;

    return all != NULL && acl_next_covering(all, name, &cursor) != NULL;
}
