#include "broker/core/api/admin/config_entries.h"

#include "protocol/link_entry.h"

#include <inttypes.h>
#include <stdio.h>

#define VALUE_BYTES_MAX 65536
/* A topic's own value, plus one from each of four sources for up to three keys. Only about half of these
 * can occur together. */
#define SYNONYMS_MAX    12

void config_sources_init(struct config_sources *sources, struct call *call,
                         const struct metadata_image *image)
{
    char name[16];

    snprintf(name, sizeof name, "%d", call->env->node_id);
    *sources = (struct config_sources){
        .call = call,
        .all_brokers = metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL("")),
        .this_broker = metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(name)),
        .room = arena_array(call->arena, SYNONYMS_MAX, sizeof *sources->room),
    };
}

/* Copies `text` into the arena and frees it. Returns a null string if memory runs out. */
static struct str keep_value(struct arena *arena, struct buf *text)
{
    const char *copy = arena_str_dup(arena, buf_view(text));
    struct str view = copy == NULL ? str_null() : str_of_bytes(copy, text->length);

    buf_free(text);
    return view;
}

static struct str value_in(const struct config_sources *sources, const struct broker_options *options,
                           const struct option_row *row)
{
    struct buf text;

    buf_init(&text, VALUE_BYTES_MAX);
    options_format(options, row, &text);
    return keep_value(sources->call->arena, &text);
}

static struct str default_of(const struct config_sources *sources, const struct option_row *row)
{
    struct buf text;

    buf_init(&text, VALUE_BYTES_MAX);
    options_format_default(row, &text);
    return keep_value(sources->call->arena, &text);
}

/* Returns the most specific source that sets the option. */
static int8_t option_source(const struct config_sources *sources, const struct option_row *row)
{
    if (!str_is_null(metadata_config_get(sources->this_broker, str_of(row->key))))
        return SOURCE_DYNAMIC_BROKER;
    if (!str_is_null(metadata_config_get(sources->all_brokers, str_of(row->key))))
        return SOURCE_DYNAMIC_DEFAULT_BROKER;
    return options_is_set(sources->call->env->file_options, row) ? SOURCE_STATIC_BROKER : SOURCE_DEFAULT;
}

static bool has_default(const struct option_row *row)
{
    return options_fallback(row) == NULL && (row->flags & ALTERED) != ALTERED &&
           (row->flags & (NO_DEFAULT | PLUGIN)) == 0;
}

/* Kafka shows no value for an option whose default is that of an older option. */
static bool has_value(const struct config_sources *sources, const struct option_row *row)
{
    return (options_fallback(row) == NULL && (row->flags & NO_DEFAULT) == 0) ||
           option_source(sources, row) != SOURCE_DEFAULT;
}

static void add_synonym(config_entry *entry, struct str name, struct str value, int8_t source)
{
    if (str_is_null(value) || entry->synonyms_count == SYNONYMS_MAX)
        return;
    entry->synonyms[entry->synonyms_count].name = name;
    entry->synonyms[entry->synonyms_count].value = value;
    entry->synonyms[entry->synonyms_count++].source = source;
}

static struct str effective_value(const struct config_sources *sources, const struct option_row *row)
{
    const struct broker_options *options = sources->call->env->options;

    return options_fallback(row) == NULL
               ? value_in(sources, options, row)
               : str_of(arena_printf(sources->call->arena, "%" PRId64, options_number(options, row)));
}

/* Adds every source that sets the option, most specific first, and then does the same for its fallbacks. */
static void add_option_synonyms(const struct config_sources *sources, const struct option_row *row,
                                config_entry *entry)
{
    const struct option_row *finest = row;
    int32_t own_count = entry->synonyms_count;

    for (; row != NULL; row = options_fallback(row)) {
        struct str key = str_of(row->key);

        add_synonym(entry, key, metadata_config_get(sources->this_broker, key), SOURCE_DYNAMIC_BROKER);
        add_synonym(entry, key, metadata_config_get(sources->all_brokers, key),
                    SOURCE_DYNAMIC_DEFAULT_BROKER);
        if (options_is_set(sources->call->env->file_options, row))
            add_synonym(entry, key, value_in(sources, sources->call->env->file_options, row),
                        SOURCE_STATIC_BROKER);
        /* No source sets the option, so the broker may keep another one's value (kept_defaults.h). */
        if (has_default(row) && sources->fallbacks && entry->synonyms_count == own_count) {
            add_synonym(entry, str_of(finest->key), effective_value(sources, finest), SOURCE_DEFAULT);
            if (!options_is_set(sources->call->env->options, finest))
                continue;
        }
        if (has_default(row))
            add_synonym(entry, key, default_of(sources, row), SOURCE_DEFAULT);
    }
}

