/* Reads a coordinator's state from a bucket. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_COORDINATOR_STATE_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_COORDINATOR_STATE_H

#include "broker/tools/backup/decided_txns.h"
#include "protocol/message.h"

/* Decodes a key or a value of a coordinator's record. The result points only into the arena. */
bool latest_record_decode(struct str bytes, const struct message_schema *schema, bool is_key,
                          struct arena *arena, void *ret);

/* Makes bucket_histories_read choose __transaction_state. */
bool is_transaction_state(const void *arg, const struct bucket_topic *topic);

/* Damage is no failure, and shows in `states`. Main thread only. Blocks, and returns false after printing an
 * error. */
bool decided_txns_read(const struct bucket_contents *bucket, struct decided_txns *decided);
void decided_txns_free(struct decided_txns *decided);

#endif
