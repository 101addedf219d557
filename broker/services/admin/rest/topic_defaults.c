#include "broker/services/admin/rest/topic_defaults.h"

#include "broker/core/api/admin/config_entries.h"
#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_call.h"
#include "common/os/workers.h"

#define TEXT_BYTES_MAX 65536

struct defaults_job {
    struct http_call *call;
    struct describe_configs_response_result *settings;
};

/* Returns the source of the option that determines the value, whatever its unit. */
static int8_t coarser_source(const struct broker_options *file, const struct option_row *row)
{
    for (; row != NULL; row = options_fallback(row)) {
        if (options_is_set(file, row))
            return SOURCE_STATIC_BROKER;
    }
    return SOURCE_DEFAULT;
}

static void fill_default(const struct http_call *call, config_entry *setting)
{
    const struct api_env *env = call->admin->api;
    const struct config_row *row = config_row_find(METADATA_RESOURCE_TOPIC, setting->name);
    int32_t own_count = setting->config_source == SOURCE_TOPIC ? 1 : 0; /* of synonyms */
    struct describe_configs_response_synonym *synonyms;
    struct buf text;

    if (row == NULL || row->option == NULL || setting->synonyms_count > own_count)
        return;
    synonyms = arena_array(call->arena, 2, sizeof *synonyms);
    if (synonyms == NULL)
        return;
    if (own_count > 0)
        synonyms[0] = setting->synonyms[0];
    buf_init(&text, TEXT_BYTES_MAX);
    config_format(row, str_null(), env->options, &text);
    synonyms[own_count] = (struct describe_configs_response_synonym){
        .name = str_of(row->option),
        .value = str_of(arena_str_dup(call->arena, buf_view(&text))),
        .source = coarser_source(env->file_options, options_find(row->option))};
    buf_free(&text);
    if (own_count == 0)
        setting->config_source = synonyms[0].source;
    setting->synonyms = synonyms;
    setting->synonyms_count = own_count + 1;
}

static void fill_defaults(void *arg)
{
    struct defaults_job *defaults = arg;

    for (int32_t i = 0; i < defaults->settings->configs_count; i++)
        fill_default(defaults->call, &defaults->settings->configs[i]);
}

void topic_defaults_fill(struct http_call *call, struct describe_configs_response_result *settings)
{
    workers_call(call->admin->api->control, 0, fill_defaults, &(struct defaults_job){call, settings});
}
