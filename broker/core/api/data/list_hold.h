/* Adds to a response of ListOffsets what an open transaction holds back in a partition.
 * Thread: any that may block. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_LIST_HOLD_H
#define PENSTOCK_BROKER_CORE_API_DATA_LIST_HOLD_H

struct list_offsets_response_partition_response;
struct partition;

/* Sets all fields about the transaction except Held, or leaves them if nothing is held. */
void list_hold(struct partition *partition, struct list_offsets_response_partition_response *ret);

#endif
