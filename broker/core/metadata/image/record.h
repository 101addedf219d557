/* Records of the metadata log: the frame around each message, and the effect of each record type on an
 * image.
 *
 * A record's value is: uvarint frame version (1), uvarint record type, uvarint version, and the message.
 * No bytes may follow. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_RECORD_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_RECORD_H

#include "broker/core/metadata/image/image_change.h"
#include "common/buf.h"
#include "protocol/message.h"

enum metadata_record_type {
    RECORD_REGISTER_BROKER = 0,
    RECORD_UNREGISTER_BROKER = 1,
    RECORD_TOPIC = 2,
    RECORD_PARTITION = 3,
    RECORD_CONFIG = 4,
    RECORD_PARTITION_CHANGE = 5,
    RECORD_FENCE_BROKER = 7,
    RECORD_UNFENCE_BROKER = 8,
    RECORD_REMOVE_TOPIC = 9,
    RECORD_DELEGATION_TOKEN = 10,
    RECORD_USER_SCRAM_CREDENTIAL = 11,
    RECORD_FEATURE_LEVEL = 12,
    RECORD_CLIENT_QUOTA = 14,
    RECORD_PRODUCER_IDS = 15,
    RECORD_BROKER_REGISTRATION_CHANGE = 17,
    RECORD_ACCESS_CONTROL_ENTRY = 18,
    RECORD_REMOVE_ACCESS_CONTROL_ENTRY = 19,
    RECORD_NO_OP = 20,
    RECORD_ZK_MIGRATION_STATE = 21,
    RECORD_REMOVE_USER_SCRAM_CREDENTIAL = 22,
    RECORD_BEGIN_TRANSACTION = 23,
    RECORD_END_TRANSACTION = 24,
    RECORD_ABORT_TRANSACTION = 25,
    RECORD_REMOVE_DELEGATION_TOKEN = 26,
    RECORD_REGISTER_CONTROLLER = 27,
    RECORD_CLEAR_ELR = 28,
    RECORD_UNREGISTER_CONTROLLER = 29,
};

/* Appends the framed message to `out`. Returns the same errors as message_encode. */
MUST_CHECK enum pst_status record_frame(enum metadata_record_type type, int16_t version,
                                        const struct message_schema *schema, const void *message,
                                        struct buf *out);

/* Reads the type of a framed record. Fails with PST_UNSUPPORTED for another frame version, or with
 * PST_CORRUPT if the frame is malformed. */
MUST_CHECK enum pst_status record_type(struct str value, int16_t *ret_type);

bool record_is_of(struct str value, enum metadata_record_type type);
/* Returns the version of a framed record, or -1 if the frame is malformed. */
int16_t record_message_version(struct str value);
/* Decodes a framed record into the arena. The message's strings point into `value`. Returns NULL if the
 * record is malformed or memory runs out. */
const void *record_read(struct str value, const struct message_schema *schema, struct arena *arena);

/* A broker registers with this feature if it can lead a waiting partition that has moved records. No cluster
 * finalizes it. */
#define FEATURE_MOVED_RECORDS  "penstock.moved.records"
/* Likewise if it keeps clients from writing to a copy, and obeys the record that resets producers. */
#define FEATURE_MIRRORING      "penstock.mirroring"
/* Likewise if it can evaluate a filter with in, between, is or <>. */
#define FEATURE_SQL_CONDITIONS "penstock.sql.conditions"
/* Returns true if the broker's registration names the feature. Returns false if memory runs out. */
bool record_broker_has_feature(const struct metadata_broker *broker, const char *name);

/* The key under which the image stores an access control entry. */
#define ACE_KEY_START "ace:"
#define ACE_KEY_BYTES (sizeof ACE_KEY_START - 1 + sizeof(struct uuid))
/* record_quota_key appends the key under which the image stores a quota. It sorts record->entity. */
struct client_quota_record;
void record_quota_key(struct client_quota_record *record, struct buf *out);

/* Applies one framed record. The caller handles the records that begin, end or abort a transaction (types
 * 23 to 25).
 *
 * Fails with PST_UNSUPPORTED for an unknown type, version or feature level, with PST_CORRUPT if the record
 * is malformed or contradicts the image, or with PST_NOMEM. Then change->text has the reason, and the
 * caller must abandon the change. */
MUST_CHECK enum pst_status record_apply(struct image_change *change, struct str value);

#endif
