/* Broker 1 of a cluster whose controller and other brokers are played by the test.
 *
 * The logs and partitions are real, and the test starts the parts that it is about. Nothing runs and no time
 * passes unless the test asks for it (lockstep.h). A list of brokers is a string of digits, such as "123".
 * The first failed assertion ends the program. */
#ifndef PENSTOCK_TESTS_SIM_NODE_NODE_H
#define PENSTOCK_TESTS_SIM_NODE_NODE_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/internal_producer.h"
#include "protocol/acl.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define NODE_ID              1
#define BROKER_EPOCH(broker) (100 + (broker))
#define NODE_LAG_MAX_MS      30000

extern struct sim_node {
    struct log_fixture disk; /* has the clock, the workers and the logs' environment, but no log */
    struct log_dir *dir;
    struct broker_options options;
    struct internal_producer env; /* with `peers` set to NULL, parts that start later act as standalone */
    struct partition_env partitions;
    struct arena *arena; /* holds all that the fixture returns */
    bool holds_workers;  /* their jobs stay queued */
    int64_t reading_us;  /* passes with each reading of the monotonic clock, so that work takes time */
    bool is_behind;      /* the controllers */
    int64_t silence_ms;  /* of the controllers */
    /* Runs while the replicas of a deleted topic still exist, as an early subscriber does; may be NULL. */
    metadata_subscriber before_deletion;
} node;

void node_open(void);
/* Fails the requests and acks that are pending, as a broker does when it stops. */
void node_stop(void);
/* Fails if a partition is still referenced or pinned, or if memory of the budget is still claimed. */
void node_close(void);
struct fetcher_env node_fetcher_env(void); /* without limits */

/* ---- time ---- */

/* Runs everything that does not wait. Fails if a thread spins. */
void node_settle(void);
void node_pass_ms(int64_t ms);
int64_t node_wall_ms(void);

/* Returns how often the text occurs in the events that were logged. */
unsigned node_logged(const char *text);
/* Returns those events, one on each line, and forgets them. */
char *node_take_events(void);

/* ---- metadata; each change is applied, and then node_settle runs ---- */

/* `partitions` has each partition's replicas, as in "12 21". They are in sync, and the first leads. */
void node_add_topic(const char *topic, const char *partitions);
void node_delete_topic(const char *topic); /* if node.disk.env has a trash, the folders go there */
/* The first of `isr` leads, or no broker if it is empty. A new leader gets a new epoch. May add
 * a partition. */
void node_assign(const char *topic, int32_t index, const char *replicas, const char *isr);
/* These accept extra settings too. A NULL value removes the setting. */
void node_set_topic(const char *topic, const char *name, const char *value);
void node_set_group(const char *group, const char *name, const char *value);
void node_set_default(const char *name, const char *value); /* for all brokers; node.options stays as it is */
/* Sets penstock.log.durable=false, also for the topics that exist. */
void node_turn_durability_off(void);
void node_set_broker(int32_t id, bool is_fenced); /* brokers 1 to 4 begin unfenced */
void node_set_feature(const char *name, int16_t level);
/* Adds the ACL with this id, or removes it if `acl` is NULL. */
void node_set_acl(uint8_t id, const struct acl *acl);
void node_unsubscribe_all(void); /* so that the test can free and restart a part */
struct uuid node_topic_id(const char *topic);
/* Ends the broker's request to create a topic, without creating it. Returns the name, or "" if there
 * is none. */
const char *node_end_topic_creation(void);

/* ---- replicas ---- */

struct partition *node_partition(const char *topic, int32_t index); /* borrowed */
struct log_offsets node_offsets(const char *topic, int32_t index);
/* The follower reports that it has the whole log. Then node_settle runs. */
void node_replicate(const char *topic, int32_t index, int32_t follower);

/* ---- between the files of this folder ---- */

void node_metadata_open(void);
void node_metadata_close(void);
/* A sync that has lacked memory leaves records hidden. Ticks those logs, as the log manager would. */
void node_repeat_syncs(void);

#endif
