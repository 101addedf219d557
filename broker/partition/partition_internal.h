/* What the files of a partition share: the log as it is served (partition.c), leading
 * (partition_leading.c), promises (partition_acks.c), following (partition_following.c). */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_INTERNAL_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_INTERNAL_H

#include "broker/partition/partition.h"

/* Whom something new is for. */
enum partition_news {
    NEWS_FOR_ALL,
    NEWS_FOR_REPLICAS,  /* records above the high watermark */
    NEWS_FOR_CONSUMERS, /* it has moved */
    NEWS_TO_NOTE, /* the log's start, who is in sync: replicas hear of it when they are told something */
};
void partition_wake(struct partition *partition, enum partition_news news);
/* Moves the high watermark as far as it may go, keeps the promises below it and wakes consumers. */
void partition_move_mark(struct partition *partition);
/* Between them a worker changes the log as its leader says, and partition_assign is put off. */
void partition_begin_taking(struct partition *partition);
void partition_end_taking(struct partition *partition);
/* Gives the new log the role of the one before, which is returned. */
struct log *partition_swap_log(struct partition *partition, struct log *log);
/* Once nobody uses that one any more, and could tell it where the mark is. */
void partition_publish_mark(struct partition *partition);

/* Promises that are over, kept or broken, move to the list `ended`: with `lock` held, and told without any.
 */
void partition_keep_promises(struct partition *partition, struct list *ended);
void partition_break_promises(struct partition *partition, struct list *ended);
void partition_tell_ended(struct list *ended);
void partition_end_due_promises(struct partition *partition, struct list *ended);

#endif
