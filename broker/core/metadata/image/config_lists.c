/* The sorted settings of one resource.
 *
 * The cluster-wide broker settings hold the extra settings of all topics and groups, so a change must not
 * copy their strings. A copy of the list shares them with the original instead. They are in a chain from the
 * newest to the oldest, which also tells what a copy has changed. The chain is replaced when half of it is
 * unused. */
#include "broker/core/metadata/image/image_entries.h"

#include "common/array.h"
#include "common/bisect.h"

#include <stdlib.h>

#define ENDING_BYTES     6u
/* Up to this size, unused strings are not worth a new chain. */
#define UNUSED_BYTES_MIN 256u

/* A setting that was set or removed. Immutable. */
struct config_text {
    _Atomic unsigned references;
    uint32_t name_length;
    struct config_text *older; /* a reference; may be NULL */
    size_t chain_bytes;        /* of this one and all older ones */
    char bytes[];              /* the name and the value, each with a NUL */
};

static size_t config_text_bytes(const struct metadata_config *config)
{
    return sizeof(struct config_text) + config->name.length + config->value.length + 2;
}

static size_t chain_bytes_of(const struct config_text *text)
{
    return text == NULL ? 0 : text->chain_bytes;
}

static void config_text_unref(struct config_text *text)
{
    while (text != NULL && entry_unref(&text->references)) {
        struct config_text *older = text->older;

        free(text);
        text = older;
    }
}

/* Copies the strings of *config to the chain, and points *config to the copies. Returns false if out of
 * memory. */
static bool push_config_text(struct config_text **chain, struct metadata_config *config)
{
    size_t bytes = config_text_bytes(config);
    struct config_text *text = calloc(1, bytes);
    char *value;

    if (text == NULL)
        return false;
    atomic_init(&text->references, 1);
    text->name_length = (uint32_t)config->name.length;
    text->older = *chain;
    text->chain_bytes = chain_bytes_of(*chain) + bytes;
    value = text->bytes + config->name.length + 1;
    if (config->name.length > 0)
        memcpy(text->bytes, config->name.at, config->name.length);
    if (config->value.length > 0)
        memcpy(value, config->value.at, config->value.length);
    config->name.at = text->bytes;
    config->value.at = value;
    *chain = text;
    return true;
}

/* If memory is short, the old chain stays. */
static void drop_unused_texts(struct metadata_configs *configs)
{
    struct config_text *chain = NULL;
    struct metadata_config *copies;
    unsigned count = 0;

    if (chain_bytes_of(configs->texts) <= 2 * configs->used_bytes + UNUSED_BYTES_MIN)
        return;
    copies = malloc(configs->capacity * sizeof *copies);
    for (; copies != NULL && count < configs->count; count++) {
        copies[count] = configs->configs[count];
        if (!push_config_text(&chain, &copies[count]))
            break;
    }
    if (copies == NULL || count < configs->count) {
        config_text_unref(chain);
        free(copies);
        return;
    }
    config_text_unref(configs->texts);
    free(configs->configs);
    configs->texts = chain;
    configs->configs = copies;
}

uint8_t metadata_config_ending(struct str name)
{
    unsigned hash = 0;

    for (size_t i = name.length < ENDING_BYTES ? 0 : name.length - ENDING_BYTES; i < name.length; i++)
        hash = hash * 31 + (uint8_t)name.at[i];
    return (uint8_t)(hash % 251);
}

/* ---- changing a list ---- */

unsigned configs_entry_index(const struct metadata_configs *configs, struct str name, bool *ret_there)
{
    size_t at;

    BISECT(at, configs->count, str_compare(configs->configs[at].name, name) < 0);
    *ret_there = at < configs->count && str_equal(configs->configs[at].name, name);
    return (unsigned)at;
}

static bool reserve_configs(struct metadata_configs *configs, size_t count)
{
    size_t ending_capacity = configs->capacity;

    return ARRAY_RESERVE(configs->endings, ending_capacity, count) &&
           ARRAY_RESERVE(configs->configs, configs->capacity, count);
}

/* Moves the settings from index `from` on, so that they begin at `to`. */
static void shift_configs(struct metadata_configs *configs, unsigned from, unsigned to)
{
    memmove(&configs->configs[to], &configs->configs[from],
            (configs->count - from) * sizeof *configs->configs);
    memmove(&configs->endings[to], &configs->endings[from], configs->count - from);
    configs->count = configs->count - from + to;
}

