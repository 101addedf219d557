/* Fills a topic of a running cluster from a bucket. README.md has the steps. Main thread only. The functions
 * block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H

#include "broker/tools/undelete/deleted_topic.h"
#include "protocol/ops/part_list.h"
#include "protocol/record_batch_builder.h"

#define IMPORT_SOURCES_MAX 12

/* The setting penstock.undelete is a list of such a word and the ids of the sources. */
enum import_state { IMPORT_NONE, IMPORT_CHECKING, IMPORT_FILLING, IMPORT_DONE };

struct import_mark {
    enum import_state state;
    struct uuid ids[IMPORT_SOURCES_MAX];
    size_t count;
};

/* What the cluster has under a name. */
struct live_topic {
    struct uuid id;
    int32_t partition_count; /* 0: there is no such topic */
    struct import_mark mark;
    bool is_of_queue;
    bool is_compacted;
    const char *repeating; /* a setting that would deliver, copy or run the records again, or NULL; static */
};

struct topic_import {
    const struct cli *cli; /* connected; all pointers are borrowed */
    struct arena *arena;
    const char *name; /* in the cluster */
    struct str queue; /* null unless it comes back as a part of this queue */
    bool is_in_old_cluster;
    bool is_compacted;
    bool has_default_size_limit; /* the broker has log.retention.bytes */
    struct live_topic live;
    int64_t *live_ends; /* of its partitions once it is closed; NULL if it has no records */
    struct import_mark mark;
    /* For each id of the mark. The records of the first keep their offsets, and those of the others follow.
     */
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
/* Reads the settings only if `with_settings` is set, which needs DescribeConfigs. */
bool live_topic_describe(const struct cli *cli, const char *name, bool with_settings, struct live_topic *ret);
/* Creates the topic if it is missing, and stores import->mark with this state. IMPORT_FILLING and IMPORT_DONE
 * also apply the old settings, and IMPORT_NONE opens the topic as it was. Updates import->live. */
bool live_topic_mark(struct topic_import *import, enum import_state state);
bool live_topic_delete(struct topic_import *import);
/* Fails if a filtered topic would copy all records a second time. */
bool live_topic_check_filtered(const struct topic_import *import);
/* Fails if the records must stay on the disks, and exceed their free space. */
bool live_topic_check_space(const struct topic_import *import);
/* Gives the group of a queue its old settings, or only those that it needs while its topic is filled. */
bool live_queue_configure(const struct topic_import *jobs, bool is_ready);

/* ---- topic_import.c ---- */

/* Waits until the partition is closed and has no open transaction, and gets its end. */
bool topic_import_probe(const struct topic_import *import, int32_t partition, int64_t *ret_end);
/* Returns how far the offsets of a source's partition move up. */
int64_t topic_import_shift(const struct topic_import *import, size_t source, int32_t partition);
/* Sends what the topic lacks of all sources, and prints their partitions. */
bool topic_import_send(struct topic_import *import);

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

/* Sets and prints the positions of the groups. Goes on after a failure. */
bool imported_positions_commit(const struct topic_import *import);

#endif
