/* Generic access to the fields that most responses share: error codes and the throttle time. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_ERROR_H
#define PENSTOCK_PROTOCOL_MESSAGE_ERROR_H

#include "protocol/error_codes.h"
#include "protocol/message.h"

/* Sets the top-level error code. Returns false if this version has no such field. */
MUST_CHECK bool message_set_error(const struct message_schema *schema, int16_t version, void *message,
                                  enum kafka_error error);

/* Returns the top-level error code, or 0 if this version has no such field. */
enum kafka_error message_get_error(const struct message_schema *schema, int16_t version, const void *message);

/* Like message_get_error, but a response that has only a code for each item gives that of its first item.
 * A node that is not the active controller refuses all items alike. */
enum kafka_error message_first_error(const struct message_schema *schema, int16_t version,
                                     const void *message);

/* Sets throttle_time_ms. Returns false if this version has no such field. */
bool message_set_throttle_time(const struct message_schema *schema, int16_t version, void *message,
                               int32_t throttle_time_ms);

/* Calls found(arg, error) for each non-zero error code in the message, including those in nested structs. */
void message_each_error(const struct message_schema *schema, int16_t version, const void *message,
                        void (*found)(void *arg, enum kafka_error error), void *arg);

#endif
