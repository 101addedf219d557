/* penstock produce --offsets: prints where each record was stored.  The client's thread only queues the
 * reports, so that a slow reader of the output cannot stall the connections. */
#ifndef PENSTOCK_CLIENT_CLI_PRODUCE_OFFSETS_H
#define PENSTOCK_CLIENT_CLI_PRODUCE_OFFSETS_H

#include "client/include/penstock/penstock.h"
#include "common/buf.h"

#include <pthread.h>

struct produce_offsets {
    bool json;
    bool incomplete; /* memory ran out; main thread */
    pthread_mutex_t lock;
    struct buf queued; /* guarded by `lock`, as is `count` */
    uint64_t count;
    struct buf line; /* the client's thread */
};

void produce_offsets_open(struct produce_offsets *it, bool json);
void produce_offsets_close(struct produce_offsets *it);
/* Call this on the client's thread.  The delivery's tag is the record's number in the input. */
void produce_offsets_add(struct produce_offsets *it, const struct pst_delivery *delivery);
/* Prints the queued reports, on the main thread.  Returns how many it has printed in all. */
uint64_t produce_offsets_print(struct produce_offsets *it);

#endif