static bool begin_entry(const struct config_sources *sources, const char *name, const char *documentation,
                        config_entry *entry)
{
    message_init(&describe_configs_response_resource_result_schema, entry);
    entry->name = str_of(name);
    entry->documentation = sources->documentation ? str_of(documentation) : str_null();
    if (!sources->synonyms)
        return true;
    entry->synonyms = sources->room;
    return entry->synonyms != NULL;
}

/* Copies the synonyms of a complete entry out of the scratch space. */
static bool finish_entry(const struct config_sources *sources, config_entry *entry)
{
    size_t count = (size_t)entry->synonyms_count;

    if (!sources->synonyms)
        return true;
    entry->synonyms = arena_array(sources->call->arena, count, sizeof *entry->synonyms);
    if (entry->synonyms != NULL && count > 0)
        memcpy(entry->synonyms, sources->room, count * sizeof *entry->synonyms);
    return entry->synonyms != NULL;
}

static int8_t row_type(const struct config_row *row)
{
    switch (row->type) {
    case CONFIG_BOOL:
        return TYPE_BOOLEAN;
    case CONFIG_INT:
        return TYPE_INT;
    case CONFIG_LONG:
        return TYPE_LONG;
    case CONFIG_DOUBLE:
        return TYPE_DOUBLE;
    default:
        return config_is_list(row) ? TYPE_LIST : TYPE_STRING;
    }
}

static int8_t own_source(const struct config_row *row)
{
    if (row->resource == METADATA_RESOURCE_TOPIC)
        return SOURCE_TOPIC;
    return row->resource == METADATA_RESOURCE_GROUP ? SOURCE_GROUP : SOURCE_CLIENT_METRICS;
}

/* If a setting has no broker option, Kafka lists its default as a synonym for a group, but not for
 * a topic. */
static bool lists_own_default(const struct config_row *row)
{
    return (row->storage == STORAGE_EXTRA && !row->is_in_kafka) ||
           (row->resource == METADATA_RESOURCE_GROUP && row->option == NULL);
}

bool config_entry_of_row(const struct config_sources *sources, const struct config_row *row,
                         struct str stored, config_entry *ret)
{
    const struct option_row *option = config_row_option(row);
    struct buf text;

    if (!begin_entry(sources, row->name, row->text == NULL && option != NULL ? option->text : row->text, ret))
        return false;
    buf_init(&text, VALUE_BYTES_MAX);
    config_format(row, stored, sources->call->env->options, &text);
    ret->value = keep_value(sources->call->arena, &text);
    ret->config_type = row_type(row);
    if (!str_is_null(stored))
        ret->config_source = own_source(row);
    else
        ret->config_source = option != NULL ? option_source(sources, option) : SOURCE_DEFAULT;
    if (sources->synonyms && !str_is_null(stored))
        add_synonym(ret, ret->name, ret->value, ret->config_source);
    if (sources->synonyms && (lists_own_default(row) || (sources->fallbacks && option == NULL)))
        add_synonym(ret, ret->name, str_of(row->initial), SOURCE_DEFAULT);
    if (sources->synonyms && option != NULL && (sources->fallbacks || has_value(sources, option)))
        add_option_synonyms(sources, option, ret);
    return finish_entry(sources, ret) && !str_is_null(ret->value);
}

