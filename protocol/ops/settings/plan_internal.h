/* What a plan knows of the cluster. Only for this folder; threads are as in plan.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_SETTINGS_PLAN_INTERNAL_H
#define PENSTOCK_PROTOCOL_OPS_SETTINGS_PLAN_INTERNAL_H

#include "protocol/ops/settings/plan.h"

#include "msg/describe_log_dirs.h"

/* The settings of a topic that decide which of its records stay. */
enum keep_rule {
    RULE_AGE,
    RULE_SIZE,
    RULE_POLICY,
    RULE_TOMBSTONES,
    RULE_LAG,
    RULE_TTL,
    RULE_TIERING,
    RULE_DEAD_LETTERS,
    RULE_COUNT
};

extern const struct keep_rule_name {
    const char *setting, *option; /* the broker's option supplies the default; "" if there is none */
} keep_rule_names[RULE_COUNT];

/* A pointer is NULL if the request has failed, or if the plan does not need it. */
struct surveyed_broker {
    int32_t id;
    const struct describe_configs_response_result *settings;
    const struct describe_log_dirs_response *dirs;
    bool is_stopped;
    bool resumes; /* its paused cleanup */
};

struct surveyed_topic {
    const struct metadata_response_topic *layout;
    const struct describe_configs_response_result *settings;
    int64_t *bytes; /* for each partition, of its largest replica, plus 1; 0: unknown */
    bool is_promoted;
};

struct survey {
    struct settings_plan *plan;
    int8_t level; /* the source that the plan changes */
    struct surveyed_broker *brokers;
    size_t broker_count;
    struct surveyed_broker named;  /* with FROM_BROKER, a copy of the broker whose settings change */
    struct surveyed_topic *topics; /* sorted by name */
    size_t topic_count;
    bool lacks_topics; /* the plan affects topics that the user may not describe */
    uint32_t digest;
    struct plan_warning **last_warning;
    struct plan_warning spare; /* takes a warning's place if memory runs out */
};

/* Returns NULL if the plan leaves the setting alone. */
const setting_change *survey_change_of(const struct settings_plan *plan, struct str name);
/* These return a broker's option, or a topic's setting on a broker, before or after the change. */
struct setting_value survey_option(const struct survey *survey, const struct surveyed_broker *broker,
                                   struct str name, bool is_after);
struct setting_value survey_setting(const struct survey *survey, const struct surveyed_broker *broker,
                                    const struct surveyed_topic *topic, struct keep_rule_name name,
                                    bool is_after);
/* Adds a warning. The digest gets `subject` and `amount` in place of its text. */
struct plan_warning *survey_warn(struct survey *survey, struct str subject, int64_t amount,
                                 const char *format, ...) PRINTF_LIKE(4, 5);

/* In losses.c. The first needs the broker's settings, and sets `resumes` and `dirs`. The second needs the
 * whole survey. */
void survey_disks(struct survey *survey, struct surveyed_broker *broker);
void survey_losses(struct survey *survey);

#endif
