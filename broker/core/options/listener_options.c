#include "broker/core/options/listener_options.h"

#include "common/bug.h"

#include <ctype.h>

#define KEY_BYTES_MAX 512

void listener_key(const char *listener, const char *mechanism, const char *key, struct buf *out)
{
    size_t start = out->length;

    buf_printf(out, LISTENER_PREFIX "%s.%s%s", listener, mechanism == NULL ? "" : mechanism,
               mechanism == NULL ? "" : ".");
    for (size_t i = start; i < out->length; i++)
        out->at[i] = (uint8_t)tolower(out->at[i]);
    buf_append_text(out, key);
}

/* Returns NULL if the listener does not override the setting. */
static const struct listener_setting *find_own(const struct broker_options *options, const char *listener,
                                               const char *mechanism, const char *key)
{
    const struct listener_setting *found;
    struct buf name;

    buf_init(&name, KEY_BYTES_MAX);
    listener_key(listener, mechanism, key, &name);
    found = options_find_listener_setting(options, buf_view(&name));
    buf_free(&name);
    return found;
}

union option_value listener_value(const struct broker_options *options, const char *listener,
                                  const char *mechanism, const struct option_row *row)
{
    static char none[] = "";
    const struct listener_setting *own = NULL;

    BUG_ON((row->flags & PER_LISTENER) == 0);
    if (mechanism != NULL && (row->flags & PER_MECHANISM) == PER_MECHANISM)
        own = find_own(options, listener, mechanism, row->key);
    if (own == NULL && (row->flags & MECHANISM_ONLY) == MECHANISM_ONLY)
        return (union option_value){.text = none};
    if (own == NULL)
        own = find_own(options, listener, NULL, row->key);
    return own == NULL ? options_value(options, row) : own->value;
}

const char *listener_option(const struct broker_options *options, const char *listener, const char *mechanism,
                            const char *key)
{
    const struct option_row *row = options_find(key);

    BUG_ON(row == NULL || row->type != OPTION_TYPE_STR);
    return listener_value(options, listener, mechanism, row).text;
}

int64_t listener_number(const struct broker_options *options, const char *listener, const char *mechanism,
                        const char *key)
{
    const struct option_row *row = options_find(key);
    union option_value value;

    BUG_ON(row == NULL || (row->type != OPTION_TYPE_INT && row->type != OPTION_TYPE_BOOL));
    value = listener_value(options, listener, mechanism, row);
    return row->type == OPTION_TYPE_BOOL ? value.flag : value.number;
}
