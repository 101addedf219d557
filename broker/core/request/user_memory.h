/* Each user's share of the memory for unsent responses, and for requests that wait for the user workers.
 *
 * The counters are in a fixed table, because this memory can outlive the user's sessions. Users whose names
 * have the same hash have one share together. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_USER_MEMORY_H
#define PENSTOCK_BROKER_CORE_REQUEST_USER_MEMORY_H

#include "common/buf.h"
#include "protocol/access/principal.h"

/* The limits follow from the memory that one response may take. */
void user_memory_set_limits(size_t response_bytes_max);
/* Returns the account for the buffer of a response. It is never freed. */
struct buf_account *user_memory_for_responses(const struct principal *user);
/* Counts requests that begin to wait, or with a negative number, those that have stopped waiting. */
void user_memory_count_requests(const struct principal *user, int64_t bytes);
/* Returns false while the broker should read only small Produce requests of the user. `queued_bytes_max` is
 * queued.max.request.bytes. */
bool user_memory_has_room_for_requests(const struct principal *user, int64_t queued_bytes_max);

#endif
