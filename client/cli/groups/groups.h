/* Shared by the files of `penstock groups`. */
#ifndef PENSTOCK_CLIENT_CLI_GROUPS_GROUPS_H
#define PENSTOCK_CLIENT_CLI_GROUPS_GROUPS_H

#include "client/cli/core/cli.h"
#include "client/cli/ops/cli_sender.h"
#include "common/buf.h"
#include "protocol/ops/groups/plan.h"

#define GROUP_TOPICS_MAX  256
#define GROUP_TOPIC_BYTES 250 /* a topic's name and its NUL */

struct waiting_link {
    const struct pst_topic_info *topic;
    char target[GROUP_TOPIC_BYTES];
    bool is_measured; /* the leaders have been asked for the rest, which covers all partitions */
    int64_t waiting;  /* these three are -1 if unknown */
    int64_t overdue_ms;
    int64_t lateness_ms;
    char problem[256]; /* why records are not delivered, or why a figure is unknown; may be empty */
};

/* The topics that have penstock.deliver.to. */
struct waiting_topics {
    const struct pst_topics *all; /* owns the links' topics */
    struct waiting_link *links;
    size_t count;
    size_t unread; /* topics whose settings the broker refused */
};

struct groups {
    struct cli cli;
    const char *topics[GROUP_TOPICS_MAX]; /* TOPIC or TOPIC:0,1,2 */
    size_t topic_count;
    bool all_topics;
    bool is_share;      /* --share */
    bool is_kafka_tool; /* it chooses the partitions, and needs the permissions, that Kafka's tool does */
    bool is_verbose;    /* Kafka's tables have their further columns */
    bool has_reset;
    enum offset_reset reset;
    int64_t reset_value;    /* offset, shift, or milliseconds since 1970 */
    const char *reset_file; /* with RESET_OFFSET, the file that holds the offsets */
    const char *digest;
    int64_t skip_offset; /* -1: not given */
    bool skips_earlier;
    bool export_csv;
    /* Receives the partitions after a reset or a deletion of offsets; may be NULL. */
    void (*on_done)(const char *group, const struct offsets_plan *plan);
    bool watches;
    bool shows_waiting;
    struct waiting_topics waiting;         /* empty without shows_waiting */
    const struct pst_streams_tasks *tasks; /* for `members`; NULL unless the group is a streams group */
    struct cli_sender sender;
    struct group_client client;
};

/* Connects, and prepares groups->client, whose arena the caller frees. Returns false after printing an error.
 */
bool groups_connect(struct groups *groups);
/* Prints the client's problem with the group, and returns false. */
bool groups_report(const struct groups *groups, const char *group);
/* Returns a copy in the client's arena, or NULL for a null string. Exits if memory runs out. */
const char *groups_text(const struct groups *groups, struct str text);
/* Deletes the group, or only checks that for a dry run. After a failure, the client has the problem. */
bool groups_delete_one(struct groups *groups, const char *name);

static inline bool is_total_lag_exact(const struct lag_total *total)
{
    return total->records >= 0 && total->unknown == 0 && total->uncommitted == 0;
}

/* Adds the cell TIME-LAG, and its field "lag_s". A negative age is unknown. */
void table_time_lag(int64_t age_ms);
/* Prints a group after groups_read_lag and groups_read_next. */
void groups_print_lag(const struct groups *groups, const struct group_state *group);

/* Replaces groups->tasks. Returns false after printing an error. */
bool group_tasks_read(struct groups *groups, const struct pst_group_info *group);
void group_tasks_print(const struct groups *groups, const struct group_state *group);
/* Writes the fields of the tasks that read the row's partition. */
void row_tasks_put(const struct groups *groups, const struct group_state *group,
                   const struct partition_lag *row, struct buf *json);
/* Adds the member's tasks to the open table's last cell, and to the row's fields. */
void member_tasks_add(const struct pst_streams_tasks *tasks, const char *member_id);

/* The dead letter topic of a share group. */
struct group_letters {
    char topic[GROUP_TOPIC_BYTES]; /* empty if there is none, or if it is unknown */
    int64_t count;                 /* the offsets that the topic retains; -1 if unknown */
    pst_err_t code;                /* why the topic or the count is unknown */
};

void group_letters_read(const struct groups *groups, const char *group, struct group_letters *ret);
void group_letters_print(const struct group_letters *letters);

/* Fills groups->waiting from the settings of all topics. Returns false after printing an error. */
bool waiting_topics_read(struct groups *groups);
void waiting_topics_free(struct waiting_topics *waiting);
/* These two show the delay topics that deliver to `target`, or to the topics of `rows`. They ask the
 * leaders of a delay topic for its figures when they first show it. */
void waiting_topics_put(const struct groups *groups, const char *target, struct buf *json);
void waiting_topics_print(const struct groups *groups, const struct group_lag *rows);

extern const struct cli_syntax groups_syntax;

/* Verbs; `arg` is the struct groups. */
int groups_list(void *arg);
int groups_reset(void *arg);
int groups_skip(void *arg);
int groups_delete_offsets(void *arg);

#endif
