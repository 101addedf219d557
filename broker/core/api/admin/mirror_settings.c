#include "broker/core/api/admin/mirror_settings.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/lookup.h"
#include "protocol/error_codes.h"

/* A topic becomes writable only through a promotion, because a new producer could otherwise be taken for one
 * of the source's, and lose its records. The setting stays afterwards, because a log that loses its
 * end must forget those producers again. */
static bool stage_may_follow(enum mirror_stage before, enum mirror_stage after)
{
    switch (after) {
    case MIRROR_STAGE_NONE:
        return before == MIRROR_STAGE_NONE;
    case MIRROR_STAGE_COPYING:
        return true;
    case MIRROR_STAGE_PROMOTING:
        return mirror_stage_is_copy(before);
    case MIRROR_STAGE_PROMOTED:
        return before == MIRROR_STAGE_PROMOTING || before == MIRROR_STAGE_PROMOTED;
    }
    return false;
}

/* With each of these settings the broker appends to the topic by itself. */
static const char *other_writer_fault(struct call *call, const struct str *values)
{
    static const enum extra_config writers[] = {EXTRA_TOPIC_DELIVER_TO, EXTRA_TOPIC_COPY_OF,
                                                EXTRA_TOPIC_QUEUE};

    for (size_t i = 0; i < sizeof writers / sizeof writers[0]; i++) {
        const char *name = extra_config_rows[writers[i]]->name;
        const char *text;

        if (values[writers[i]].length == 0)
            continue;
        text = arena_printf(call->arena,
                            "A copy of another cluster's topic (penstock.mirror) cannot have %s, "
                            "because only the mirror writes to it.",
                            name);
        return text != NULL ? text : name;
    }
    return NULL;
}

static enum kafka_error check_new_stage(struct call *call, const struct metadata_image *image,
                                        struct str topic, struct str value, const char **ret_text)
{
    enum mirror_stage before = topic_mirror_setting(image, topic).stage;
    struct mirror_setting after;
    int32_t older_broker;

    /* The setting stops all of the topic's producers, and lets the mirror fill it from the source. */
    if (call_authorize(call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME) != KAFKA_NONE) {
        *ret_text = "Changing penstock.mirror needs the permission to alter the cluster.";
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    if (!mirror_setting_parse(value, &after)) {
        *ret_text = "Configuration penstock.mirror must be copying, promoting or promoted, followed by "
                    ":CLUSTER_ID/TOPIC_ID. The mirror and penstock mirror promote set it.";
        return KAFKA_INVALID_CONFIG;
    }
    if (!stage_may_follow(before, after.stage)) {
        *ret_text = mirror_stage_is_copy(before)
                        ? "The topic is a copy of another cluster's topic. To make it writable, run penstock "
                          "mirror promote."
                    : after.stage == MIRROR_STAGE_NONE
                        ? "A promoted topic keeps penstock.mirror, because a restore needs it. The topic is "
                          "writable, and the mirror leaves it alone."
                        : "The topic is no copy of another cluster's topic, so it cannot be promoted.";
        return KAFKA_POLICY_VIOLATION;
    }
    older_broker = mirror_stage_is_copy(after.stage) && in_cluster(call->env->peers)
                       ? broker_without_mirroring(image)
                       : -1;
    if (older_broker < 0)
        return KAFKA_NONE;
    *ret_text = arena_printf(call->arena,
                             "Broker %d does not know penstock.mirror, and would let clients write to the "
                             "copy. Upgrade it, or unregister it.",
                             older_broker);
    return KAFKA_POLICY_VIOLATION;
}

enum kafka_error mirror_settings_fault(struct call *call, const struct metadata_image *image,
                                       struct str topic, const struct str values[EXTRA_CONFIG_COUNT],
                                       const bool is_changed[EXTRA_CONFIG_COUNT], const char **ret_text)
{
    enum kafka_error error = is_changed[EXTRA_TOPIC_MIRROR]
                                 ? check_new_stage(call, image, topic, values[EXTRA_TOPIC_MIRROR], ret_text)
                                 : KAFKA_NONE;
    struct mirror_setting after;

    mirror_setting_parse(values[EXTRA_TOPIC_MIRROR], &after);
    if (error != KAFKA_NONE || !mirror_stage_is_copy(after.stage))
        return error;
    *ret_text = other_writer_fault(call, values);
    return *ret_text == NULL ? KAFKA_NONE : KAFKA_POLICY_VIOLATION;
}
