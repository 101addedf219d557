#include "broker/core/api/admin/schemas_settings.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "common/text/properties.h"

#define ONLY_REGISTRY_WRITES                                                                                 \
    SCHEMAS_TOPIC_REFUSAL "It cannot be part of a queue, delay records, or take those of another topic."

static const struct guarded_setting {
    enum config_id id;
    const char *values; /* that do no harm, besides the empty one of an optional setting */
    bool is_required;
    const char *fault;
} guarded_settings[] = {
    {TOPIC_CLEANUP_POLICY, "compact", true, SCHEMAS_TOPIC_REFUSAL "It must keep cleanup.policy=compact."},
    {TOPIC_FLUSH_MESSAGES, "1", true, SCHEMAS_TOPIC_REFUSAL "It must keep flush.messages=1."},
    {TOPIC_UNCLEAN_LEADER_ELECTION_ENABLE, "false,False,FALSE", true,
     SCHEMAS_TOPIC_REFUSAL "It must keep unclean.leader.election.enable=false."},
    {TOPIC_TTL_MS, "-1,0", false, SCHEMAS_TOPIC_REFUSAL "They must not expire."},
    {TOPIC_COPY_OF, "", false, ONLY_REGISTRY_WRITES},
    {TOPIC_DELIVER_TO, "", false, ONLY_REGISTRY_WRITES},
    {TOPIC_QUEUE, "", false, ONLY_REGISTRY_WRITES},
    {TOPIC_DEAD_LETTERS_ENABLE, "false", false, ONLY_REGISTRY_WRITES},
};

/* The last one counts. */
static const struct metadata_config_change *find_change_of(const struct metadata_altered_resource *topic,
                                                           enum config_id id)
{
    for (int32_t i = topic->change_count; i-- > 0;)
        if (str_equal_text(topic->changes[i].name, config_rows[id].name))
            return &topic->changes[i];
    return NULL;
}

/* Deleting flush.messages by its name is how an operator hands the topic to another registry. */
static bool harms_guarded_setting(const struct metadata_altered_resource *topic,
                                  const struct guarded_setting *setting)
{
    const struct metadata_config_change *change = find_change_of(topic, setting->id);

    if (change == NULL)
        return topic->replace && setting->is_required;
    if (change->op == METADATA_CONFIG_DELETE)
        return setting->is_required && setting->id != TOPIC_FLUSH_MESSAGES;
    if (change->value.length == 0)
        return setting->is_required;
    if (change->op == METADATA_CONFIG_SUBTRACT)
        return str_list_has(change->value, str_of(setting->values));
    return !str_list_has(str_of(setting->values), properties_trim(change->value));
}

const char *schemas_topic_change_fault(const struct metadata_altered_resource *topic)
{
    const struct metadata_config_change *delivery = find_change_of(topic, TOPIC_DELIVER_TO);

    if (delivery != NULL && delivery->op != METADATA_CONFIG_DELETE &&
        str_equal_text(delivery->value, SCHEMAS_TOPIC))
        return ONLY_REGISTRY_WRITES;
    if (!str_equal_text(topic->name, SCHEMAS_TOPIC))
        return NULL;
    for (size_t i = 0; i < sizeof guarded_settings / sizeof guarded_settings[0]; i++)
        if (harms_guarded_setting(topic, &guarded_settings[i]))
            return guarded_settings[i].fault;
    return NULL;
}