bool config_entry_of_unknown(const struct config_sources *sources, enum metadata_resource type,
                             const struct metadata_config *config, config_entry *ret)
{
    const struct config_row row = {
        .name = arena_str_dup(sources->call->arena, config->name),
        .resource = type,
        .type = CONFIG_WORD,
        .text = "Another program has stored this setting. It has no effect in Penstock, and can be deleted."};

    return row.name != NULL && config_entry_of_row(sources, &row, config->value, ret);
}

bool config_entry_of_link(const struct config_sources *sources, const struct metadata_image *image,
                          const struct link_end *end, bool asks_relay, config_entry *ret)
{
    const struct call *call = sources->call;
    struct link_description link;
    struct buf text;

    if (!begin_entry(sources, LINK_ENTRY_NAME, NULL, ret))
        return false;
    link_end_describe(end, image, call->env->authorizer, call->principal, &link);
    if (asks_relay && link.problem == NULL && call->env->hooks.find_relay_problem != NULL &&
        end->which == (end->is_incoming ? EXTRA_TOPIC_COPY_OF : EXTRA_TOPIC_DELIVER_TO))
        link.problem = call->env->hooks.find_relay_problem(
            call->env, &metadata_topic_find(image, end->owner)->id, end->is_incoming);
    buf_init(&text, VALUE_BYTES_MAX);
    buf_printf(&text, "%s\n%s\n%s\n", end->is_incoming ? "in" : "out", extra_config_rows[end->which]->name,
               link.problem == NULL ? "" : link.problem);
    if (link.user.length > 0 && memchr(link.user.at, '\n', link.user.length) == NULL)
        buf_append_str(&text, link.user);
    buf_append_text(&text, "\n");
    buf_append_str(&text, link.other);
    ret->value = keep_value(call->arena, &text);
    ret->config_source = SOURCE_DEFAULT;
    ret->config_type = TYPE_STRING;
    ret->read_only = true;
    return finish_entry(sources, ret) && !str_is_null(ret->value);
}

static int8_t option_type(const struct option_row *row)
{
    if ((row->flags & PLUGIN) != 0)
        return TYPE_UNKNOWN;
    if ((row->flags & SECRET) != 0)
        return TYPE_PASSWORD;
    if ((row->flags & LIST) != 0)
        return TYPE_LIST;
    switch (row->type) {
    case OPTION_TYPE_BOOL:
        return TYPE_BOOLEAN;
    case OPTION_TYPE_STR:
        return TYPE_STRING;
    case OPTION_TYPE_DOUBLE:
        return TYPE_DOUBLE;
    default:
        return row->max > INT32_MAX ? TYPE_LONG : TYPE_INT;
    }
}

/* Hides the values of a secret. Its sources remain visible. */
static void hide_value(config_entry *entry)
{
    entry->is_sensitive = true;
    entry->value = str_null();
    for (int32_t i = 0; i < entry->synonyms_count; i++)
        entry->synonyms[i].value = str_null();
}

/* `key` is the option's key, or its listener-specific form. Kafka hides all settings of its authorizer. A
 * switch is no secret, and the commands that move replicas compare it between brokers. */
static bool is_value_hidden(const struct config_sources *sources, const struct option_row *row,
                            const char *key)
{
    return ((row->flags & PLUGIN) != 0 && row->type != OPTION_TYPE_BOOL) ||
           options_is_hidden(sources->call->env->options, row, key) ||
           options_is_hidden(sources->call->env->file_options, row, key);
}

bool config_entry_of_option(const struct config_sources *sources, const struct option_row *row,
                            config_entry *ret)
{
    if (!begin_entry(sources, row->key, row->text, ret))
        return false;
    ret->config_source = option_source(sources, row);
    ret->config_type = option_type(row);
    ret->read_only = (row->flags & DYNAMIC) != DYNAMIC;
    ret->value = str_null();
    if (has_value(sources, row)) {
        ret->value = value_in(sources, sources->call->env->options, row);
        if (str_is_null(ret->value))
            return false;
    }
    if (sources->synonyms && (sources->fallbacks || has_value(sources, row)))
        add_option_synonyms(sources, row, ret);
    if (is_value_hidden(sources, row, row->key))
        hide_value(ret);
    return finish_entry(sources, ret);
}

/* ---- listener-specific settings ---- */

