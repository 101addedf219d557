#include "broker/core/share/dead_letter_topic.h"

#include "broker/core/options/options.h"
#include "broker/core/share/share_thread.h"
#include "broker/core/share/state_topic.h"
#include "protocol/ops/queue/names.h"

bool dead_letter_topic_name_is_allowed(const struct broker_options *options, struct str group,
                                       struct str name, bool is_set_through_penstock)
{
    return option_is_prefix_of(&options->errors_deadletterqueue_topic_name_prefix, name) ||
           (is_set_through_penstock && queue_topic_is_named(group, QUEUE_DEAD, name));
}

bool dead_letter_topic_is_creatable(const struct broker_options *options, struct str name)
{
    return OPTION_NOW(options, errors_deadletterqueue_auto_create) && name.length > 0 &&
           !str_starts_with(name, "__") &&
           option_is_prefix_of(&options->errors_deadletterqueue_topic_name_prefix, name);
}

void dead_letter_topic_create(struct shares *shares, struct str name)
{
    if (!shares->is_stopped)
        share_topic_create(shares, OWN_TOPIC_DEAD_LETTERS, name, &shares->is_creating_dead_letter_topic);
}
