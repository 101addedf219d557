/* The rules, error codes and error messages are those of Kafka's controller. */
#include "broker/core/metadata/acls.h"

#include "broker/core/metadata/image/image_entries.h"
#include "broker/core/metadata/local.h"
#include "common/bisect.h"
#include "protocol/error_codes.h"

#include "msg/access_control_entry_record.h"
#include "msg/remove_access_control_entry_record.h"

#include <stdlib.h>

#define SCRATCH_BYTES    (1u << 20)
#define RECORD_BYTES_MAX (256u << 10) /* three strings of at most 32 KB */

/* ---- reading ---- */

size_t metadata_acl_count(const struct metadata_image *image)
{
    return image->acls.count;
}

bool metadata_is_acl(const struct metadata_record_change *change)
{
    return change->key.length == ACE_KEY_BYTES &&
           memcmp(change->key.at, ACE_KEY_START, sizeof ACE_KEY_START - 1) == 0;
}

enum pst_status metadata_acl_read(struct str record, struct arena *scratch, struct acl *ret)
{
    const struct access_control_entry_record *entry;

    if (str_is_null(record) || !record_is_of(record, RECORD_ACCESS_CONTROL_ENTRY))
        return PST_NOT_FOUND;
    arena_clear(scratch);
    entry = record_read(record, &access_control_entry_record_schema, scratch);
    if (entry == NULL)
        return PST_NOMEM;
    *ret = (struct acl){.resource = entry->resource_type,
                        .pattern = entry->pattern_type,
                        .operation = entry->operation,
                        .permission = entry->permission_type,
                        .name = entry->resource_name,
                        .principal = entry->principal,
                        .host = entry->host};
    return PST_OK;
}

/* Returns true if the filter can match only the one ACL that equals it. */
static bool is_exact(const struct acl *filter)
{
    return filter->resource != ACL_ANY && filter->pattern != ACL_ANY && filter->pattern != ACL_MATCH &&
           filter->operation != ACL_ANY && filter->permission != ACL_ANY && !str_is_null(filter->name) &&
           !str_is_null(filter->principal) && !str_is_null(filter->host);
}

/* Returns the name that all matching ACLs have, or a null string. */
static struct str name_of_matches(const struct acl *filter)
{
    return filter->pattern == ACL_MATCH ? str_null() : filter->name;
}

static bool record_lacks(struct str record, struct str text)
{
    return text.length > 0 && memmem(record.at, record.length, text.at, text.length) == NULL;
}

/* Rules out most records at less cost than decoding them. `filter` may be NULL. */
static bool record_cannot_match(struct str record, const struct acl *filter)
{
    return filter != NULL &&
           (record_lacks(record, name_of_matches(filter)) || record_lacks(record, filter->principal));
}

struct acl_walk {
    const struct acl *filter; /* NULL: all ACLs */
    bool (*fn)(void *arg, const struct acl *acl);
    void *arg;
    struct arena *scratch;
};

static bool read_acl(void *arg, void *value)
{
    const struct acl_walk *walk = arg;
    struct str record = ((const struct opaque_record *)value)->record;
    struct acl acl;

    if (record_cannot_match(record, walk->filter))
        return true;
    if (metadata_acl_read(record, walk->scratch, &acl) != PST_OK)
        return false;
    return (walk->filter != NULL && !acl_matches_filter(&acl, walk->filter)) || walk->fn(walk->arg, &acl);
}

bool metadata_acl_each_match(const struct metadata_image *image, const struct acl *filter,
                             bool (*fn)(void *arg, const struct acl *acl), void *arg)
{
    struct acl_walk walk = {filter, fn, arg, arena_new(SCRATCH_BYTES)};
    bool whole = walk.scratch != NULL && persistent_map_each(&image->acls, read_acl, &walk);

    arena_free(walk.scratch);
    return whole;
}

bool metadata_acl_each(const struct metadata_image *image, bool (*fn)(void *arg, const struct acl *acl),
                       void *arg)
{
    return metadata_acl_each_match(image, NULL, fn, arg);
}

static void fill_record(const struct acl *acl, struct access_control_entry_record *ret)
{
    message_init(&access_control_entry_record_schema, ret);
    ret->resource_type = acl->resource;
    ret->resource_name = acl->name;
    ret->pattern_type = acl->pattern;
    ret->principal = acl->principal;
    ret->host = acl->host;
    ret->operation = acl->operation;
    ret->permission_type = acl->permission;
}

/* Returns the stored record that equals `acl`, or NULL. */
static struct opaque_record *find_acl(const struct metadata_image *image, const struct acl *acl)
{
    struct access_control_entry_record record;
    struct opaque_record same = {0};
    struct opaque_record *found = NULL;
    struct buf frame;

    fill_record(acl, &record);
    buf_init(&frame, RECORD_BYTES_MAX);
    if (record_frame(RECORD_ACCESS_CONTROL_ENTRY, 0, &access_control_entry_record_schema, &record, &frame) ==
        PST_OK) {
        same.record = buf_view(&frame);
        found = persistent_map_find(&image->acls, acls_kind.key_of(&same));
    }
    buf_free(&frame);
    return found;
}

