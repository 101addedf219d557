/* Client quotas. The rules, error codes and messages are those of Kafka's controller. */
#include "broker/core/metadata/quotas.h"

#include "broker/core/metadata/image/image_entries.h"
#include "broker/core/metadata/local.h"
#include "common/os/peer_address.h"
#include "protocol/error_codes.h"

#include "msg/client_quota_record.h"

#include <stdlib.h>

#define QUOTA_KEY_BYTES_MAX (64u << 10)

/* ---- reading ---- */

struct quota_collector {
    struct arena *arena;
    struct metadata_quota *quotas;
    size_t count;
    size_t room;
};

static bool count_quota(void *arg, void *value)
{
    ((struct quota_collector *)arg)->room +=
        record_is_of(((struct opaque_record *)value)->record, RECORD_CLIENT_QUOTA);
    return true;
}

bool metadata_quota_read(struct str frame, struct arena *arena, struct metadata_quota *ret)
{
    const struct client_quota_record *record = record_read(frame, &client_quota_record_schema, arena);
    struct metadata_quota_part *parts =
        record == NULL ? NULL : arena_array(arena, (size_t)record->entity_count, sizeof *parts);

    if (parts == NULL)
        return false;
    for (int32_t i = 0; i < record->entity_count; i++)
        parts[i] = (struct metadata_quota_part){.type = record->entity[i].entity_type,
                                                .name = record->entity[i].entity_name};
    if (record->entity_count > 1)
        qsort(parts, (size_t)record->entity_count, sizeof *parts, str_compare_elements);
    *ret = (struct metadata_quota){parts, record->entity_count, record->key, record->value};
    return true;
}

static bool read_quota(void *arg, void *value)
{
    struct quota_collector *collector = arg;
    struct str frame = ((struct opaque_record *)value)->record;

    return !record_is_of(frame, RECORD_CLIENT_QUOTA) ||
           metadata_quota_read(frame, collector->arena, &collector->quotas[collector->count++]);
}

bool metadata_quotas(const struct metadata_image *image, struct arena *arena, struct metadata_quota **ret,
                     size_t *ret_count)
{
    struct quota_collector collector = {.arena = arena};

    image_each_opaque(image, count_quota, &collector);
    collector.quotas = arena_array(arena, collector.room, sizeof *collector.quotas);
    if (collector.quotas == NULL || !image_each_opaque(image, read_quota, &collector))
        return false;
    *ret = collector.quotas;
    *ret_count = collector.count;
    return true;
}

/* ---- altering ---- */

enum number {
    WHOLE_LONG,
    WHOLE_INT,
    REAL,
};

static const struct {
    const char *key;
    enum number number;
    bool of_ip;
} keys[] = {
    {"producer_byte_rate", WHOLE_LONG, false},     {"consumer_byte_rate", WHOLE_LONG, false},
    {"request_percentage", REAL, false},           {"controller_mutation_rate", REAL, false},
    {"connection_creation_rate", WHOLE_INT, true},
};

static void refuse_quota(struct metadata_altered_quota *quota, enum kafka_error error, const char *text)
{
    quota->error = error;
    quota->error_text = text;
}

/* Sorts the parts by type. If two parts have the same type, the last one wins. */
static void sort_parts(struct metadata_altered_quota *quota)
{
    int32_t left = 0;

    for (int32_t i = 0; i < quota->part_count; i++) {
        int32_t at = 0;

        while (at < left && !str_equal(quota->parts[at].type, quota->parts[i].type))
            at++;
        quota->parts[at] = quota->parts[i];
        if (at == left) /* a new type */
            left++;
        if (left > QUOTA_PARTS_MAX)
            break; /* more types than exist, so validation will reject one */
    }
    quota->part_count = left;
    if (left > 1)
        qsort(quota->parts, (size_t)left, sizeof *quota->parts, str_compare_elements);
}

