/* The node with the share group "g", whose members are the letters a to d. */
#ifndef PENSTOCK_TESTS_SIM_NODE_SHARING_H
#define PENSTOCK_TESTS_SIM_NODE_SHARING_H

#include "broker/core/share/share_request.h"
#include "broker/core/share/share_stats.h"
#include "broker/core/share/shares.h"
#include "broker/core/share/state_call.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

#define SHARING_MEMBERS 4
#define SHARING_WAIT_MS 500

extern struct sharing {
    struct shares *shares;
    struct share_request next;    /* the limits and the user of the next requests */
    struct partition_key keys[4]; /* the partitions to fetch; acknowledgements are for the first */
    uint32_t key_count;
} sharing;

/* Call them after node_open, and instead of node_close. */
void sharing_open(void);
void sharing_close(void);
/* Adds a partition to the next fetches. */
void sharing_subscribe(const char *topic, int32_t index);

/* These send a request, run node_settle, and return sharing_result. */
const char *sharing_fetch(char member);
const char *sharing_ack(char member, int64_t first, int64_t last, int8_t type);
/* Describes the member's last request: "waits", an error's name, or what it has acquired. "0-2 5#3|7" stands
 * for two partitions, and for the third delivery of offset 5. */
const char *sharing_result(char member);
bool sharing_has_waited(char member); /* in its last request */
void sharing_disconnect(char member);

/* Calls the share coordinator. The item's error is SHARING_PENDING in the result until the call has ended. */
#define SHARING_PENDING INT16_MAX
const struct share_state_item *sharing_call(enum share_state_operation operation, const char *group,
                                            struct share_state_item item);
struct share_stats sharing_stats(void);

#endif
