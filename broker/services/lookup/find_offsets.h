/* Lookup by key or header: a ListOffsets request with Penstock's tagged field FindField. */
#ifndef PENSTOCK_BROKER_SERVICES_LOOKUP_FIND_OFFSETS_H
#define PENSTOCK_BROKER_SERVICES_LOOKUP_FIND_OFFSETS_H

struct call;

/* Responds to the call. Thread: a worker. */
void find_offsets_respond(struct call *call);

#endif
