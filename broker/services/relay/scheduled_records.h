/* ListOffsets with ScheduledMode: the scheduled records of one waiting partition. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_SCHEDULED_RECORDS_H
#define PENSTOCK_BROKER_SERVICES_RELAY_SCHEDULED_RECORDS_H

struct call;
struct list_offsets_response_partition_response;
struct partition;

/* Thread: a worker. */
void scheduled_records_respond(struct call *call);

/* Fills in the state of the delivery, if this broker delivers the records. Thread: a worker. */
void scheduled_records_describe(const struct call *call, const struct partition *partition,
                                struct list_offsets_response_partition_response *ret);

#endif
