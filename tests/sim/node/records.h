/* Writes and reads the node's records as text. Results are in node.arena.
 *
 * Spaces separate the records of a batch, and "|" separates batches. A record is
 * [KEY=]VALUE[;HEADER=VALUE...]. The value x*1000 has 1,000 bytes. */
#ifndef PENSTOCK_TESTS_SIM_NODE_RECORDS_H
#define PENSTOCK_TESTS_SIM_NODE_RECORDS_H

#include "protocol/record_batch_builder.h"
#include "tests/sim/node/node.h"

/* With a producer id other than 0, the batches are transactional. */
struct wire_records records_with(struct record_batch_settings settings, const char *text);
/* Returns the batches as a leader has stored them. */
struct wire_records records_at(int64_t offset, int32_t leader_epoch, const char *text);
struct record_batch_info records_info(struct wire_records records); /* of the first batch */
/* Leaves out control batches. Shows the values of `header` instead of the records, unless it is NULL. */
const char *records_text(struct wire_records records, const char *header);

/* Appends as the leader. Only this one of the three does not run node_settle. */
void node_append(const char *topic, int32_t index, struct wire_records records);
void node_produce(const char *topic, int32_t index, const char *text);
void node_end_txn(const char *topic, int32_t index, int64_t producer_id, bool commit);

struct wire_records node_read(const char *topic, int32_t index); /* the whole log */
struct wire_records node_read_from(const char *topic, int32_t index, int64_t offset);
/* Changes the last byte of the batch with this offset, in its file. A second call undoes that. */
void node_damage(const char *topic, int32_t index, int64_t offset);
void node_delete_records(const char *topic, int32_t index, int64_t start_offset);

#define assert_records(records, text)  assert_string_equal(records_text(records, NULL), text)
#define assert_log(topic, index, text) assert_records(node_read(topic, index), text)

#endif