enum pst_status configs_entry_put(struct metadata_configs *configs, struct str name, struct str value)
{
    struct metadata_config config = {.name = name, .value = value};
    bool there;
    unsigned at = configs_entry_index(configs, name, &there);

    if ((!there && !reserve_configs(configs, configs->count + 1)) ||
        !push_config_text(&configs->texts, &config))
        return PST_NOMEM;
    if (there)
        configs->used_bytes -= config_text_bytes(&configs->configs[at]);
    else
        shift_configs(configs, at, at + 1);
    configs->configs[at] = config;
    configs->endings[at] = metadata_config_ending(config.name);
    configs->used_bytes += config_text_bytes(&config);
    drop_unused_texts(configs);
    return PST_OK;
}

enum pst_status configs_entry_remove(struct metadata_configs *configs, struct str name)
{
    struct metadata_config removed = {.name = name};
    bool there;
    unsigned at = configs_entry_index(configs, name, &there);

    if (!there)
        return PST_OK;
    if (!push_config_text(&configs->texts, &removed))
        return PST_NOMEM;
    configs->used_bytes -= config_text_bytes(&configs->configs[at]);
    shift_configs(configs, at + 1, at);
    drop_unused_texts(configs);
    return PST_OK;
}

#define ADDED_AT_ONCE 16u /* settings for which a long list has room when it is copied */

struct metadata_configs *configs_entry_copy(const struct metadata_configs *from, uint64_t change)
{
    struct metadata_configs *configs = configs_entry_new(from->type, from->name, change);

    if (configs == NULL ||
        !reserve_configs(configs, from->count + (from->count > ADDED_AT_ONCE ? ADDED_AT_ONCE : 1))) {
        configs_entry_unref(configs);
        return NULL;
    }
    memcpy(configs->configs, from->configs, from->count * sizeof *from->configs);
    memcpy(configs->endings, from->endings, from->count);
    configs->count = from->count;
    configs->used_bytes = from->used_bytes;
    configs->texts = from->texts;
    atomic_fetch_add_explicit(&configs->texts->references, 1, memory_order_relaxed);
    return configs;
}

void configs_entry_unref(void *value)
{
    struct metadata_configs *configs = value;

    if (configs == NULL || !entry_unref(&configs->references))
        return;
    config_text_unref(configs->texts);
    free(configs->configs);
    free(configs->endings);
    free(configs->key);
    free(configs);
}

/* ---- comparing two lists ---- */

struct config_diff config_diff_of(const struct metadata_configs *before, const struct metadata_configs *after)
{
    struct config_diff diff = {.before = before, .after = after};
    const struct config_text *text = before == NULL || after == NULL ? NULL : after->texts;

    while (text != NULL && text->chain_bytes > before->texts->chain_bytes)
        text = text->older;
    if (text != NULL && text == before->texts)
        diff.next_text = after->texts;
    return diff;
}

static bool next_changed_text(struct config_diff *diff, struct str *ret_name)
{
    while (diff->next_text != diff->before->texts) {
        const struct config_text *text = diff->next_text;
        struct str name = str_of_bytes(text->bytes, text->name_length);
        struct str value = metadata_config_get(diff->after, name);
        bool is_outdated = !str_is_null(value) && value.at != text->bytes + name.length + 1;
        struct str old_value = metadata_config_get(diff->before, name);

        diff->next_text = text->older;
        if (!is_outdated && (str_is_null(value) != str_is_null(old_value) || !str_equal(value, old_value))) {
            *ret_name = name;
            return true;
        }
    }
    return false;
}

static const struct metadata_config *config_at_index(const struct metadata_configs *all, unsigned index)
{
    return all != NULL && index < all->count ? &all->configs[index] : NULL;
}

bool config_diff_next(struct config_diff *diff, struct str *ret_name)
{
    if (diff->next_text != NULL)
        return next_changed_text(diff, ret_name);
    while (diff->before != diff->after) {
        const struct metadata_config *old = config_at_index(diff->before, diff->before_at);
        const struct metadata_config *now = config_at_index(diff->after, diff->after_at);
        int order;

        if (old == NULL && now == NULL)
            break;
        order = old == NULL ? 1 : now == NULL ? -1 : str_compare(old->name, now->name);
        diff->before_at += order <= 0;
        diff->after_at += order >= 0;
        *ret_name = order < 0 ? old->name : now->name;
        if (order != 0 || !str_equal(old->value, now->value))
            return true;
    }
    return false;
}

unsigned metadata_config_index(const struct metadata_configs *configs, struct str name)
{
    bool there;

    return configs == NULL ? 0 : configs_entry_index(configs, name, &there);
}
