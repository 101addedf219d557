/* Sends the records of `penstock queues send --idempotency-key`. The library's producer cannot do that,
 * because each batch needs a producer id of its own; see protocol/idempotency_key.h. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_KEYED_SENDER_H
#define PENSTOCK_CLIENT_CLI_OPS_KEYED_SENDER_H

#include "client/cli/core/header_flag.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/idempotency_key.h"
#include "protocol/ops/queue/names.h"

#define KEYED_HEADERS_MAX (HEADER_FLAGS_MAX + 2)

struct keyed_sender;

/* Borrows both arguments. Returns NULL, and reports that, if out of memory. */
struct keyed_sender *keyed_sender_new(struct cli_sender *requests, const char *queue);
void keyed_sender_free(struct keyed_sender *sender); /* accepts NULL */
/* Sends the record to its partition of this topic, and retries until all in-sync replicas have it. A repeat
 * gets the offset of the first record. Returns false after it has reported an error. */
bool keyed_sender_send(struct keyed_sender *sender, enum queue_topic which, const struct pst_record *record,
                       struct key_identity identity, int64_t *ret_offset);

#endif
