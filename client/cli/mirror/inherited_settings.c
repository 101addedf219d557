#include "client/cli/mirror/inherited_settings.h"

#include "client/cli/core/name_list.h"

/* Returns an empty string unless the topic is chosen, and its source only inherits the setting. */
static struct str inherited_value(const struct mirror_view *view, const inherited_row *row, int32_t index)
{
    const struct viewed_topic *topic = mirror_view_find(view, row->topic);

    return topic != NULL && topic->is_chosen && index < row->values_count ? row->values[index] : str_null();
}

/* Each broker has defaults of its own. Returns the first that is not `value`, or a null string. */
static struct str differing_default(const struct mirror_view *view, int32_t index, struct str value)
{
    struct str name = mirror_view_planner(view)->response.mirror_defaults[index].name;

    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        for (int32_t k = 0; k < response->mirror_defaults_count; k++)
            if (str_equal(response->mirror_defaults[k].name, name) &&
                !str_equal(response->mirror_defaults[k].value, value))
                return response->mirror_defaults[k].value;
    }
    return str_null();
}

bool inherited_setting_goes(const struct mirror_view *view, const inherited_row *row, int32_t index)
{
    struct str value = inherited_value(view, row, index);

    return value.length > 0 && str_is_null(differing_default(view, index, value));
}

/* Warns of the topics from `first` on that keep one value, which are usually all. Returns the next topic. */
static int32_t warn_of_kept_value(const struct cli *cli, const struct mirror_view *view, int32_t index,
                                  int32_t first)
{
    const struct describe_log_dirs_response *response = &mirror_view_planner(view)->response;
    struct str name = response->mirror_defaults[index].name, kept = str_null();
    struct name_list topics = {0};
    int32_t next;

    for (next = first; next < response->mirror_inherited_count; next++) {
        const inherited_row *row = &response->mirror_inherited[next];
        struct str value = inherited_value(view, row, index);

        if (value.length == 0 || inherited_setting_goes(view, row, index))
            continue;
        if (topics.count > 0 && !str_equal(value, kept))
            break;
        kept = value;
        name_list_add(&topics, row->topic);
    }
    if (topics.count > 0) {
        struct str ours = differing_default(view, index, kept);

        cli_error(cli,
                  "warning: these topics use a default at the source, but keep %.*s=%.*s as their own "
                  "setting, because the default here is "
                  "%.*s: %.*s; to let one follow the default, run penstock configs delete -t TOPIC %.*s "
                  "after the promotion",
                  STR_FORMAT(name), STR_FORMAT(kept), STR_FORMAT(ours), STR_FORMAT(buf_view(&topics.text)),
                  STR_FORMAT(name));
    }
    buf_free(&topics.text);
    return next;
}

void inherited_settings_warn(const struct cli *cli, const struct mirror_view *view)
{
    const struct describe_log_dirs_response *response = &mirror_view_planner(view)->response;

    for (int32_t index = 0; index < response->mirror_defaults_count; index++)
        for (int32_t next = 0; next < response->mirror_inherited_count;)
            next = warn_of_kept_value(cli, view, index, next);
}
