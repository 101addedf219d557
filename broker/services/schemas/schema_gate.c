#include "broker/services/schemas/schema_gate.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/security/authorizer.h"
#include "broker/services/schemas/schema_guard.h"
#include "broker/services/schemas/schema_resolve.h"
#include "broker/services/schemas/schema_store.h"
#include "common/bytes.h"
#include "protocol/decode/decoder.h"
#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/record_stream.h"

#include <stdlib.h>

enum subject_strategy { STRATEGY_OFF, STRATEGY_TOPIC, STRATEGY_RECORD, STRATEGY_TOPIC_RECORD };

static const struct {
    enum extra_config validation;
    enum extra_config strategy;
    const char *suffix;
    const char *no_id;
    const char *other_subject;
} parts[] = {
    [RECORD_KEY] = {EXTRA_TOPIC_KEY_SCHEMA_VALIDATION, EXTRA_TOPIC_KEY_SUBJECT_STRATEGY, "key",
                    "the key has no schema id, which confluent.key.schema.validation requires; use a schema "
                    "registry's serializer",
                    "the schema id of the key is not in the subject that confluent.key.schema.validation "
                    "requires; register the schema there"},
    [RECORD_VALUE] = {EXTRA_TOPIC_VALUE_SCHEMA_VALIDATION, EXTRA_TOPIC_VALUE_SUBJECT_STRATEGY, "value",
                      "the value has no schema id, which confluent.value.schema.validation requires; use a "
                      "schema registry's serializer",
                      "the schema id of the value is not in the subject that "
                      "confluent.value.schema.validation requires; register the schema there"},
};

struct validation {
    const struct api_env *api;
    struct str topic;                    /* whose settings apply */
    bool is_target;                      /* the records get there by delayed delivery */
    enum subject_strategy strategies[2]; /* by enum record_part */
    struct schema_id accepted[2];        /* the last id that passed */
    struct schema_state *state;          /* may be NULL */
    bool is_current;                     /* the state was read after the batch came */
    int32_t index;                       /* of the record */
    const char *problem;
};

static enum subject_strategy subject_strategy_of(const struct metadata_image *image, struct str topic,
                                                 enum record_part part)
{
    struct str name;

    if (extra_config_number(image, parts[part].validation, topic) == 0)
        return STRATEGY_OFF;
    name = extra_config_text(image, parts[part].strategy, topic);
    if (str_ends_with(name, ".TopicRecordNameStrategy"))
        return STRATEGY_TOPIC_RECORD;
    return str_ends_with(name, ".RecordNameStrategy") ? STRATEGY_RECORD : STRATEGY_TOPIC;
}

static bool validates_schema_ids(const struct metadata_image *image, struct str topic)
{
    return subject_strategy_of(image, topic, RECORD_KEY) != STRATEGY_OFF ||
           subject_strategy_of(image, topic, RECORD_VALUE) != STRATEGY_OFF;
}

bool schema_gate_applies(const struct metadata_image *image, struct str topic)
{
    if (str_equal_text(topic, SCHEMAS_TOPIC))
        return true;
    for (int hop = 0; hop <= DELIVERY_HOPS_MAX && topic.length > 0; hop++) {
        if (validates_schema_ids(image, topic))
            return true;
        topic = extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, topic);
    }
    return false;
}

static bool take_topic_of_subject(struct str *subject, struct str topic)
{
    if (!str_has_prefix(*subject, topic))
        return false;
    *subject = str_of_bytes(subject->at + topic.length, subject->length - topic.length);
    return str_take_prefix(subject, "-");
}

static bool is_in_required_subject(const struct validation *validation, enum record_part part,
                                   struct schema_version *version)
{
    enum subject_strategy strategy = validation->strategies[part];
    struct str rest = version->subject;

    if (version->is_deleted)
        return false;
    if (strategy != STRATEGY_RECORD && !take_topic_of_subject(&rest, validation->topic))
        return false;
    return strategy == STRATEGY_TOPIC ? str_equal_text(rest, parts[part].suffix)
                                      : schema_is_named_after_record(validation->state, version, rest);
}

static bool is_id_in_subject(const struct validation *validation, enum record_part part,
                             const struct schema_id *id)
{
    const struct version_list *list;
    struct uuid guid;

    if (validation->state == NULL)
        return false;
    memcpy(guid.bytes, id->bytes + 1, sizeof guid.bytes);
    list = id->bytes[0] == 0 ? schemas_with_id(validation->state, (int32_t)load_be32(id->bytes + 1))
                             : schemas_with_guid(validation->state, &guid);
    for (size_t i = 0; i < list->count; i++) {
        if (is_in_required_subject(validation, part, list->at[i]))
            return true;
    }
    return false;
}

/* Only a current state can refuse an id, because the producer may just have registered it at
 * another broker. */
static enum pst_status validate_schema_id(struct validation *validation, enum record_part part,
                                          const struct schema_id *id)
{
    const struct api_env *api = validation->api;

    if (is_id_in_subject(validation, part, id))
        return PST_OK;
    if (validation->is_current)
        return PST_INVALID;
    schema_state_release(validation->state);
    if (schema_store_read(schema_store_of(api), clock_monotonic_us(api->clock), &validation->state) !=
        KAFKA_NONE)
        return PST_AGAIN;
    validation->is_current = true;
    return is_id_in_subject(validation, part, id) ? PST_OK : PST_INVALID;
}

static enum pst_status validate_record_part(struct validation *validation, const struct record *record,
                                            enum record_part part)
{
    struct schema_id id = {0};