static bool end_acl_walk(void *arg, const struct acl *acl)
{
    (void)arg;
    (void)acl;
    return false;
}

bool metadata_has_acl(const struct metadata_image *image, const struct acl *filter)
{
    return is_exact(filter) ? find_acl(image, filter) != NULL
                            : !metadata_acl_each_match(image, filter, end_acl_walk, NULL);
}

/* ---- creating ---- */

const char *metadata_acl_fault(const struct acl *acl, struct arena *arena)
{
    if (acl->resource == ACL_CLUSTER && !str_equal(acl->name, ACL_CLUSTER_NAME))
        return "The only valid name for the CLUSTER resource is kafka-cluster";
    if (acl->name.length == 0)
        return "Invalid empty resource name";
    if (acl->resource == ACL_ANY || !acl_code_is_known(ACL_FIELD_RESOURCE, acl->resource))
        return arena_printf(arena, "Invalid resourceType %s",
                            acl_code_name(ACL_FIELD_RESOURCE, acl->resource));
    if (acl->pattern != ACL_LITERAL && acl->pattern != ACL_PREFIXED)
        return arena_printf(arena, "Invalid patternType %s", acl_code_name(ACL_FIELD_PATTERN, acl->pattern));
    if (acl->operation == ACL_ANY || !acl_code_is_known(ACL_FIELD_OPERATION, acl->operation))
        return arena_printf(arena, "Invalid operation %s",
                            acl_code_name(ACL_FIELD_OPERATION, acl->operation));
    if (acl->permission != ACL_DENY && acl->permission != ACL_ALLOW)
        return arena_printf(arena, "Invalid permissionType %s",
                            acl_code_name(ACL_FIELD_PERMISSION, acl->permission));
    if (memchr(acl->principal.at, ':', acl->principal.length) == NULL)
        return arena_printf(
            arena,
            "Could not parse principal from `%.*s` (no colon is present separating the principal "
            "type from the principal name)",
            STR_FORMAT(acl->principal));
    return NULL;
}

void metadata_create_acls(struct metadata *md, struct metadata_new_acl *acls, unsigned count,
                          struct arena *arena, struct metadata_op *op)
{
    struct access_control_entry_record record;
    struct local_write write;
    unsigned created = 0;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        acls[i].error_text = metadata_acl_fault(&acls[i].acl, arena);
        acls[i].error = acls[i].error_text == NULL ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
        acls[i].is_new =
            acls[i].error == KAFKA_NONE && find_acl(local_write_image(&write), &acls[i].acl) == NULL;
        if (!acls[i].is_new)
            continue;
        fill_record(&acls[i].acl, &record);
        record.id = uuid_random();
        if (++created <= METADATA_ACL_CHANGES_MAX)
            local_write_add(&write, RECORD_ACCESS_CONTROL_ENTRY, 0, &access_control_entry_record_schema,
                            &record);
    }
    local_write_end(&write, created > METADATA_ACL_CHANGES_MAX, op);
    if (created > METADATA_ACL_CHANGES_MAX) {
        op->error = KAFKA_POLICY_VIOLATION;
        op->error_text = "Unable to perform excessively large batch operation.";
    }
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (acls[i].error == KAFKA_NONE) {
            acls[i].error = op->error;
            acls[i].error_text = op->error_text;
        }
    }
    metadata_complete(md, op);
}

/* ---- deleting ---- */

struct listed_acl {
    struct acl acl;
    const struct opaque_record *opaque;
};

struct acl_removal {
    struct local_write write;
    const struct metadata_image *image; /* the image before the deletion */
    struct arena *scratch;
    struct listed_acl *listed; /* sorted by name; decoded when the first filter has to scan the ACLs */
    size_t listed_count;
    const struct acl *only_filter; /* unless it is NULL, the list may lack ACLs that it does not match */
    unsigned removed_count;
};

static const char *acl_filter_fault(const struct acl *filter)
{
    if (!acl_code_is_known(ACL_FIELD_RESOURCE, filter->resource) ||
        !acl_code_is_known(ACL_FIELD_PATTERN, filter->pattern))
        return "Unknown patternFilter.";
    if (!acl_code_is_known(ACL_FIELD_OPERATION, filter->operation) ||
        !acl_code_is_known(ACL_FIELD_PERMISSION, filter->permission))
        return "Unknown entryFilter.";
    return NULL;
}

static void remove_acl(struct acl_removal *removal, const struct opaque_record *opaque)
{
    struct remove_access_control_entry_record record;

    if (persistent_map_find(&local_write_image(&removal->write)->opaque, opaque->key) == NULL)
        return; /* an earlier filter has already removed it */
    message_init(&remove_access_control_entry_record_schema, &record);
    memcpy(&record.id, opaque->key.at + sizeof ACE_KEY_START - 1, sizeof record.id);
    if (++removal->removed_count <= METADATA_ACL_CHANGES_MAX)
        local_write_add(&removal->write, RECORD_REMOVE_ACCESS_CONTROL_ENTRY, 0,
                        &remove_access_control_entry_record_schema, &record);
}

