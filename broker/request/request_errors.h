/* How many answers said which of Kafka's errors, by API.
 *
 * An answer counts once for each error in it, however many partitions have that one.  Any thread. */
#ifndef PENSTOCK_BROKER_REQUEST_REQUEST_ERRORS_H
#define PENSTOCK_BROKER_REQUEST_REQUEST_ERRORS_H

#include "protocol/message.h"

#include <stdbool.h>
#include <stdint.h>

#define REQUEST_KEYS 96u /* of the APIs that are counted: more than there are */

/* Looks for the errors of an answer: a struct of this schema. */
void request_errors_note(int16_t key, const struct message_schema *schema, int16_t version,
                         const void *response);

/* Since the start; those of an API that is not served are 0. */
uint64_t request_errors_count(int16_t key, int16_t error);
/* Over all APIs; `broker_alone`: without those of clients. */
uint64_t request_errors_total(bool broker_alone);

/* Whether it says that something is wrong with the broker; the others are answers to what clients asked. */
bool request_error_is_brokers(int16_t error);

#endif