static struct str value_of_setting(const struct config_sources *sources,
                                   const struct listener_setting *setting)
{
    struct buf text;

    if (setting == NULL)
        return str_null();
    buf_init(&text, VALUE_BYTES_MAX);
    option_value_format(setting->row, setting->value, &text);
    return keep_value(sources->call->arena, &text);
}

/* Uses Kafka's order: by source, and within a source the listener-specific key before the general one. */
static void add_listener_synonyms(const struct config_sources *sources,
                                  const struct listener_setting *setting, config_entry *entry)
{
    const struct broker_options *file = sources->call->env->file_options;
    struct str own = str_of(setting->key);
    struct str base = str_of(setting->row->key);

    add_synonym(entry, own, metadata_config_get(sources->this_broker, own), SOURCE_DYNAMIC_BROKER);
    add_synonym(entry, own, metadata_config_get(sources->all_brokers, own), SOURCE_DYNAMIC_DEFAULT_BROKER);
    add_synonym(entry, base, metadata_config_get(sources->all_brokers, base), SOURCE_DYNAMIC_DEFAULT_BROKER);
    add_synonym(entry, own, value_of_setting(sources, options_find_listener_setting(file, own)),
                SOURCE_STATIC_BROKER);
    if (options_is_set(file, setting->row))
        add_synonym(entry, base, value_in(sources, file, setting->row), SOURCE_STATIC_BROKER);
    if (has_default(setting->row))
        add_synonym(entry, base, default_of(sources, setting->row), SOURCE_DEFAULT);
}

bool config_entry_of_listener(const struct config_sources *sources, const struct listener_setting *setting,
                              config_entry *ret)
{
    struct str name = str_of(setting->key);

    if (!begin_entry(sources, setting->key, NULL, ret))
        return false;
    ret->value = value_of_setting(sources, setting);
    if (str_is_null(ret->value))
        return false;
    ret->config_source = SOURCE_STATIC_BROKER;
    if (!str_is_null(metadata_config_get(sources->this_broker, name)))
        ret->config_source = SOURCE_DYNAMIC_BROKER;
    else if (!str_is_null(metadata_config_get(sources->all_brokers, name)))
        ret->config_source = SOURCE_DYNAMIC_DEFAULT_BROKER;
    ret->config_type = option_type(setting->row);
    ret->read_only = true; /* as in Kafka, which knows only the keys without a listener prefix */
    if (sources->synonyms)
        add_listener_synonyms(sources, setting, ret);
    if (is_value_hidden(sources, setting->row, setting->key))
        hide_value(ret);
    return finish_entry(sources, ret);
}

static void add_altered_synonym(config_entry *entry, int8_t source)
{
    struct describe_configs_response_synonym *synonym = &entry->synonyms[entry->synonyms_count++];

    synonym->name = entry->name;
    synonym->value = entry->value;
    synonym->source = source;
}

bool config_entry_of_altered(const struct config_sources *sources, const struct metadata_config *config,
                             bool of_all, config_entry *ret)
{
    bool own = !of_all && !str_is_null(metadata_config_get(sources->this_broker, config->name));
    bool all = !str_is_null(metadata_config_get(sources->all_brokers, config->name));
    char *key = arena_str_dup(sources->call->arena, config->name);
    const struct option_row *row = key == NULL ? NULL : options_find_base(key);
    bool hidden = row == NULL || (row->flags & SECRET) != 0;

    if (key == NULL || !begin_entry(sources, key, row == NULL ? NULL : row->text, ret))
        return false;
    ret->value = hidden ? str_null() : config->value;
    ret->config_source = own ? SOURCE_DYNAMIC_BROKER : SOURCE_DYNAMIC_DEFAULT_BROKER;
    ret->config_type = row == NULL ? TYPE_UNKNOWN : option_type(row);
    ret->read_only = row == NULL;
    ret->is_sensitive = hidden;
    if (sources->synonyms && own)
        add_altered_synonym(ret, SOURCE_DYNAMIC_BROKER);
    if (sources->synonyms && all)
        add_altered_synonym(ret, SOURCE_DYNAMIC_DEFAULT_BROKER);
    return finish_entry(sources, ret);
}
