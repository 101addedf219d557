/* Reads the throttle time of an encoded response.  Thread: any. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_THROTTLE_H
#define PENSTOCK_PROTOCOL_MESSAGE_THROTTLE_H

#include "protocol/message.h"

/* Returns throttle_time_ms if it is the response's first field, or if the response is Produce's.  Returns 0
 * for all other responses, and for a malformed one. */
int32_t message_throttle_ms(const struct message_schema *schema, int16_t version, struct wire_reader body);

#endif
