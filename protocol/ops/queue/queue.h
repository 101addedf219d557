/* Creates, changes, reads and deletes queues with Kafka's requests, so that permissions, validation and the
 * audit log apply. README.md has the steps.
 *
 * A function that returns false has set `error` and `problem`. Thread: the owner; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_QUEUE_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_QUEUE_H

#include "protocol/ops/queue/names.h"
#include "protocol/ops/queue/queue_types.h"
#include "protocol/ops/queue/rules.h"

struct queue_description {
    struct queue_rules rules; /* those in effect; an incomplete queue may lack some */
    struct str filter;        /* of its group, in the client's arena; null if there is none */
    bool is_complete;
    bool is_paused;
    bool is_blocked; /* queue_describe leaves it alone; see queue_find_blocked */
};

/* Creates the queue, or whatever it lacks, and sets the rules that are given. */
MUST_CHECK bool queue_put(struct queue_client *client, struct str name, const struct queue_rules *rules,
                          bool *ret_is_new);
/* Makes only the checks with which queue_put begins. */
MUST_CHECK bool queue_check(struct queue_client *client, struct str name, const struct queue_rules *rules);
MUST_CHECK bool queue_describe(struct queue_client *client, struct str name, struct queue_description *ret);
/* A queue is blocked if the user for whom it moves delayed jobs and dead letters may no longer do so. The
 * next caller of queue_put becomes that user. */
MUST_CHECK bool queue_find_blocked(struct queue_client *client, struct str name, bool *ret_is_blocked);
/* Returns the sorted names of the queues whose settings the user may describe. */
MUST_CHECK bool queue_list(struct queue_client *client, struct str **ret_names, size_t *ret_count);
/* Also returns those of which the user may describe only the topics. They are recognized by their names. */
MUST_CHECK bool queue_list_visible(struct queue_client *client, struct str **ret_names, size_t *ret_count);
/* A paused queue gives its workers no jobs. The user needs AlterConfigs and DescribeConfigs on the group. */
MUST_CHECK bool queue_set_paused(struct queue_client *client, struct str name, bool is_paused);
/* Removes the jobs that are ready, delayed or waiting for a retry, one partition after another. Running jobs
 * and dead letters stay. The user needs Delete on the two topics. */
MUST_CHECK bool queue_purge(struct queue_client *client, struct str name);
/* Deletes the queue with all its jobs and dead letters, or what is left of it. */
MUST_CHECK bool queue_delete(struct queue_client *client, struct str name);
MUST_CHECK bool queue_check_deletion(struct queue_client *client, struct str name);

/* These return whether queue_put gives a part this setting, by itself or for a rule. */
bool queue_sets_topic_setting(struct str topic, struct str key, struct str value);
bool queue_sets_group_setting(struct str key, struct str value);

#endif
