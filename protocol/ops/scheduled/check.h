/* What a delay topic asks of a produced record, and what it adds to one. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_SCHEDULED_CHECK_H
#define PENSTOCK_PROTOCOL_OPS_SCHEDULED_CHECK_H

#include "protocol/record_batch_builder.h"
#include "protocol/record_check.h"

/* The find_fault of a delay topic. */
const char *scheduled_record_fault(struct record_check *check, const struct record *record, size_t bytes);
/* The same for the topic with a queue's due jobs. */
const char *due_job_fault(struct record_check *check, const struct record *record, size_t bytes);
/* The same for any other target of a delay topic. */
const char *due_record_fault(struct record_check *check, const struct record *record, size_t bytes);
/* Like record_batch_builder_keep. A record that names another by its offset gets the id of the topic, so that
 * it changes nothing in a copy of the topic, where the offsets differ. */
MUST_CHECK enum pst_status scheduled_record_keep(const struct record_check *check,
                                                 const struct record *record,
                                                 struct record_batch_builder *builder);

#endif
