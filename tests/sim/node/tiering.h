/* The node with the tier service, a directory as its store, and the tiered topic "t". The node leads its one
 * partition in epoch 0, and keeps all segments on its disk until the test calls tiering_release. Its peers
 * publish no manifests, as in a rolling upgrade, until the test calls tiering_publish_peers. */
#ifndef PENSTOCK_TESTS_SIM_NODE_TIERING_H
#define PENSTOCK_TESTS_SIM_NODE_TIERING_H

#include "broker/core/log/log_tier.h"
#include "broker/services/backup/backup_writer.h"
#include "broker/services/tier/remote/catalog.h"
#include "broker/services/tier/tier_catalogs.h"
#include "tests/sim/node/records.h"

#define TICK_MS     1000
#define DELAY_TICKS 5                     /* penstock.tier.delete.delay.ms */
#define MANY_TICKS  (2 * DELAY_TICKS + 3) /* enough for any deletion */
#define HOUR_MS     INT64_C(3600000)

enum request_fate { REQUEST_SUCCEEDS, REQUEST_IS_REFUSED, REQUEST_LOSES_RESPONSE };

/* A request is PUT, LIST, SYNC or DELETE, a space, and a key. The cluster's id is "c", and the key of a
 * listing is the one after which it begins. Patterns are those of fnmatch. */
extern struct tiering {
    struct tier *tier;
    struct backup_writer *writer;
    const char *failing; /* the requests that match fail; may be NULL */
    /* Runs before each request, also before a GET; may be NULL. */
    enum request_fate (*choose_fate)(const char *verb, const char *key);
    struct store *view;        /* the test's own access to the bucket */
    bool sweeps_after_failure; /* of a round, as the backup's job does */
    bool is_standalone;
    int64_t peers_metadata_offset; /* for tiering_publish_peers */
    bool has_faulty_writer;        /* faults_sweep also strikes the manifests and the sweep */
    void (*after_cut)(void);       /* runs once, before the logs are captured */
    struct metadata_op *pause;     /* the last attempt to store penstock.log.cleanup.paused */
} tiering;

/* These include node_open and node_close. */
int tiering_set_up(void **state);
int tiering_tear_down(void **state);
#define TIERING_CASE(name) cmocka_unit_test_setup_teardown(name, tiering_set_up, tiering_tear_down)
/* The service forgets all that it has in memory, and takes on new topics. The logs stay open. */
void tiering_restart(void);
/* Restarts as if an earlier release had written the bucket and the disk. */
void tiering_upgrade(void);
/* Restarts as the broker of the second generation. */
void tiering_restore(void);
/* Restarts with a backup that saves the last records of deleted topics. The logs that open later use
 * node.disk.env.trash, which the test empties. */
void tiering_save_deleted_topics(void);
/* Runs the tier, publishes a manifest, and sweeps. */
void tiering_run(void);
/* Each tick lets TICK_MS pass, does that, and applies the logs' retention. */
void tiering_tick(unsigned count);

/* ---- the partition ---- */

struct log *tiering_log(void);
void tiering_fill(unsigned segment_count); /* each is closed, and has one batch of two records */
void tiering_release(void);                /* sets local.retention.bytes to 0 */
/* Fills the segments, and moves them to the store. Later ones stay on the disk. */
void tiering_move(unsigned segment_count);
void tiering_follow(void); /* each of the two begins an epoch */
void tiering_lead(void);
/* The node follows, loses the records from this offset on, and leads again. */
void tiering_cut(int64_t offset);
struct tier_partition_status tiering_status(void);

/* ---- the store ---- */

/* Returns how many requests have matched since the last call. */
unsigned tiering_requests(const char *pattern);
/* Calls the function once, before the next request that matches. The workers do not run meanwhile. */
void tiering_before(const char *pattern, void (*act)(void));
/* Describes an object that fits the log. */
struct tier_object tiering_object(int64_t first_offset, int64_t next_offset);
const char *tiering_key(struct tier_object object);
void tiering_put_key(const char *key, int64_t size_bytes);
void tiering_put(struct tier_object object);
void tiering_publish_peers(const struct tier_object *objects, size_t count);
void tiering_put_start(int64_t generation, int64_t leader_epoch, int64_t offset);
unsigned tiering_count(const char *pattern); /* of keys */
void tiering_remove(const char *pattern);
void tiering_lose(int64_t next_offset); /* removes the objects that end there */
/* Lists the partition, as in "2-4 4-6 start-2 stray-4-6". */
const char *tiering_objects(void);

#define assert_objects(text) assert_string_equal(tiering_objects(), text)
#define assert_starts(log_start, local)                                                                      \
    do {                                                                                                     \
        assert_int_equal(node_offsets("t", 0).start, log_start);                                             \
        assert_int_equal(node_offsets("t", 0).local_start, local);                                           \
    } while (0)

#endif
