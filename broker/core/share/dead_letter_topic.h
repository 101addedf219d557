/* Creates missing dead letter topics (errors.deadletterqueue.auto.create.topics.enable). */
#ifndef PENSTOCK_BROKER_CORE_SHARE_DEAD_LETTER_TOPIC_H
#define PENSTOCK_BROKER_CORE_SHARE_DEAD_LETTER_TOPIC_H

#include "common/str.h"

struct broker_options;
struct shares;

/* Returns true if the name has errors.deadletterqueue.topic.name.prefix, or is GROUP.dead and was set through
 * Penstock. A Kafka node does not check that the user may write to the topic, and relies on the prefix. Any
 * thread. */
bool dead_letter_topic_name_is_allowed(const struct broker_options *options, struct str group,
                                       struct str name, bool is_set_through_penstock);
/* Returns true if the option is on, and the name has the prefix and cannot be that of an internal topic. Any
 * thread. */
bool dead_letter_topic_is_creatable(const struct broker_options *options, struct str name);
/* Begins to create the topic and to let it accept dead letters, unless a creation is under way. A failure is
 * logged, and the caller tries again. Share thread. */
void dead_letter_topic_create(struct shares *shares, struct str name);

#endif
