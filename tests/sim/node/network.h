/* Takes the place of broker/core/peers: the node's requests wait until the test responds to them. */
#ifndef PENSTOCK_TESTS_SIM_NODE_NETWORK_H
#define PENSTOCK_TESTS_SIM_NODE_NETWORK_H

#include "tests/sim/node/node.h"

#include "msg/fetch.h"
#include "protocol/error_codes.h"

#define CONTROLLER 0 /* in place of a broker id */

unsigned network_pending(void);
/* Returns the oldest request of this API that waits for this broker, or NULL. */
struct peer_request *network_find(int32_t broker, int16_t api_key);
/* Returns the body of that request as the broker would decode it. Fails if there is none. */
const void *network_request(int32_t broker, int16_t api_key);
/* Completes that request, and runs node_settle. A NULL response stands for a broken connection. */
void network_respond(int32_t broker, int16_t api_key, const void *response);
/* Fails unless the next request is sent after exactly this time. */
void network_expect_after(int64_t ms);

/* Returns the first partition of the Fetch that waits for the broker. */
const struct fetch_request_partition *network_fetched(int32_t broker);
/* Responds for that partition alone. A diverging epoch without an end offset counts as none. */
void network_respond_fetch(int32_t broker, struct fetch_response_partition_data data);
/* Responds to a ListOffsets for one partition, which must ask for this timestamp. */
void network_respond_offset(int32_t broker, int64_t timestamp, enum kafka_error error, int64_t offset);
/* Responds to a Produce for one partition, and returns its batch. */
struct wire_records network_respond_produce(int32_t broker, enum kafka_error error);

/* ---- for node.c ---- */

struct peers *network_open(void);
void network_stop(void);
void network_close(void);
bool network_run(void);        /* delivers the mail or fires a timer; returns false if there is neither */
int64_t network_next_us(void); /* of the first timer, or INT64_MAX */

#endif
