#include "broker/core/reconfig/ignored_settings.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "common/text/properties.h"

#include <stdlib.h>

static const char unknown_setting[] = "Penstock does not have this setting";

static const char *why_row_is_ignored(enum metadata_resource type, const struct metadata_config *config)
{
    const struct config_row *row = config_row_find(type, config->name);
    struct str value = properties_trim(config->value);
    struct buf no_reason;

    if (row == NULL)
        return unknown_setting;
    if (row->storage == STORAGE_EXTRA && !row->is_in_kafka)
        return "another program has stored it; set it again through Penstock";
    buf_init(&no_reason, 0);
    if (!config_value_is_valid(row, value, &no_reason))
        return "Penstock does not support this value";
    return row->has_no_effect && !str_equal_text(value, row->initial) ? "Penstock only stores this setting"
                                                                      : NULL;
}

/* The brokers keep their own records among the settings, under names that begin with "penstock.". */
static const char *why_option_is_ignored(const struct metadata_config *config)
{
    char *key = str_starts_with(config->name, "penstock.") ? NULL : str_dup(config->name);
    const struct option_row *row;

    if (key == NULL)
        return NULL;
    row = options_find_base(key);
    free(key);
    if (row == NULL || (row->flags & NO_EFFECT) != 0)
        return unknown_setting;
    return (row->flags & DYNAMIC) == DYNAMIC ? NULL
                                             : "Penstock reads this setting only from its own configuration";
}

/* Values stay out of the log, because an unknown setting may be a password. */
static bool log_ignored_of_resource(void *arg, const struct metadata_configs *own)
{
    const int64_t *node_id = arg;
    bool of_broker = own->type == METADATA_RESOURCE_BROKER;
    const char *kind = of_broker ? "broker" : own->type == METADATA_RESOURCE_TOPIC ? "topic" : "group";
    int64_t id;

    if (own->type == METADATA_RESOURCE_CLIENT_METRICS)
        kind = "subscription";
    if (of_broker && str_parse_i64(own->name, &id) && id != *node_id)
        return true;
    for (unsigned i = 0; i < own->count; i++) {
        const struct metadata_config *config = &own->configs[i];
        const char *reason =
            of_broker ? why_option_is_ignored(config) : why_row_is_ignored(own->type, config);
        struct audit_text owner, name;

        if (reason != NULL)
            logger_event(&(struct logger_site){0}, LOGGER_WARN, "configs.no_effect",
                         "%s=\"%s\" name=\"%s\" reason=\"%s\"", kind,
                         own->name.length == 0 ? "default" : audit_escape(own->name, &owner),
                         audit_escape(config->name, &name), reason);
    }
    return true;
}

void ignored_settings_log(const struct metadata_image *image, const struct broker_options *options)
{
    int64_t node_id = options->node_id;

    metadata_configs_each(image, log_ignored_of_resource, &node_id);
}
