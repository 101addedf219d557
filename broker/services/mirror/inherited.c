#include "broker/services/mirror/inherited.h"

#include "broker/core/metadata/configs/config_check.h"
#include "broker/services/mirror/settings.h"
#include "broker/services/mirror/topics.h"
#include "protocol/message_array.h"

struct inherited_listing {
    const struct api_env *api;
    const struct metadata_image *image;
    struct arena *arena;
    struct describe_log_dirs_response *response;
    bool fits;
};

/* Thread: control, which owns the options that are strings. */
static void list_topic_defaults(void *arg)
{
    struct inherited_listing *listing = arg;
    struct describe_log_dirs_response *response = listing->response;

    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        struct str value;
        struct buf text;

        if (!mirror_follows_setting(str_of(row->name)))
            continue;
        buf_init(&text, EXTRA_VALUE_BYTES_MAX);
        config_format(row, str_null(), listing->api->options, &text);
        value = str_of(text.length == 0 ? "" : arena_str_dup(listing->arena, buf_view(&text)));
        listing->fits &= text.status == PST_OK && !str_is_null(value);
        response->mirror_defaults[response->mirror_defaults_count++] =
            (struct describe_log_dirs_response_mirror_default){.name = str_of(row->name), .value = value};
        buf_free(&text);
    }
}

static bool list_inherited_values(void *arg, const struct metadata_topic *topic)
{
    struct inherited_listing *listing = arg;
    struct describe_log_dirs_response *response = listing->response;
    struct str name = metadata_topic_name(topic), theirs = source_settings_own_names(listing->image, name);
    const struct metadata_configs *ours =
        metadata_configs_find(listing->image, METADATA_RESOURCE_TOPIC, name);
    struct describe_log_dirs_response_mirror_inherited *row;

    if (str_is_null(theirs))
        return true;
    row = &response->mirror_inherited[response->mirror_inherited_count++];
    row->topic = name;
    listing->fits &= MESSAGE_ARRAY(listing->arena, row->values, response->mirror_defaults_count);
    for (int32_t i = 0; i < row->values_count; i++) {
        struct str setting = response->mirror_defaults[i].name, value = metadata_config_get(ours, setting);

        row->values[i] = str_is_null(value) || str_list_has(theirs, setting) ? STR_LITERAL("") : value;
    }
    return listing->fits;
}

bool mirror_describe_inherited(const struct api_env *api, const struct metadata_image *image,
                               struct arena *arena, struct describe_log_dirs_response *response)
{
    struct inherited_listing listing = {api, image, arena, response, true};

    response->mirror_defaults = arena_array(arena, CONFIG_COUNT, sizeof *response->mirror_defaults);
    response->mirror_inherited =
        arena_array(arena, metadata_topic_count(image), sizeof *response->mirror_inherited);
    if (response->mirror_defaults == NULL || response->mirror_inherited == NULL)
        return false;
    workers_call(api->control, 0, list_topic_defaults, &listing);
    metadata_topic_each(image, list_inherited_values, &listing);
    return listing.fits;
}
