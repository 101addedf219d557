#include "broker/core/metadata/configs/schemas_topic.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/options/options.h"

bool schemas_topic_is_marked(const struct metadata_image *image)
{
    const struct metadata_configs *own =
        metadata_configs_find(image, METADATA_RESOURCE_TOPIC, STR_LITERAL(SCHEMAS_TOPIC));

    return str_equal_text(config_own_value(TOPIC_FLUSH_MESSAGES, own), "1");
}

bool is_owned_schemas_topic(const struct metadata_image *image, const struct broker_options *options,
                            struct str topic)
{
    return str_equal_text(topic, SCHEMAS_TOPIC) && OPTION_NOW(options, registry_enable) &&
           schemas_topic_is_marked(image);
}
