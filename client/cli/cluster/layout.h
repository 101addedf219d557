/* A snapshot of where a cluster's partitions are, for the commands that show or move them.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_LAYOUT_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_LAYOUT_H

#include "client/cli/core/cli.h"
#include "common/arena.h"
#include "common/buf.h"

struct broker_ids {
    const int32_t *at;
    size_t count;
};

struct layout_row {
    const char *topic;
    uint32_t topic_index; /* in layout->topics */
    const struct pst_partition_info *info;
    int64_t bytes;            /* of the largest replica; -1 if unknown */
    bool is_moving;           /* a reassignment is in progress */
    struct broker_ids adding; /* by that reassignment, or by the plan */
    int64_t added_bytes;      /* that the added replicas have so far */
    /* for the command's use */
    bool is_selected;
    struct broker_ids wanted; /* the planned replicas; none if they do not change */
};

struct layout {
    struct cli *cli;
    struct arena *arena; /* freed with the layout */
    const struct pst_cluster *cluster;
    const struct pst_topics *topics;
    const struct pst_reassignments *moving; /* NULL without LAYOUT_MOVES */
    const struct pst_log_dirs *dirs;        /* NULL without LAYOUT_SIZES, or if they cannot be read */
    struct layout_row *rows;                /* sorted by topic and partition */
    size_t row_count;
};

enum layout_parts { LAYOUT_MOVES = 1, LAYOUT_SIZES = 2 };

/* Fetches the named topics, or all if `count` is 0, with a set of layout_parts.  cli must be connected.
 * Returns false after printing an error.  The caller frees the layout in both cases. */
bool layout_load(struct layout *layout, struct cli *cli, const char *const *names, size_t count,
                 unsigned parts);
/* Takes over `topics`, which may be NULL, and sends no request.  The layout has no `cluster`. */
void layout_of_topics(struct layout *layout, struct cli *cli, const struct pst_topics *topics);
void layout_free(struct layout *layout);
/* Returns NULL if the partition does not exist. */
struct layout_row *layout_find(const struct layout *layout, const char *topic, int32_t partition);
struct layout_row *layout_find_str(const struct layout *layout, struct str topic, int32_t partition);
/* Returns NULL if the broker is not online. */
const struct pst_broker_info *layout_broker(const struct layout *layout, int32_t id);
/* Selects the partitions that words such as "orders" and "orders:0,1" name, or all if `count` is 0.  Returns
 * false after printing an error. */
bool layout_select(struct layout *layout, char *const *words, int count);
/* Returns false after printing an error if a broker has reported a replica that has no row, because the user
 * may not describe its topic.  The layout needs all topics and LAYOUT_SIZES. */
bool layout_check_complete(const struct layout *layout);
/* Returns zeroed memory that lives as long as the layout.  Exits with status 1 if memory runs out. */
void *layout_array(const struct layout *layout, size_t count, size_t item_bytes);

static inline struct broker_ids layout_replicas(const struct layout_row *row)
{
    return (struct broker_ids){row->info->replicas, row->info->replica_count};
}

static inline struct broker_ids layout_in_sync(const struct layout_row *row)
{
    return (struct broker_ids){row->info->in_sync, row->info->in_sync_count};
}

/* Returns NULL if the partition is not being reassigned, or if `moving` is NULL. */
const struct pst_reassignment *find_reassignment(const struct pst_reassignments *moving, const char *topic,
                                                 int32_t partition);

bool broker_ids_has(struct broker_ids ids, int32_t id);
/* Compares the order too. */
bool broker_ids_equal(struct broker_ids a, struct broker_ids b);
/* Prints "1,2,3", or "-" for none, on standard output. */
void broker_ids_print(struct broker_ids ids);
void broker_ids_add_cell(struct broker_ids ids); /* to the open table */
void broker_ids_put(struct buf *json, const char *name, struct broker_ids ids);

#endif
