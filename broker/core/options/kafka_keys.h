/* Decides what happens to a Kafka setting that Penstock does not obey; kafka_keys.def is the table.
 *
 * The broker never ignores a setting that restricts clients or protects data: it refuses to start instead.
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_KAFKA_KEYS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_KAFKA_KEYS_H

#include "common/buf.h"

enum kafka_key_verdict {
    KAFKA_KEY_NOTE,
    KAFKA_KEY_WARN,
    KAFKA_KEY_REFUSE,
};

/* When a KAFKA_KEY_REFUSE row stops the broker.  Otherwise the setting only causes a warning. */
enum kafka_key_condition {
    KAFKA_KEY_ALWAYS,
    KAFKA_KEY_WITH_TLS,
    KAFKA_KEY_WITHOUT_LISTENERS,
};

struct kafka_key {
    const char *pattern;
    enum kafka_key_verdict verdict;
    const char *allowed; /* for KAFKA_KEY_REFUSE: the harmless values, separated by commas */
    const char *reason;
    enum kafka_key_condition condition;
};

/* `key` has no "listener.name.LISTENER." prefix. Returns NULL if no row matches. */
const struct kafka_key *kafka_key_find(const char *key);
bool kafka_key_refuses(const struct kafka_key *row, struct str value);
/* Appends a message about the setting `key`=`value`, which `row` matches. `where` is "file:12" or similar.
 * Returns PST_INVALID if the message is an error, and the broker must not start. */
MUST_CHECK enum pst_status kafka_key_report(const struct kafka_key *row, const char *key, struct str value,
                                            const char *where, struct buf *messages);
/* Appends "key=value: reason" for a setting that `row` refuses. */
void kafka_key_explain_refusal(const struct kafka_key *row, const char *key, struct str value,
                               struct buf *out);

/* Whether AlterConfigs must reject this key, which is not one of Penstock's options. */
bool kafka_key_is_static(const char *key);

/* Whether a node that runs a controller passes the setting on to it. */
bool kafka_key_is_for_controllers(const struct kafka_key *row);
/* Removes kafka_key_report's notes about those settings. A setting may be read before the node's
 * roles are. */
void kafka_keys_withdraw_controller_notes(struct buf *messages);

#endif
