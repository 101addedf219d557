#include "broker/core/options/restart_needed.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/config_providers.h"
#include "broker/core/options/kafka_keys.h"

static void append_restart_key(struct buf *keys, const char *key)
{
    buf_printf(keys, "%s%s", keys->length > 0 ? "," : "", key);
}

static bool values_differ(const struct option_row *row, union option_value a, union option_value b)
{
    switch (row->type) {
    case OPTION_TYPE_BOOL:
        return a.flag != b.flag;
    case OPTION_TYPE_INT:
        return a.number != b.number;
    case OPTION_TYPE_DOUBLE:
        return a.real != b.real;
    default:
        return strcmp(a.text, b.text) != 0;
    }
}

/* Appends the listener and config provider settings that `a` has and `b` lacks. With `changed`, also
 * appends the ones whose values differ. */
static void append_missing_keys(const struct broker_options *a, const struct broker_options *b, bool changed,
                                struct buf *keys)
{
    for (unsigned i = 0; i < a->listener_setting_count; i++) {
        const struct listener_setting *own = &a->listener_settings[i];
        const struct listener_setting *other = options_find_listener_setting(b, str_of(own->key));

        if ((own->row->flags & RELOADABLE) == 0 &&
            (other == NULL || (changed && values_differ(own->row, own->value, other->value))))
            append_restart_key(keys, own->key);
    }
    for (unsigned i = 0; i < a->written_count; i++) {
        const struct written_text *own = &a->written[i];
        const char *other = options_written(b, own->key);
        const struct kafka_key *row = kafka_key_find(own->key);

        if ((strncmp(own->key, CONFIG_PROVIDERS_KEY, strlen(CONFIG_PROVIDERS_KEY)) == 0 ||
             (row != NULL && kafka_key_is_for_controllers(row) && options_run_controller(a))) &&
            (other == NULL || (changed && strcmp(own->text, other) != 0)))
            append_restart_key(keys, own->key);
    }
}

void restart_needed_keys(const struct broker_options *started, const struct broker_options *fresh,
                         struct buf *keys)
{
    unsigned count;
    const struct option_row *rows = options_rows(&count);

    for (const struct option_row *row = rows; row < rows + count; row++) {
        if ((row->flags & RELOADABLE) == 0 &&
            values_differ(row, options_value(started, row), options_value(fresh, row)))
            append_restart_key(keys, row->key);
    }
    append_missing_keys(started, fresh, true, keys);
    append_missing_keys(fresh, started, false, keys);
}
