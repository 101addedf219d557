/* Plans and makes a change of the settings of a topic, a group, one broker or all brokers, for the command
 * line and the JSON API.
 *
 * A plan has the value that applies afterwards on each broker, and warns of the records that this lets
 * retention, compaction or the disk limit delete. It says so if a broker or a topic could not be examined.
 *
 * Thread: the sender's; the functions that take a plan block. */
#ifndef PENSTOCK_PROTOCOL_OPS_SETTINGS_PLAN_H
#define PENSTOCK_PROTOCOL_OPS_SETTINGS_PLAN_H

#include "protocol/ops/records/ranges.h"

#include "msg/describe_configs.h"
#include "msg/incremental_alter_configs.h"

/* Kafka's numbers for types of resources, operations, and the sources of a value, most specific first. */
enum { SETTINGS_OF_TOPIC = 2, SETTINGS_OF_BROKER = 4 };
enum { SETTING_SET, SETTING_DELETE, SETTING_APPEND, SETTING_SUBTRACT };
enum { FROM_TOPIC = 1, FROM_BROKER, FROM_CLUSTER, FROM_FILE, FROM_DEFAULT };

typedef struct describe_configs_response_resource_result described_setting;
typedef struct incremental_alter_configs_request_alterable_config setting_change;

struct setting_value {
    struct str text; /* null if it is secret, missing or unknown */
    int8_t source;
};

/* Returns the value that applies without those from `source` and from more specific sources. 0 gives the
 * present value. The request must have had WantsFallbacks. `setting` may be NULL. */
struct setting_value setting_value_below(struct arena *arena, const described_setting *setting,
                                         int8_t source);
/* Returns NULL if `settings` is NULL or lacks the name. */
const described_setting *described_setting_find(const struct describe_configs_response_result *settings,
                                                struct str name);

struct planned_value {
    const setting_change *change;
    int32_t broker;
    struct setting_value before, after;
    struct planned_value *next;
};

struct plan_warning {
    const char *text;
    bool is_limit_plan;          /* the text has a further line for each topic */
    const setting_change *cause; /* the change that deletes records, or NULL */
    struct str undo_value;       /* the value to set again to take `cause` back; null: delete the setting */
    struct plan_warning *next;
};

/* Lets the plans for many topics share one description of each broker's disks, for which the broker visits
 * all its partitions. Set `arena`, which must outlast those plans, and leave the rest zero. */
struct shared_disks {
    struct arena *arena;
    struct broker_disks *first;
};

/* Set the first part, and leave the rest zero. All data is in the client's arena. */
struct settings_plan {
    struct records_client client;
    struct request_sender *change_sender; /* sends the changes, and waits longer than the client's sender */
    int8_t resource_type;
    struct str name; /* empty for all brokers */
    setting_change *changes;
    int32_t change_count;
    struct shared_disks *disks; /* only for a topic; may be NULL */

    enum kafka_error error;
    struct str refusal; /* the broker's reason for the error; null if it gave none, or did not respond */
    struct planned_value *values;
    struct plan_warning *warnings;
    bool resumes_cleanup;
    bool needs_consent; /* the disk limit may delete more afterwards */
    char digest[PLAN_DIGEST_BYTES];
};

/* Whether a change can let a broker delete records. Sends nothing. */
bool settings_may_delete(const struct settings_plan *plan);
/* Makes the plan for a topic or for brokers. Returns false, with `error`, if the change would be refused. A
 * user who only lacks the permission for the change still gets the plan. */
bool settings_plan_make(struct settings_plan *plan);
/* Makes a plan without changes, which warns of what the disk limit may delete once these copies of a mirror
 * are promoted. */
void settings_plan_promotion(struct settings_plan *plan, const struct str *copies, size_t count);
/* Sends the changes, which need no plan. Returns false, with `error`, if nothing has changed or there is no
 * response. */
bool settings_send(struct settings_plan *plan, bool validates_only);

#endif
