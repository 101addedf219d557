/* Finds the message types of the records that coordinators write, and converts those records to JSON.
 *
 * Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_INTERNAL_RECORDS_H
#define PENSTOCK_PROTOCOL_DECODE_INTERNAL_RECORDS_H

#include "protocol/message.h"

/* Each topic numbers its record types from 0. */
enum internal_topic { INTERNAL_NONE, INTERNAL_GROUPS, INTERNAL_TRANSACTIONS, INTERNAL_SHARE_STATE };

enum internal_topic internal_topic_named(struct str name);
/* Returns the message of a record type's "key" or "value", or NULL if the type is unknown. */
const struct message_schema *internal_record_schema(enum internal_topic topic, const char *kind,
                                                    int16_t type);

/* Appends {"type":…,"version":…,"data":{…}} for the key, or for `value` if that is not null. Returns NULL, or
 * a static message that says what is wrong. */
const char *internal_record_to_json(enum internal_topic topic, struct str key, struct str value,
                                    struct buf *to);

#endif
