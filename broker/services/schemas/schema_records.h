/* Writes the records of the topic _schemas, in the format of Confluent's registry. Thread: the owner. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_RECORDS_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_RECORDS_H

#include "broker/services/schemas/schema_state.h"
#include "protocol/record_batch_builder.h"

/* The subject in the key of a NOOP record, which other registries skip. Its value has the highest id. */
#define LAST_ID_SUBJECT "penstock.last.id"

/* The records of one change. They share a batch, so that all are stored or none. */
struct schema_records {
    struct record_batch_builder *builder; /* NULL until the first record */
    enum pst_status status;               /* sticky: PST_FULL or PST_NOMEM */
    int64_t time_ms;

    /* private */
    struct buf key;
    struct buf value;
};

void schema_records_init(struct schema_records *records, int64_t time_ms); /* allocates nothing */
void schema_records_free(struct schema_records *records);

/* Adds a record of another change. */
void schema_records_add(struct schema_records *records, struct str key, struct str value);
void schema_records_put_version(struct schema_records *records, const struct schema_version *version,
                                bool is_deleted);
/* Adds a tombstone for each spelling of the key. The id is forgotten without schema_records_put_last_id. */
void schema_records_remove_version(struct schema_records *records, const struct schema_version *version);
/* Deletes the versions up to `last` softly. */
void schema_records_delete_subject(struct schema_records *records, struct str subject, int32_t last);
void schema_records_put_setting(struct schema_records *records, enum schema_setting_kind kind,
                                struct str subject, const struct buf *json);
/* Does nothing if `setting` is NULL. */
void schema_records_remove_setting(struct schema_records *records, enum schema_setting_kind kind,
                                   const struct schema_setting *setting);
void schema_records_put_last_id(struct schema_records *records, int32_t id);

/* Replaces the content of `to` by a key. `subject` may be empty, and `number` is 0 unless the type
 * is SCHEMA. */
void schema_key_write(struct buf *to, struct str type, struct str subject, int32_t number);
/* `key` is a schema_context_key. */
void schema_records_put_context_id(struct schema_records *records, struct str key);

#endif
