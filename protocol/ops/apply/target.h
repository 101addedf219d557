/* The cluster that a file is applied to.  It is read and changed with Kafka's requests, so that permissions,
 * validation and the audit log apply.  Thread: one that may block. */
#ifndef PENSTOCK_PROTOCOL_OPS_APPLY_TARGET_H
#define PENSTOCK_PROTOCOL_OPS_APPLY_TARGET_H

#include "protocol/error_codes.h"
#include "protocol/ops/apply/plan.h"
#include "protocol/ops/growth/growth.h"
#include "protocol/ops/sender.h"

#define APPLY_TOPIC_RESOURCE 2 /* Kafka's resource type in requests about settings */
#define APPLY_GROUP_RESOURCE 32
#define APPLY_LETTERS_KEY    "errors.deadletterqueue.topic.name"

struct apply_target {
    struct request_sender *sender;
    /* Reports a change that was made, if `error` is 0, or has failed for the reason in `problem`. */
    void (*report)(struct apply_target *target, const struct apply_change *change, enum kafka_error error);
    int32_t timeout_ms;          /* that a request gives the controller */
    struct arena *arena;         /* the caller's; cleared between requests */
    struct buf problem;          /* the caller's */
    bool validate_only;          /* set during apply_target_validate */
    unsigned optional_kinds;     /* reading leaves out what the user may not describe of these */
    unsigned omitted_kinds;      /* and notes that here */
    struct growth_groups groups; /* private; lasts for a validation, or for the checks before one request */
};

/* Fills and sorts an empty list with what the cluster has of `kinds`.  If `wanted` is not NULL, only its
 * topics get their settings.  Returns false with a text in `problem`.  The caller frees the list anyway. */
MUST_CHECK bool apply_target_read(struct apply_target *target, unsigned kinds,
                                  const struct apply_items *wanted, struct apply_items *ret);
/* Asks whether the cluster would make the changes, and reports those that it refuses.  Changes nothing. */
void apply_target_validate(struct apply_target *target, const struct apply_plan *plan);
/* Makes and reports the changes in order, except for conflicts, and returns whether all have succeeded.
 * Neighbors that do not depend on each other share a request.  It ends after a request with a failed ACL, or
 * without a response, whose changes it all reports as NETWORK_EXCEPTION.  After a request with any failure,
 * it adds no more partitions, and deletes no topic, ACL or quota. */
MUST_CHECK bool apply_target_change(struct apply_target *target, const struct apply_plan *plan);
/* A filter that equals the file's may not be in force yet, if its change has failed.  Waits briefly for the
 * topics that both lists have, and returns false, with a text in `problem`, if a partition has not confirmed
 * its filter. */
MUST_CHECK bool apply_target_await_filters(struct apply_target *target, const struct apply_items *wanted,
                                           const struct apply_items *found);

/* Sends a request to the controller, and waits.  The response's data lives in `arena`.  Returns false, with a
 * text in `problem`, if there is no response. */
MUST_CHECK bool apply_target_send(struct apply_target *target, int16_t api_key, int16_t version,
                                  void *request, void *ret_response);
/* Returns `error`.  Unless that is 0, appends the broker's message, which may be null, to `problem`. */
enum kafka_error apply_target_note_error(struct apply_target *target, enum kafka_error error,
                                         struct str message);
/* Returns whether the error is a denial that `optional_kinds` excuses. */
bool apply_target_omits(struct apply_target *target, enum apply_kind kind, enum kafka_error error);

/* ---- only for this folder: queues, and the settings of groups ---- */

/* These add to the list of apply_target_read, and fail like it.  The first needs the list sorted, and hides
 * the topics and settings that a queue stands for. */
MUST_CHECK bool apply_queues_read(struct apply_target *target, const struct apply_items *wanted,
                                  struct apply_items *items);
MUST_CHECK bool apply_groups_read(struct apply_target *target, const struct apply_items *wanted,
                                  struct apply_items *items);

/* Makes or validates the changes of one queue.  An error leaves its text in target->problem. */
enum kafka_error apply_queue_change(struct apply_target *target, const struct apply_change *changes,
                                    size_t count);
/* Returns whether the change needs a topic that the plan first has to create for a queue, or to prepare
 * for dead letters, so that no broker can validate it yet. */
bool apply_awaits_planned_queue(const struct apply_plan *plan, const struct apply_change *change);

#endif