/* Returns why the entity is invalid, or NULL if it is valid. */
static const char *entity_fault(const struct metadata_altered_quota *quota, struct arena *arena)
{
    bool of_ip = false;

    if (quota->part_count == 0)
        return "Invalid empty client quota entity";
    for (int32_t i = 0; i < quota->part_count; i++) {
        const struct metadata_quota_part *part = &quota->parts[i];

        if (!str_equal_text(part->type, "user") && !str_equal_text(part->type, "client-id") &&
            !str_equal_text(part->type, "ip"))
            return arena_printf(arena, "Unhandled client quota entity type: %.*s", STR_FORMAT(part->type));
        if (!str_is_null(part->name) && part->name.length == 0)
            return arena_printf(arena, "Empty %.*s not supported", STR_FORMAT(part->type));
        of_ip |= str_equal_text(part->type, "ip");
    }
    if (of_ip && quota->part_count > 1)
        return "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId";
    /* Kafka also accepts host names that it can resolve. A DNS query here could block every other change. */
    if (of_ip && !str_is_null(quota->parts[0].name) && !peer_host_is_address(quota->parts[0].name))
        return arena_printf(arena, "%.*s is not a valid IP or resolvable host.",
                            STR_FORMAT(quota->parts[0].name));
    return NULL;
}

static const char *change_fault(const struct metadata_altered_quota *quota,
                                const struct metadata_quota_change *change, struct arena *arena)
{
    bool of_ip = str_equal_text(quota->parts[0].type, "ip");
    size_t i = 0;

    if (change->remove)
        return NULL;
    while (i < sizeof keys / sizeof keys[0] &&
           !(str_equal_text(change->key, keys[i].key) && keys[i].of_ip == of_ip))
        i++;
    if (i == sizeof keys / sizeof keys[0])
        return arena_printf(arena, "Invalid configuration key %.*s", STR_FORMAT(change->key));
    if (!(change->value > 0)) /* also rejects NaN */
        return arena_printf(arena, "Quota %s must be greater than 0", keys[i].key);
    if (keys[i].number == REAL)
        return NULL;
    if (change->value > (keys[i].number == WHOLE_INT ? (double)INT32_MAX : (double)INT64_MAX))
        return arena_printf(arena, "Proposed value for %s is too large for %s.", keys[i].key,
                            keys[i].number == WHOLE_INT ? "an INT" : "a LONG");
    if (change->value - (double)(int64_t)change->value > 1e-6)
        return arena_printf(arena, "%s cannot be a fractional value.", keys[i].key);
    return NULL;
}

const char *metadata_quota_fault(struct metadata_altered_quota *quota, struct arena *arena)
{
    const char *text;

    sort_parts(quota);
    text = entity_fault(quota, arena);
    for (int32_t i = 0; i < quota->change_count && text == NULL; i++)
        text = change_fault(quota, &quota->changes[i], arena);
    return text;
}

static void add_quota_change(struct local_write *write, const struct metadata_altered_quota *quota,
                             const struct metadata_quota_change *change)
{
    struct client_quota_record_entity_data entity[QUOTA_PARTS_MAX];
    struct client_quota_record record;
    struct buf key;

    message_init(&client_quota_record_schema, &record);
    for (int32_t i = 0; i < quota->part_count; i++)
        entity[i] = (struct client_quota_record_entity_data){.entity_type = quota->parts[i].type,
                                                             .entity_name = quota->parts[i].name};
    record.entity = entity;
    record.entity_count = quota->part_count;
    record.key = change->key;
    record.value = change->value;
    record.remove = change->remove;
    buf_init(&key, QUOTA_KEY_BYTES_MAX);
    record_quota_key(&record, &key);
    if (!change->remove || persistent_map_find(&local_write_image(write)->opaque, buf_view(&key)) != NULL)
        local_write_add(write, RECORD_CLIENT_QUOTA, 0, &client_quota_record_schema, &record);
    buf_free(&key);
}

void metadata_alter_quotas(struct metadata *md, struct metadata_altered_quota *quotas, unsigned count,
                           bool validate_only, struct arena *arena, struct metadata_op *op)
{
    struct local_write write;
    const char *text;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        if (quotas[i].error != KAFKA_NONE)
            continue;
        text = metadata_quota_fault(&quotas[i], arena);
        if (text != NULL)
            refuse_quota(&quotas[i], KAFKA_INVALID_REQUEST, text);
        for (int32_t k = 0; k < quotas[i].change_count && text == NULL && !validate_only; k++)
            add_quota_change(&write, &quotas[i], &quotas[i].changes[k]);
    }
    local_write_end(&write, validate_only, op);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (quotas[i].error == KAFKA_NONE)
            refuse_quota(&quotas[i], op->error, op->error_text);
    }
    metadata_complete(md, op);
}