static bool list_acl(void *arg, void *value)
{
    struct acl_removal *removal = arg;
    struct listed_acl *listed = &removal->listed[removal->listed_count];
    struct str record = ((const struct opaque_record *)value)->record;

    if (record_cannot_match(record, removal->only_filter))
        return true;
    removal->listed_count++;
    listed->opaque = value;
    return metadata_acl_read(record, removal->scratch, &listed->acl) == PST_OK;
}

static int compare_listed_acls(const void *a, const void *b)
{
    return str_compare(((const struct listed_acl *)a)->acl.name, ((const struct listed_acl *)b)->acl.name);
}

static bool list_acls(struct acl_removal *removal)
{
    if (removal->listed != NULL)
        return true;
    removal->scratch = arena_new(SCRATCH_BYTES);
    removal->listed = calloc(metadata_acl_count(removal->image) + 1, sizeof *removal->listed);
    if (removal->scratch == NULL || removal->listed == NULL ||
        !persistent_map_each(&removal->image->acls, list_acl, removal))
        return false;
    qsort(removal->listed, removal->listed_count, sizeof *removal->listed, compare_listed_acls);
    return true;
}

/* Sets the range of the list that has this name. A null name selects the whole list. */
static void find_listed_name(const struct acl_removal *removal, struct str name, size_t *ret_first,
                             size_t *ret_end)
{
    const struct listed_acl *listed = removal->listed;
    size_t first, end;

    BISECT(first, removal->listed_count, str_compare(listed[first].acl.name, name) < 0);
    BISECT(end, removal->listed_count, str_is_null(name) || str_compare(listed[end].acl.name, name) <= 0);
    *ret_first = first;
    *ret_end = end;
}

/* Returns false if out of memory. */
static bool delete_found(struct acl_removal *removal, struct metadata_acl_deletion *deletion,
                         struct arena *arena)
{
    unsigned found = 0;
    size_t first, end;

    if (!list_acls(removal))
        return false;
    find_listed_name(removal, name_of_matches(&deletion->filter), &first, &end);
    for (size_t i = first; i < end; i++)
        found += acl_matches_filter(&removal->listed[i].acl, &deletion->filter);
    deletion->deleted = arena_array(arena, found, sizeof *deletion->deleted);
    if (deletion->deleted == NULL)
        return false;
    for (size_t i = first; i < end; i++) {
        if (!acl_matches_filter(&removal->listed[i].acl, &deletion->filter))
            continue;
        deletion->deleted[deletion->deleted_count++] = removal->listed[i].acl;
        remove_acl(removal, removal->listed[i].opaque);
    }
    return true;
}

static void delete_same(struct acl_removal *removal, struct metadata_acl_deletion *deletion)
{
    const struct opaque_record *opaque = find_acl(removal->image, &deletion->filter);

    if (opaque == NULL)
        return;
    deletion->deleted = &deletion->filter;
    deletion->deleted_count = 1;
    remove_acl(removal, opaque);
}

static void release_deleted(void *arg)
{
    metadata_release(arg);
}

void metadata_delete_acls(struct metadata *md, struct metadata_acl_deletion *deletions, unsigned count,
                          struct arena *arena, struct metadata_op *op)
{
    struct acl_removal removal = {.image = metadata_acquire(md),
                                  .only_filter = count == 1 ? &deletions->filter : NULL};
    bool has_memory = arena_on_clear(arena, release_deleted, (void *)(uintptr_t)removal.image) == PST_OK;

    if (!has_memory)
        metadata_release(removal.image);
    local_write_begin(md, &removal.write);
    for (unsigned i = 0; i < count && has_memory; i++) {
        struct metadata_acl_deletion *deletion = &deletions[i];

        deletion->error_text = acl_filter_fault(&deletion->filter);
        deletion->error = deletion->error_text == NULL ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
        if (deletion->error == KAFKA_NONE && is_exact(&deletion->filter))
            delete_same(&removal, deletion);
        else if (deletion->error == KAFKA_NONE)
            has_memory = delete_found(&removal, deletion, arena);
    }
    local_write_end(&removal.write, !has_memory || removal.removed_count > METADATA_ACL_CHANGES_MAX, op);
    if (!has_memory) {
        op->error = KAFKA_UNKNOWN_SERVER_ERROR;
        op->error_text = pst_status_text(PST_NOMEM);
    } else if (removal.removed_count > METADATA_ACL_CHANGES_MAX) {
        op->error = KAFKA_INVALID_REQUEST;
        op->error_text = "Cannot remove more than 10000 acls in a single delete operation.";
    }
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++)
        deletions[i] = (struct metadata_acl_deletion){
            .filter = deletions[i].filter, .error = op->error, .error_text = op->error_text};
    free(removal.listed);
    arena_free(removal.scratch);
    metadata_complete(md, op);
}
