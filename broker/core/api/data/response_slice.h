/* Puts a slice of a log into a response. Thread: the connection's loop. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_RESPONSE_SLICE_H
#define PENSTOCK_BROKER_CORE_API_DATA_RESPONSE_SLICE_H

#include "broker/core/log/log.h"
#include "broker/core/net/conn.h"

/* The result takes over the reference to the segment, and from->segment becomes NULL. */
struct response_slice response_slice_take(struct log_slice *from);

#endif
