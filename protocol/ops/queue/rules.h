/* A queue's rules. They have the same names in the JSON API and in the file of `penstock apply`.
 * Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_RULES_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_RULES_H

#include "common/buf.h"

#define QUEUE_RULE_BYTES       320
#define QUEUE_RETENTION_MS_MIN 60000

enum queue_rule {
    QUEUE_MAX_ATTEMPTS,
    QUEUE_BACKOFF_MS,
    QUEUE_LOCK_MS,
    QUEUE_ORDERED,
    QUEUE_RETENTION_MS,
    QUEUE_DEAD_RETENTION_MS,
    QUEUE_PARTITIONS,
    QUEUE_REPLICAS,
    QUEUE_FINISHED_RETENTION_MS,
    QUEUE_MAX_RUNNING,
    QUEUE_RULE_COUNT
};

extern const char *const queue_rule_names[QUEUE_RULE_COUNT];
/* The setting of the share group that has the same value as the rule, or NULL. */
extern const char *const queue_rule_group_keys[QUEUE_RULE_COUNT];

/* A value is a decimal number, "true" or "false", or numbers with commas. An empty one is not given. */
struct queue_rules {
    char values[QUEUE_RULE_COUNT][QUEUE_RULE_BYTES];
    /* The topic to which the queue subscribes, and the condition on its records. They are borrowed. A null
     * one is not given, and an empty one is removed. The file of apply has them as settings of the queue's
     * topic. */
    struct str from, where;
};

/* Returns QUEUE_RULE_COUNT for an unknown name. */
enum queue_rule queue_rule_find(struct str name);
/* Stores the value in its usual spelling. A time may have a unit, as in 30s. Returns NULL, or a static text
 * that says what the rule takes. The broker's options may allow less. */
const char *queue_rule_set(struct queue_rules *rules, enum queue_rule rule, struct str value);
/* Returns a null string if the rule is not given. */
struct str queue_rule_text(const struct queue_rules *rules, enum queue_rule rule);
/* Returns -1 if the rule is not given. */
int64_t queue_rule_number(const struct queue_rules *rules, enum queue_rule rule);
/* Appends the JSON member "rules". */
void queue_rules_put(const struct queue_rules *rules, struct buf *to);

#endif
