#include "broker/services/apply/file_acls.h"

#include "broker/core/metadata/acls.h"
#include "broker/core/request/env.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/minmax.h"
#include "common/os/completion.h"

#include <openssl/sha.h>
#include <stdio.h>

#define CLAIMS_PREFIX   "penstock.config.topic.applied.acls."
#define CLAIM_LENGTH    32   /* hex digits of an ACL's SHA-256; a part has them without separators */
#define CLAIMS_PER_PART 1000 /* a setting's value has at most 32,767 bytes */
#define GUARD_PRINCIPAL "User:penstock.apply.file"

struct claims {
    const struct api_env *api;
    const struct apply_items *file;
    const struct metadata_image *image;
    struct arena *arena;
    struct hashmap *own, *others, *existing; /* sets of claims */
    struct buf next;                         /* this node's claims from now on */
    struct apply_items *dropped;
    struct buf *problem;

    struct metadata_config *writes;
    unsigned write_count;
    struct worker_job job;
    struct metadata_op op;
    struct completion written;
};

/* Returns a null string if out of memory. */
static struct str claim_of_acl(const struct acl *acl, char room[CLAIM_LENGTH + 1])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct buf fields;
    bool is_hashed;

    buf_init(&fields, APPLY_TEXT_BYTES);
    buf_printf(&fields, "%d %d %d %d %zu %zu ", acl->resource, acl->pattern, acl->operation, acl->permission,
               acl->name.length, acl->principal.length);
    buf_append_str(&fields, acl->name);
    buf_append_str(&fields, acl->principal);
    buf_append_str(&fields, acl->host);
    is_hashed = fields.status == PST_OK && SHA256((const uint8_t *)fields.at, fields.length, digest) != NULL;
    buf_free(&fields);
    for (size_t i = 0; is_hashed && i < CLAIM_LENGTH / 2; i++)
        snprintf(room + 2 * i, 3, "%02x", digest[i]);
    return is_hashed ? str_of_bytes(room, CLAIM_LENGTH) : str_null();
}

