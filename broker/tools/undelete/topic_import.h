/* Fills a topic of a running cluster from a bucket. README.md has the steps. Main thread only. The functions
 * block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H

#include "broker/tools/undelete/deleted_topic.h"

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
    const char *repeating; /* a setting that would deliver, copy or run the records again, or NULL; static */
};

struct topic_import {
    const struct cli *cli; /* connected; all pointers are borrowed */
    struct arena *arena;
    const char *name; /* in the cluster */
    bool is_of_queue; /* it comes back as a part of its queue */
    bool is_in_old_cluster;
    struct live_topic live;
    struct import_mark mark;
    /* For each id of the mark. The records of the first keep their offsets, and those of the others follow.
     */
    struct deleted_topic sources[IMPORT_SOURCES_MAX];
};

/* ---- live_topic.c ---- */

struct import_mark import_mark_parse(struct str value);
/* Reads the settings only if `with_settings` is set, which needs DescribeConfigs. */
bool live_topic_describe(const struct cli *cli, const char *name, bool with_settings, struct live_topic *ret);
/* Creates the topic if it is missing, and stores import->mark with this state. IMPORT_FILLING and IMPORT_DONE
 * also apply the old settings, and IMPORT_NONE opens the topic as it was. Updates import->live. */
bool live_topic_mark(struct topic_import *import, enum import_state state);
bool live_topic_delete(const struct topic_import *import);
/* Fails if a filtered topic would copy all records a second time. */
bool live_topic_check_filtered(const struct topic_import *import);
/* Gives the group of a queue its old settings, or only those that it needs while its topic is filled. */
bool live_queue_configure(const struct topic_import *jobs, bool is_ready);

/* ---- topic_import.c ---- */

/* Waits until the partition is closed and has no open transaction, and gets its end. */
bool topic_import_probe(const struct topic_import *import, int32_t partition, int64_t *ret_end);
/* Returns how far the offsets of a source's partition move up. */
int64_t topic_import_shift(const struct topic_import *import, size_t source, int32_t partition);
/* Sends what the topic lacks of all sources, and prints their partitions. */
bool topic_import_send(struct topic_import *import);

/* ---- imported_positions.c ---- */

/* Sets and prints the positions of the groups. Goes on after a failure. */
bool imported_positions_commit(const struct topic_import *import);

#endif
