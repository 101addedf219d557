/* Fills a topic of a running cluster from a bucket. README.md has the steps. Main thread only. The functions
 * block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H

#include "broker/tools/undelete/old_positions.h"
#include "broker/tools/undelete/plan.h"
#include "protocol/ops/part_list.h"
#include "protocol/record_batch_builder.h"

struct topic_import {
    const struct cli *cli; /* connected; all pointers are borrowed */
    struct arena *arena;
    const char *name; /* in the cluster */
    struct str queue; /* null unless it comes back as a part of this queue */
    bool is_in_old_cluster;
    bool needs_restarts; /* of the running consumers */
    int64_t raised_us;   /* when the leader epochs rose, by cli_now_us */
    struct plan_facts facts;
    struct topic_plan plan;
    struct live_topic live;
    int64_t *live_ends; /* of its partitions once it is closed */
    struct import_mark mark;
    /* For each id of the mark. The records of the first keep their offsets, and those of the
     * others follow. */
    struct deleted_topic sources[IMPORT_SOURCES_MAX];
};

static inline bool import_is_of_queue(const struct topic_import *import)
{
    return !str_is_null(import->queue);
}

/* Whether a topic or a group is this part of the queue that comes back. */
static inline bool import_has_part(const struct topic_import *import, enum part_id part, const char *name)
{
    return import_is_of_queue(import) && str_equal(part_owner_name(part, str_of(name)), import->queue);
}

/* ---- live_topic.c ---- */

struct import_mark import_mark_parse(struct str value);
/* Sets the id, the numbers of partitions and replicas and the leader epoch, and leaves the rest of *live. */
bool live_topic_describe(const struct cli *cli, const char *name, struct live_topic *live);
/* Reads live.own and facts.defaults, which needs DescribeConfigs. */
bool live_topic_read_settings(struct topic_import *import);
/* Gathers the other facts, once the first source has been read. */
bool live_topic_gather(struct topic_import *import);
/* Asks the broker whether it would accept the plan's topic and settings. */
bool live_topic_validate(const struct topic_import *import);
/* Creates the topic if it is missing, and stores import->mark with this state. IMPORT_FILLING and IMPORT_DONE
 * also apply the plan's settings, and IMPORT_NONE opens the topic as it was. Updates import->live. */
bool live_topic_mark(struct topic_import *import, enum import_state state);
bool live_topic_delete(struct topic_import *import);
/* Gives the group of a queue its old settings, or only those that it needs while its topic is filled. */
bool live_queue_configure(const struct topic_import *jobs, bool is_ready);

/* ---- disk_space.c ---- */

/* Once the topic has all its partitions: fails if a directory has no room for the first source's records. If
 * the brokers do not tell, it only warns. */
bool disk_space_check(const struct topic_import *import);

/* ---- topic_import.c ---- */

/* Waits until the partition is closed and has no open transaction, and gets its end. */
bool topic_import_probe(const struct topic_import *import, int32_t partition, int64_t *ret_end);
/* Returns how far the offsets of a source's partition move up. */
int64_t topic_import_shift(const struct topic_import *import, size_t source, int32_t partition);
/* Reads a partition of the first source, and adds the size of what would come back to *bytes. */
bool topic_import_measure(const struct topic_import *import, int32_t partition, int64_t *bytes);
/* Sends what the topic lacks of all sources, and prints their partitions. */
bool topic_import_send(struct topic_import *import);
/* Takes the leader epochs above those of the sources, and sets needs_restarts if the brokers cannot. */
bool topic_import_raise_epochs(struct topic_import *import);

/* ---- merged_delays.c: the records of a delay topic name offsets, which a merge moves. Any thread. ---- */

/* One partition of one source. */
struct merged_delays {
    int64_t shift;
    int64_t first_floor; /* of the first source's last progress record; the relay reads the merged log from
                            there */
    int64_t own_floor;
    int64_t doubtful_offset; /* of the last progress record, whose batch may not have arrived; -1: none */
};

MUST_CHECK enum pst_status merged_delays_read(const struct topic_import *import, size_t source,
                                              int32_t partition, struct merged_delays *ret,
                                              struct store_error *error);
/* Rewrites a progress record, which keeps its own offset. *ret is valid until the builder is reset. Returns
 * PST_NOT_FOUND for any other batch. */
MUST_CHECK enum pst_status merged_delays_rewrite(const struct merged_delays *delays, const uint8_t *bytes,
                                                 const struct record_batch_info *batch,
                                                 struct record_batch_builder *builder, struct str *ret);
/* Appends the record to the builder, with the offsets in its headers moved. */
MUST_CHECK enum pst_status merged_delays_copy(const struct merged_delays *delays, const struct record *record,
                                              struct record_batch_builder *builder);

/* ---- imported_positions.c ---- */

/* Prints the groups' positions, and sets them unless this is a dry run. Goes on after a failure. */
bool imported_positions_commit(const struct topic_import *import);
/* An empty topic that is replaced takes its groups' commits with it. This warns of those that are higher than
 * the groups' positions in the first source. */
void imported_positions_warn_of_replacement(const struct topic_import *import);
/* Reports each group with a position in the first source that has members, or may have some. Returns true if
 * there is none. */
bool imported_positions_check_members(const struct topic_import *import);
/* For the dry run of a merge: adds the live topic as a source that has only its offsets and positions. */
bool imported_positions_add_live(struct topic_import *import);

/* ---- plan_report.c ---- */

/* Returns true, and prints nothing, unless the plan is a refusal. */
bool plan_report_refusal(const struct topic_import *import);
void plan_report_steps(const struct topic_import *import);
void plan_report_lost_settings(const struct topic_import *import);
void plan_report_withheld_settings(const struct topic_import *import);

#endif