    if (validation->strategies[part] == STRATEGY_OFF || str_is_null(bytes_of_part(record, part)))
        return PST_OK;
    validation->problem = parts[part].no_id;
    if (!record_schema_id(record, part, &id))
        return PST_INVALID;
    if (memcmp(&id, &validation->accepted[part], sizeof id) == 0)
        return PST_OK;
    validation->problem = parts[part].other_subject;
    validation->accepted[part] = id; /* or the batch ends here */
    return validate_schema_id(validation, part, &id);
}

static bool changes_waiting_record(const struct record *record)
{
    struct record_schedule schedule;

    return schedule_read(record->raw_headers, &schedule) == NULL && schedule.action != SCHEDULE_DELIVER;
}

/* Returns PST_INVALID for a wrong id, PST_AGAIN without a registry, or an error of record_stream_next. */
static enum pst_status validate_batch_ids(struct validation *validation, const struct log_append *append)
{
    struct record_stream records;
    struct record record;
    enum pst_status status;

    record_stream_open_keys(&records, append->bytes, append->size_bytes);
    records.value_max = SIZE_MAX;
    for (validation->index = 0; (status = record_stream_next(&records, &record)) == PST_OK;
         validation->index++) {
        if (validation->is_target && changes_waiting_record(&record))
            continue;
        status = validate_record_part(validation, &record, RECORD_KEY);
        if (status == PST_OK)
            status = validate_record_part(validation, &record, RECORD_VALUE);
        if (status != PST_OK)
            break;
    }
    record_stream_close(&records);
    return status == PST_EOF ? PST_OK : status;
}

static void refuse_for_schema_id(struct log_append *append, const struct validation *validation)
{
    append->outcome = APPEND_INVALID_RECORD;
    append->text = validation->problem;
    append->bad = calloc(1, sizeof *append->bad + sizeof append->bad->at[0]);
    if (append->bad == NULL)
        return;
    append->bad->text = validation->problem;
    append->bad->count = 1;
    append->bad->at[0].index = validation->index;
}

static void refuse_unvalidated(struct partition *partition, struct log_append *append,
                               const struct validation *validation, enum pst_status status)
{
    append->base_offset = -1;
    append->append_time_ms = -1;
    append->log_start_offset = -1;
    if (status == PST_INVALID) {
        refuse_for_schema_id(append, validation);
    } else if (status == PST_CORRUPT) {
        append->outcome = APPEND_CORRUPT;
    } else if (status == PST_FULL) {
        append->outcome = APPEND_TOO_LARGE;
    } else {
        append->outcome = APPEND_NOMEM; /* clients retry it */
        append->text = "the broker cannot validate schema ids now; check the topic _schemas";
        partition_await_retry(partition, append);
    }
}

/* A refused delivery would hold up the later ones, so a record meets the checks of its targets here. */
static enum pst_status validate_for_topic_and_targets(struct validation *validation,
                                                      const struct log_append *append)
{
    const struct metadata_image *image = metadata_acquire(validation->api->metadata);
    enum pst_status status = PST_OK;

    for (int hop = 0; hop <= DELIVERY_HOPS_MAX && validation->topic.length > 0 && status == PST_OK; hop++) {
        validation->strategies[RECORD_KEY] = subject_strategy_of(image, validation->topic, RECORD_KEY);
        validation->strategies[RECORD_VALUE] = subject_strategy_of(image, validation->topic, RECORD_VALUE);
        memset(validation->accepted, 0xff, sizeof validation->accepted); /* no id begins so */
        if (validates_schema_ids(image, validation->topic))
            status = validate_batch_ids(validation, append);
        validation->topic = extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, validation->topic);
        validation->is_target = true;
    }
    metadata_release(image);
    return status;
}

static void append_if_ids_are_valid(const struct api_env *api, struct partition *partition,
                                    struct log_append *append)
{
    struct validation validation = {
        .api = api, .topic = partition_topic(partition), .state = schema_store_recent(schema_store_of(api))};
    enum pst_status status = validate_for_topic_and_targets(&validation, append);

    schema_state_release(validation.state);
    if (status != PST_OK && !record_batch_crc_matches(append->bytes, append->size_bytes))
        status = PST_CORRUPT; /* which clients retry; the append checks the CRC of the other batches */
    if (status == PST_OK)
        partition_append_blocking(partition, append);
    else
        refuse_unvalidated(partition, append, &validation, status);
}

static void append_to_schemas_topic(const struct api_env *api, struct partition *partition,
                                    struct log_append *append)
{
    struct validation validation = {0};
    enum pst_status status = schema_guard_check(api, append, &validation.problem, &validation.index);

    if (status == PST_OK)
        schema_log_accept(&schema_store_of(api)->log, partition, append);
    else
        refuse_unvalidated(partition, append, &validation, status);
}

/* Any client can set the epoch, so the permission has to prove it. */
static bool is_own_write_of_broker(const struct api_env *api, const struct principal *sender,
                                   const struct log_append *append)
{
    struct record_batch_info batch;

    if (!in_cluster(api->peers) ||
        record_batch_read_header(append->bytes, append->size_bytes, &batch) != PST_OK)
        return false;
    return batch.leader_epoch == INTERNAL_PRODUCE_EPOCH &&
           authorize(api->authorizer, sender, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

void schema_gate_append(const struct api_env *api, const struct principal *sender,
                        struct partition *partition, struct log_append *append)
{
    if (append->budget != NULL) {
        append->budget->is_exceeded = true;
        append->outcome = APPEND_BLOCKS;
    } else if (str_equal_text(partition_topic(partition), SCHEMAS_TOPIC)) {
        append_to_schemas_topic(api, partition, append);
    } else if (is_own_write_of_broker(api, sender, append)) {
        partition_append_blocking(partition, append);
    } else {
        append_if_ids_are_valid(api, partition, append);
    }
}
