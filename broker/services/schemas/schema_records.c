#include "broker/services/schemas/schema_records.h"

#include "common/json/json_writer.h"

#define CHANGE_BYTES_MAX (16u << 20)

static const char *const setting_types[] = {[SCHEMA_CONFIG] = "CONFIG", [SCHEMA_MODE] = "MODE"};

void schema_records_init(struct schema_records *records, int64_t time_ms)
{
    *records = (struct schema_records){.time_ms = time_ms};
    buf_init(&records->key, CHANGE_BYTES_MAX);
    buf_init(&records->value, CHANGE_BYTES_MAX);
}

void schema_records_free(struct schema_records *records)
{
    if (records->builder != NULL)
        record_batch_builder_free(records->builder);
    buf_free(&records->key);
    buf_free(&records->value);
}

/* Compaction compares the bytes of keys, so the order of the fields is fixed. */
void schema_key_write(struct buf *to, struct str type, struct str subject, int32_t number)
{
    buf_reset(to);
    json_open(to, NULL, '{');
    json_put_text(to, "keytype", type);
    json_put_text(to, "subject", subject.length == 0 ? str_null() : subject);
    if (number > 0)
        json_put_number(to, "version", number);
    json_put_number(to, "magic", number > 0 ? 1 : 0);
    json_close(to, '}');
}

static enum pst_status start_schema_batch(struct schema_records *records)
{
    const struct record_batch_settings settings = {.leader_epoch = -1,
                                                   .producer_id = NO_PRODUCER_ID,
                                                   .producer_epoch = -1,
                                                   .base_sequence = NO_SEQUENCE,
                                                   .size_max = CHANGE_BYTES_MAX};

    records->builder = record_batch_builder_new();
    if (records->builder == NULL)
        return PST_NOMEM;
    record_batch_builder_reset(records->builder, &settings);
    return PST_OK;
}

void schema_records_add(struct schema_records *records, struct str key, struct str value)
{
    if (records->status == PST_OK)
        records->status = records->key.status != PST_OK ? records->key.status : records->value.status;
    if (records->status == PST_OK && records->builder == NULL)
        records->status = start_schema_batch(records);
    if (records->status == PST_OK)
        records->status = record_batch_builder_add(records->builder, records->time_ms, key, value, NULL, 0);
}

static struct buf *begin_schema_record(struct schema_records *records, const char *type, struct str subject,
                                       int32_t number)
{
    schema_key_write(&records->key, str_of(type), subject, number);
    buf_reset(&records->value);
    json_open(&records->value, NULL, '{');
    return &records->value;
}

static void end_schema_record(struct schema_records *records)
{
    json_close(&records->value, '}');
    schema_records_add(records, buf_view(&records->key), buf_view(&records->value));
}

static void add_schema_tombstones(struct schema_records *records, struct str other_keys)
{
    for (size_t at = 0; at < other_keys.length; at += strlen(other_keys.at + at) + 1)
        schema_records_add(records, str_of(other_keys.at + at), str_null());
    schema_records_add(records, buf_view(&records->key), str_null());
}

void schema_records_put_version(struct schema_records *records, const struct schema_version *version,
                                bool is_deleted)
{
    struct buf *value = begin_schema_record(records, "SCHEMA", version->subject, version->number);

    schema_version_put_place(version, value);
    schema_version_put_content(version, version->text, value);
    json_put_bool(value, "deleted", is_deleted);
    /* otherwise every release computes the same GUID */
    if (!uuid_equal(&version->guid, &version->text_guid) ||
        !str_is_null(version->contract[CONTRACT_METADATA]) || !str_is_null(version->contract[CONTRACT_RULES]))
        schema_guid_put(&version->guid, value);
    buf_append_str(value, version->other_fields);
    end_schema_record(records);
}

void schema_records_remove_version(struct schema_records *records, const struct schema_version *version)
{
    schema_key_write(&records->key, STR_LITERAL("SCHEMA"), version->subject, version->number);
    add_schema_tombstones(records, version->other_keys);
}

void schema_records_delete_subject(struct schema_records *records, struct str subject, int32_t last)
{
    struct buf *value = begin_schema_record(records, "DELETE_SUBJECT", subject, 0);

    json_put_text(value, "subject", subject);
    json_put_number(value, "version", last);
    end_schema_record(records);
}

void schema_records_put_setting(struct schema_records *records, enum schema_setting_kind kind,
                                struct str subject, const struct buf *json)
{
    if (json->status != PST_OK)
        records->status = json->status;
    schema_key_write(&records->key, str_of(setting_types[kind]), subject, 0);
    schema_records_add(records, buf_view(&records->key), buf_view(json));
}

void schema_records_remove_setting(struct schema_records *records, enum schema_setting_kind kind,
                                   const struct schema_setting *setting)
{
    if (setting == NULL)
        return;
    schema_key_write(&records->key, str_of(setting_types[kind]), setting->subject, 0);
    add_schema_tombstones(records, setting->other_keys);
}

void schema_records_put_last_id(struct schema_records *records, int32_t id)
{
    json_put_number(begin_schema_record(records, "NOOP", STR_LITERAL(LAST_ID_SUBJECT), 0), "id", id);
    end_schema_record(records);
}

void schema_records_put_context_id(struct schema_records *records, struct str key)
{
    begin_schema_record(records, "NOOP", key, 0);
    end_schema_record(records);
}
