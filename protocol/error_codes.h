/* Kafka's error codes. Names, numbers and messages all come from error_codes.def. */
#ifndef PENSTOCK_PROTOCOL_ERROR_CODES_H
#define PENSTOCK_PROTOCOL_ERROR_CODES_H

#include <stdbool.h>
#include <stdint.h>

#define ERROR(code, name, retriable, text) KAFKA_##name = code,
/* The type has the 16 bits of the wire format, and may hold a code that this release does not know. The
 * compiler warns where it is mixed with enum pst_status. */
enum __attribute__((packed)) kafka_error {
#include "protocol/error_codes.def"
};
#undef ERROR
_Static_assert(sizeof(enum kafka_error) == sizeof(int16_t), "an error code has 16 bits");

/* Returns a name such as "OFFSET_OUT_OF_RANGE", or "UNKNOWN" for an unknown code. */
const char *kafka_error_name(enum kafka_error code);
/* Returns a readable message. The wording is Penstock's, not Kafka's. */
const char *kafka_error_text(enum kafka_error code);
/* Returns whether a client may retry the request. */
bool kafka_error_is_retriable(enum kafka_error code);

#endif
