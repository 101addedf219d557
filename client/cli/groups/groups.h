/* Shared by the files of `penstock groups`. */
#ifndef PENSTOCK_CLIENT_CLI_GROUPS_GROUPS_H
#define PENSTOCK_CLIENT_CLI_GROUPS_GROUPS_H

#include "client/cli/core/cli.h"
#include "common/buf.h"
#include "protocol/groups/offset_reset.h"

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

struct group_rows;

struct groups {
    struct cli cli;
    const char *topics[GROUP_TOPICS_MAX]; /* TOPIC or TOPIC:0,1,2 */
    size_t topic_count;
    bool all_topics;
    bool is_share;      /* --share, or the group is a share group */
    bool refuses_share; /* a share group is an error */
    bool is_verbose;    /* Kafka's tables have their further columns */
    bool has_reset;
    enum offset_reset reset;
    int64_t reset_value;    /* offset, shift, or milliseconds since 1970 */
    const char *reset_file; /* with RESET_OFFSET, the file that holds the offsets */
    bool export_csv;
    /* Receives the partitions after a reset or a deletion of offsets; may be NULL. */
    void (*on_done)(const char *group, const struct group_rows *rows);
    bool shows_waiting;
    struct waiting_topics waiting;         /* empty without shows_waiting */
    const struct pst_streams_tasks *tasks; /* of the group being shown; NULL unless it is a streams group */
};

/* A group's state for one partition. */
struct group_row {
    const char *topic;
    int32_t partition;
    struct consumer_offsets offsets;
    pst_err_t range_error;                 /* why the start or end offset is unknown */
    int32_t leader_epoch;                  /* of the committed offset; -1 if unknown */
    int64_t target;                        /* the new offset of a reset */
    const struct pst_group_member *member; /* NULL if no member is assigned the partition */
    const char *task;                      /* the active task that reads the partition, or NULL */
};

struct group_rows {
    struct group_row *rows; /* sorted by topic and partition */
    size_t count;
    size_t capacity;
};

/* Returns the partition's row, and creates it if necessary. The row borrows the topic name. Returns NULL
 * if memory runs out. */
struct group_row *group_rows_get(struct group_rows *rows, const char *topic, int32_t partition);
/* These two add the partitions with a commit or with a member, and borrow from their argument. They return
 * false if memory runs out. */
bool group_rows_add_offsets(struct group_rows *rows, const struct pst_group_offsets *found);
bool group_rows_add_members(struct group_rows *rows, const struct pst_group_info *group);
/* Adds the group's committed offsets. The rows borrow their topic names from *ret. Returns false after
 * printing an error. */
bool group_rows_add_committed(struct group_rows *rows, const struct groups *groups, const char *group,
                              const struct pst_group_offsets **ret);
/* Fetches each row's start and end offsets. Returns false after printing an error. */
bool group_rows_measure(struct group_rows *rows, const struct groups *groups);
/* Prints how many records the group has missed, if any, and the command that resets it, if it needs one. */
void group_rows_print_missed(const struct group_rows *rows, const struct pst_group_info *info);
/* Does both, and adds the members' assignments. */
bool group_rows_describe(struct group_rows *rows, const struct groups *groups,
                         const struct pst_group_info *group, const struct pst_group_offsets **ret);

/* Like group_rows_add_committed, for the start offsets of a share group. */
bool group_rows_add_share(struct group_rows *rows, const struct groups *groups, const char *group,
                          const struct pst_share_offsets **ret);
/* Describes a share group. Returns false after printing an error. */
bool groups_print_share(const struct groups *groups, const struct pst_group_info *group);
/* Returns the exit status. */
int groups_delete_share_offsets(const struct groups *groups, const char *group);

/* Replaces groups->tasks. Returns false after printing an error. */
bool group_tasks_read(struct groups *groups, const struct pst_group_info *group);
/* Accepts NULL for `tasks`. Returns false if memory runs out. */
bool group_rows_add_tasks(struct group_rows *rows, const struct pst_streams_tasks *tasks);
void group_tasks_print(const struct cli *cli, const struct pst_streams_tasks *tasks,
                       const struct pst_group_info *group, struct group_rows *rows);
/* Writes the fields of the tasks that read the row's partition. */
void row_tasks_put(const struct pst_streams_tasks *tasks, struct group_rows *rows,
                   const struct group_row *row, struct buf *json);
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
void waiting_topics_print(const struct groups *groups, const struct group_rows *rows);

extern const struct cli_syntax groups_syntax;

/* Verbs; `arg` is the struct groups. */
int groups_list(void *arg);
int groups_reset(void *arg);
int groups_delete_offsets(void *arg);

#endif
