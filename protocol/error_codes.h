/* Kafka's error codes. Names, numbers and messages all come from error_codes.def. */
#ifndef PENSTOCK_PROTOCOL_ERROR_CODES_H
#define PENSTOCK_PROTOCOL_ERROR_CODES_H

#include <stdbool.h>
#include <stdint.h>

#define ERROR(code, name, retriable, text) KAFKA_##name = code,
enum kafka_error {
#include "protocol/error_codes.def"
};
#undef ERROR

/* Returns a name such as "OFFSET_OUT_OF_RANGE", or "UNKNOWN" for an unknown code. */
const char *kafka_error_name(int16_t code);
/* Returns a readable message. The wording is Penstock's, not Kafka's. */
const char *kafka_error_text(int16_t code);
/* Returns whether a client may retry the request. */
bool kafka_error_is_retriable(int16_t code);

#endif
