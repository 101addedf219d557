/* penstock groups: what its parts share. */
#ifndef PENSTOCK_CLIENT_CLI_GROUPS_H
#define PENSTOCK_CLIENT_CLI_GROUPS_H

#include "client/cli/core/cli.h"
#include "protocol/offset_reset.h"

#define GROUP_TOPICS_MAX 256

struct groups {
    struct cli cli;
    const char *topics[GROUP_TOPICS_MAX]; /* TOPIC or TOPIC:0,1,2 */
    size_t topic_count;
    bool all_topics;
    bool has_reset;
    enum offset_reset reset;
    int64_t reset_value;    /* offset, shift, or milliseconds since 1970 */
    const char *reset_file; /* with RESET_OFFSET: the offsets come from there */
    bool execute;
    bool export_csv;
};

/* A partition of a group and what is known of it. */
struct group_row {
    const char *topic;
    int32_t partition;
    struct consumer_offsets offsets;
    pst_err_t range_error;                 /* why start or end is not known */
    int64_t target;                        /* of a reset */
    const struct pst_group_member *member; /* NULL: no member reads it */
};

struct group_rows {
    struct group_row *rows; /* by topic and partition */
    size_t count;
    size_t capacity;
};

/* The row of a partition, made when missing; NULL: out of memory.  The topic's name is borrowed. */
struct group_row *group_rows_get(struct group_rows *rows, const char *topic, int32_t partition);
/* Adds what the group has committed; the result holds the names.  False: complained. */
bool group_rows_add_committed(struct group_rows *rows, const struct groups *groups, const char *group,
                              const struct pst_group_offsets **ret);
/* Asks where the logs begin and end.  False: complained. */
bool group_rows_measure(struct group_rows *rows, const struct groups *groups);

/* Adds the partitions a word names: TOPIC (all of it) or TOPIC:0,1,2.  The name is kept in `names`, which the
 * caller frees.  False: complained. */
bool group_rows_add_topic(struct group_rows *rows, const struct groups *groups, const char *word,
                          char **ret_name);

/* The verbs; arg: the struct groups. */
int groups_reset(void *arg);
int groups_delete_offsets(void *arg);

#endif
