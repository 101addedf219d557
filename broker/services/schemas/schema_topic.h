/* Creates the topic _schemas, and decides whether this registry may write to it.
 *
 * Thread: any that may block, except the control thread and a coordinator's. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_TOPIC_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_TOPIC_H

#include "broker/core/request/env.h"
#include "common/arena.h"
#include "protocol/error_codes.h"

/* Makes one attempt, whose failure is logged. In a cluster the topic appears a little later. Returns a
 * Kafka error code only if the attempt has not begun or not ended. */
enum kafka_error schema_topic_create(const struct api_env *api);
bool schema_topic_exists(const struct api_env *api);
bool schema_topic_is_owned(const struct api_env *api); /* as schemas_topic.h defines it */
/* Returns a static text that says which setting of the topic could lose schemas, or NULL. */
const char *schema_topic_flaw(const struct api_env *api);
/* Whether the topic exists without a flush.messages=1 of its own, which other registries do not set. */
bool schema_topic_is_foreign(const struct api_env *api);
/* Whether only the mirror may write to the topic. */
bool schema_topic_is_copy(const struct api_env *api);
/* Finds out whether penstock.registry.other.group has members. Returns a Kafka error code. */
enum kafka_error schema_topic_find_owner(const struct api_env *api, struct arena *arena, bool *ret_is_owned);

#endif
