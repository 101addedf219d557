#include "broker/core/api/kafka3_configs.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "common/text/properties.h"
#include "protocol/api.h"

#include "msg/alter_configs.h"
#include "msg/create_topics.h"
#include "msg/incremental_alter_configs.h"

#include <inttypes.h>

#define KAFKA3_SEGMENT_BYTES_MIN 14

static const char *const retired_names[] = {"message.downconversion.enable", "message.format.version",
                                            "message.timestamp.difference.max.ms"};

static void raise_segment_bytes(struct call *call, struct str topic, struct str *value)
{
    int64_t minimum = config_rows[TOPIC_SEGMENT_BYTES].min;
    struct audit_text escaped;
    const char *raised;
    int64_t bytes;

    if (str_is_null(*value) || !str_parse_i64(properties_trim(*value), &bytes) ||
        bytes < KAFKA3_SEGMENT_BYTES_MIN || bytes >= minimum)
        return;
    raised = arena_printf(call->arena, "%" PRId64, minimum);
    if (raised == NULL)
        return;
    *value = str_of(raised);
    LOG_WARN("api.config.raised", "peer=%s topic=\"%s\" setting=segment.bytes from=%" PRId64 " to=%" PRId64,
             call->peer, audit_escape(topic, &escaped), bytes, minimum);
}

/* Returns whether the setting stays in the request. */
static bool adapt_setting(struct call *call, struct str topic, struct str name, struct str *value)
{
    struct audit_text escaped;

    if (str_equal_text(name, "segment.bytes"))
        raise_segment_bytes(call, topic, value);
    for (size_t i = 0; i < sizeof retired_names / sizeof retired_names[0]; i++) {
        if (str_equal_text(name, retired_names[i])) {
            LOG_WARN("api.config.ignored",
                     "peer=%s topic=\"%s\" setting=%s reason=\"Kafka 4 has removed it\"", call->peer,
                     audit_escape(topic, &escaped), retired_names[i]);
            return false;
        }
    }
    return true;
}

/* A macro, because each of the three requests has its own struct of `configs` with `name` and `value`. */
#define ADAPT_SETTINGS(call, topic, owner)                                                                   \
    do {                                                                                                     \
        int32_t kept = 0;                                                                                    \
        for (int32_t k = 0; k < (owner)->configs_count; k++) {                                               \
            if (adapt_setting(call, topic, (owner)->configs[k].name, &(owner)->configs[k].value))            \
                (owner)->configs[kept++] = (owner)->configs[k];                                              \
        }                                                                                                    \
        (owner)->configs_count = kept;                                                                       \
    } while (0)

void kafka3_configs_adapt(struct call *call)
{
    if (call->row->key == API_CREATE_TOPICS) {
        const struct create_topics_request *request = call->request;

        for (int32_t i = 0; i < request->topics_count; i++)
            ADAPT_SETTINGS(call, request->topics[i].name, &request->topics[i]);
    } else if (call->row->key == API_ALTER_CONFIGS) {
        const struct alter_configs_request *request = call->request;

        for (int32_t i = 0; i < request->resources_count; i++) {
            if (request->resources[i].resource_type == METADATA_RESOURCE_TOPIC)
                ADAPT_SETTINGS(call, request->resources[i].resource_name, &request->resources[i]);
        }
    } else if (call->row->key == API_INCREMENTAL_ALTER_CONFIGS) {
        const struct incremental_alter_configs_request *request = call->request;

        for (int32_t i = 0; i < request->resources_count; i++) {
            if (request->resources[i].resource_type == METADATA_RESOURCE_TOPIC)
                ADAPT_SETTINGS(call, request->resources[i].resource_name, &request->resources[i]);
        }
    }
}
