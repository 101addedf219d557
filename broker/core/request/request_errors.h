/* Counts responses by API and Kafka error code.
 *
 * A response counts once for each distinct error in it, however many partitions have that error. Thread:
 * any. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_REQUEST_ERRORS_H
#define PENSTOCK_BROKER_CORE_REQUEST_REQUEST_ERRORS_H

#include "protocol/error_codes.h"
#include "protocol/message.h"

#include <stdbool.h>
#include <stdint.h>

#define REQUEST_KEYS      96u /* upper bound of the API keys that are counted; more than Kafka has */
#define REQUEST_ERROR_MAX 190 /* the highest error code that is counted; more than Kafka has */

/* Counts the errors in `response`, a struct of this schema, and calls counted(arg, error) for each. */
void request_errors_note(int16_t key, const struct message_schema *schema, int16_t version,
                         const void *response, void (*counted)(const void *arg, enum kafka_error error),
                         const void *arg);

/* Counts one response with this error. */
void request_errors_add(int16_t key, enum kafka_error error);

/* Returns the count since the broker started; 0 for an API that is not served. */
uint64_t request_errors_count(int16_t key, enum kafka_error error);
/* Returns the sum over all APIs. If the argument is true, errors that clients cause are left out. */
uint64_t request_errors_total(bool only_broker_errors);

/* Returns true if the error indicates a problem in the broker, rather than in the client's request. */
bool request_error_is_broker_fault(enum kafka_error error);

#endif
