/* ListOffsets with ScheduledMode: the scheduled records of one waiting partition. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_SCHEDULED_RECORDS_H
#define PENSTOCK_BROKER_CORE_API_DATA_SCHEDULED_RECORDS_H

struct call;

/* Thread: a worker. */
void scheduled_records_respond(struct call *call);

#endif