static const struct metadata_configs *settings_with_claims(const struct claims *claims)
{
    return metadata_configs_find(claims->image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
}

static bool is_part_of_other_node(const struct claims *claims, struct str suffix)
{
    struct str word;
    int64_t node;

    return str_next_part(&suffix, '.', &word) && str_parse_i64(word, &node) && node != claims->api->node_id &&
           metadata_broker_find(claims->image, (int32_t)node) != NULL;
}

/* Plans to remove each part that this node has or inherits. Like the following functions, it returns false if
 * out of memory. */
static bool read_stored_claims(struct claims *claims)
{
    const struct metadata_configs *all = settings_with_claims(claims);
    size_t parts_max = (claims->file->count + metadata_acl_count(claims->image)) / CLAIMS_PER_PART + 1;

    claims->writes =
        arena_array(claims->arena, parts_max + (all == NULL ? 0 : all->count), sizeof *claims->writes);
    if (claims->writes == NULL)
        return false;
    for (unsigned i = metadata_config_index(all, STR_LITERAL(CLAIMS_PREFIX)); all != NULL && i < all->count;
         i++) {
        struct str suffix = all->configs[i].name, part = all->configs[i].value;
        struct hashmap *set;

        if (!str_take_prefix(&suffix, CLAIMS_PREFIX))
            break;
        set = is_part_of_other_node(claims, suffix) ? claims->others : claims->own;
        if (set == claims->own)
            claims->writes[claims->write_count++] = (struct metadata_config){.name = all->configs[i].name};
        for (size_t at = 0; at + CLAIM_LENGTH <= part.length; at += CLAIM_LENGTH)
            if (hashmap_put(set, str_of_bytes(part.at + at, CLAIM_LENGTH), claims) != PST_OK)
                return false;
    }
    return true;
}

static bool note_existing_acl(void *arg, const struct acl *acl)
{
    struct claims *claims = arg;
    const struct apply_item item = {APPLY_ACL, .acl = *acl};
    char room[CLAIM_LENGTH + 1];
    struct str claim = claim_of_acl(acl, room);

    if (str_is_null(claim) || hashmap_put(claims->existing, claim, claims) != PST_OK)
        return false;
    if (hashmap_get(claims->own, claim) == NULL || apply_items_find(claims->file, &item) != NULL ||
        str_equal_text(acl->principal, GUARD_PRINCIPAL) ||
        (acl->permission == ACL_DENY && hashmap_get(claims->others, claim) != NULL))
        return true;
    buf_append_str(&claims->next, claim);
    return apply_items_add(claims->dropped, item, claims->problem);
}

static bool claim_listed_acls(struct claims *claims)
{
    for (size_t i = 0; i < claims->file->count; i++) {
        char room[CLAIM_LENGTH + 1];
        struct str claim;

        if (claims->file->at[i].kind != APPLY_ACL)
            continue;
        claim = claim_of_acl(&claims->file->at[i].acl, room);
        if (str_is_null(claim))
            return false;
        if (hashmap_get(claims->existing, claim) == NULL || hashmap_get(claims->own, claim) != NULL ||
            hashmap_get(claims->others, claim) != NULL)
            buf_append_str(&claims->next, claim);
    }
    return claims->next.status == PST_OK;
}

/* A part that is stored already needs no write, so a start with an unchanged file also works on a full disk.
 */
static bool plan_claim_parts(struct claims *claims)
{
    const size_t part_bytes = (size_t)CLAIMS_PER_PART * CLAIM_LENGTH;

    for (size_t at = 0; at < claims->next.length; at += part_bytes) {
        const struct metadata_config part = {
            .name = str_of(
                arena_printf(claims->arena, CLAIMS_PREFIX "%d.%zu", claims->api->node_id, at / part_bytes)),
            .value = str_of_bytes(claims->next.at + at, min_size(part_bytes, claims->next.length - at))};

        if (str_is_null(part.name))
            return false;
        for (unsigned i = 0; i < claims->write_count; i++)
            if (str_equal(claims->writes[i].name, part.name))
                claims->writes[i] = claims->writes[--claims->write_count];
        if (!str_equal(metadata_config_get(settings_with_claims(claims), part.name), part.value))
            claims->writes[claims->write_count++] = part;
    }
    return true;
}

/* Thread: control, like the next. */
static void submit_claims(struct worker_job *job)
{
    struct claims *claims = CONTAINER_OF(job, struct claims, job);

    metadata_store_extra_configs(claims->api->metadata, claims->writes, claims->write_count, claims->arena,
                                 &claims->op);
}

static void signal_claims_written(struct metadata_op *op)
{
    completion_signal(&CONTAINER_OF(op, struct claims, op)->written);
}

static bool write_claims(struct claims *claims)
{
    claims->job.run = submit_claims;
    claims->op.done = signal_claims_written;
    completion_init(&claims->written);
    workers_submit(claims->api->control, &claims->job);
    completion_wait(&claims->written);
    if (claims->op.error != KAFKA_NONE)
        buf_printf(claims->problem, "cannot record which ACLs the file creates: %s (%s)",
                   claims->op.error_text != NULL ? claims->op.error_text : kafka_error_text(claims->op.error),
                   kafka_error_name(claims->op.error));
    return claims->op.error == KAFKA_NONE;
}

bool file_acls_claim(const struct api_env *api, const struct apply_items *file,
                     struct apply_items *ret_dropped, struct buf *problem)
{
    struct claims claims = {.api = api,
                            .file = file,
                            .image = metadata_acquire(api->metadata),
                            .arena = arena_new(APPLY_ARENA_BYTES),
                            .own = hashmap_new(),
                            .others = hashmap_new(),
                            .existing = hashmap_new(),
                            .dropped = ret_dropped,
                            .problem = problem};
    bool is_done;

    buf_init(&claims.next, APPLY_ARENA_BYTES);
    is_done = claims.arena != NULL && claims.own != NULL && claims.others != NULL &&
              claims.existing != NULL && read_stored_claims(&claims) &&
              metadata_acl_each(claims.image, note_existing_acl, &claims) && claim_listed_acls(&claims) &&
              plan_claim_parts(&claims);
    if (!is_done)
        buf_append_text(problem, pst_status_text(PST_NOMEM));
    else if (claims.write_count > 0)
        is_done = write_claims(&claims);
    apply_items_sort(ret_dropped);
    buf_free(&claims.next);
    hashmap_free(claims.existing);
    hashmap_free(claims.others);
    hashmap_free(claims.own);
    arena_free(claims.arena);
    metadata_release(claims.image);
    return is_done;
}

/* ---- guards ---- */

struct guard_search {
    const struct apply_items *dropped;
    struct apply_items needless; /* the guard of each resource that keeps an ACL */
    struct buf *problem;
};

static struct apply_item guard_of_resource(const struct acl *acl)
{
    return (struct apply_item){APPLY_ACL, .acl = {.resource = acl->resource,
                                                  .pattern = acl->pattern,
                                                  .operation = ACL_ALL,
                                                  .permission = ACL_DENY,
                                                  .name = acl->name,
                                                  .principal = STR_LITERAL(GUARD_PRINCIPAL),
                                                  .host = STR_LITERAL(ACL_EVERYWHERE)}};
}

static bool note_kept_acl(void *arg, const struct acl *acl)
{
    struct guard_search *search = arg;

    return apply_items_find(search->dropped, &(struct apply_item){APPLY_ACL, .acl = *acl}) != NULL ||
           apply_items_add(&search->needless, guard_of_resource(acl), search->problem);
}

static void drop_repeated_guards(struct apply_items *guards)
{
    size_t kept = 0;

    apply_items_sort(guards);
    for (size_t i = 0; i < guards->count; i++)
        if (kept == 0 || apply_item_compare(&guards->at[kept - 1], &guards->at[i]) != 0)
            guards->at[kept++] = guards->at[i];
    guards->count = kept;
}

bool file_acls_list_guards(const struct api_env *api, const struct apply_items *dropped,
                           struct apply_items *ret, struct buf *problem)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct guard_search search = {.dropped = dropped, .problem = problem};
    bool is_done = metadata_acl_each(image, note_kept_acl, &search);

    metadata_release(image);
    apply_items_sort(&search.needless);
    for (size_t i = 0; is_done && i < dropped->count; i++) {
        const struct apply_item guard = guard_of_resource(&dropped->at[i].acl);

        if (dropped->at[i].acl.permission == ACL_ALLOW && apply_items_find(&search.needless, &guard) == NULL)
            is_done = apply_items_add(ret, guard, problem);
    }
    apply_items_free(&search.needless);
    drop_repeated_guards(ret);
    return is_done;
}
