/* The texts that say why records do not move. All are static. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_PROBLEMS_H
#define PENSTOCK_BROKER_SERVICES_RELAY_PROBLEMS_H

#include "common/status.h"
#include "protocol/error_codes.h"

#include <stdint.h>

extern const char relay_cycle_problem[];
extern const char relay_setting_problem[];
extern const char relay_room_problem[];
extern const char relay_epoch_problem[];
extern const char relay_store_problem[];
extern const char relay_note_problem[];
extern const char relay_offline_problem[];
extern const char relay_partitions_warning[]; /* records move nevertheless */

/* `error` is a Kafka error code. */
const char *relay_target_problem(enum kafka_error error);
const char *relay_source_problem(enum kafka_error error);
const char *relay_progress_problem(enum kafka_error error);
const char *relay_read_problem(enum pst_status status);

/* Returns whether the target refuses a record until a user acts. Accepts NULL. */
bool relay_problem_is_refusal(const char *problem);

#endif
