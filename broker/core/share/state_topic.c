#include "broker/core/share/state_topic.h"

#include "broker/core/share/share_thread.h"
#include "broker/core/share/state_item.h"

static void end_share_topic_creation(void *is_creating)
{
    atomic_store((_Atomic bool *)is_creating, false);
}

void share_topic_create(struct shares *shares, enum own_topic_kind kind, struct str name,
                        _Atomic bool *is_creating)
{
    struct own_topic topic = {.kind = kind,
                              .name = name,
                              .metadata = shares->settings.metadata,
                              .options = shares->settings.options,
                              .control = shares->settings.control,
                              .done = end_share_topic_creation,
                              .arg = (void *)is_creating};

    if (!atomic_exchange(is_creating, true) && !own_topic_create(&topic))
        atomic_store(is_creating, false);
}

void share_state_topic_create(struct shares *shares)
{
    share_topic_create(shares, OWN_TOPIC_SHARE_STATES, STR_LITERAL(SHARE_STATE_TOPIC),
                       &shares->is_creating_topic);
}
