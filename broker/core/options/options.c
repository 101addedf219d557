#include "broker/core/options/options_internal.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#define OPTION_ROW_BOOL(f, k, i, lo, hi, fl, u, t)                                                           \
    {k, OPTION_TYPE_BOOL, i, NULL, 0, lo, hi, fl, u, "", t, offsetof(struct broker_options, f)},
#define OPTION_ROW_INT(f, k, i, lo, hi, fl, u, t)                                                            \
    {k, OPTION_TYPE_INT, i, NULL, 0, lo, hi, fl, u, "", t, offsetof(struct broker_options, f)},
#define OPTION_ROW_DOUBLE(f, k, i, lo, hi, fl, u, t)                                                         \
    {k, OPTION_TYPE_DOUBLE, 0, NULL, i, lo, hi, fl, u, "", t, offsetof(struct broker_options, f)},
#define OPTION_ROW_STR(f, k, i, lo, hi, fl, u, t)                                                            \
    {k, OPTION_TYPE_STR, 0, i, 0, lo, hi, fl, "", u, t, offsetof(struct broker_options, f)},

#define OPTION(field, key, type, initial, min, max, flags, unit, text)                                       \
    OPTION_ROW_##type(field, key, initial, min, max, flags, unit, text)
static const struct option_row rows[] = {
#include "broker/core/options/options.def"
};
#undef OPTION

#define ROW_COUNT (sizeof rows / sizeof rows[0])
_Static_assert(ROW_COUNT <= 8 * sizeof(((struct broker_options *)NULL)->set), "a bit per row");

/* A setting in a coarser unit applies while the finer one is not set. */
static const struct {
    const char *key;
    const char *coarser;
    int64_t factor;
} fallbacks[] = {
    {"log.retention.ms", "log.retention.minutes", 60000},
    {"log.retention.minutes", "log.retention.hours", 60},
    {"log.roll.ms", "log.roll.hours", 3600000},
    {"log.roll.jitter.ms", "log.roll.jitter.hours", 3600000},
    {"log.flush.interval.ms", "log.flush.scheduler.interval.ms", 1},
};

const struct option_row *options_rows(unsigned *ret_count)
{
    *ret_count = ROW_COUNT;
    return rows;
}

static const struct option_row *by_key[ROW_COUNT];
static const struct option_row *coarser_rows[ROW_COUNT]; /* in the order of `rows` */

static int compare_keys(const void *a, const void *b)
{
    return strcmp((*(const struct option_row *const *)a)->key, (*(const struct option_row *const *)b)->key);
}

__attribute__((constructor)) static void index_rows(void)
{
    for (size_t i = 0; i < ROW_COUNT; i++)
        by_key[i] = &rows[i];
    qsort(by_key, ROW_COUNT, sizeof(struct option_row *), compare_keys);
    for (size_t i = 0; i < sizeof fallbacks / sizeof fallbacks[0]; i++)
        coarser_rows[options_find(fallbacks[i].key) - rows] = options_find(fallbacks[i].coarser);
}

const struct option_row *options_find(const char *key)
{
    const struct option_row wanted = {.key = key};
    const struct option_row *const at = &wanted;
    const struct option_row *const *found =
        bsearch(&at, by_key, ROW_COUNT, sizeof(struct option_row *), compare_keys);

    return found == NULL ? NULL : *found;
}

const struct option_row *options_fallback(const struct option_row *row)
{
    return coarser_rows[row - rows];
}

static int64_t fallback_factor(const struct option_row *row)
{
    size_t i = 0;

    while (strcmp(fallbacks[i].key, row->key) != 0)
        i++;
    return fallbacks[i].factor;
}

int64_t options_unit_factor(struct str key)
{
    for (size_t i = 0; i < sizeof fallbacks / sizeof fallbacks[0]; i++) {
        if (str_equal_text(key, fallbacks[i].coarser))
            return fallbacks[i].factor * options_unit_factor(str_of(fallbacks[i].key));
    }
    return 1;
}

static void *field(const struct broker_options *options, const struct option_row *row)
{
    return (char *)(uintptr_t)options + row->offset;
}

union option_value options_value(const struct broker_options *options, const struct option_row *row)
{
    union option_value value = {.number = 0};

    switch (row->type) {
    case OPTION_TYPE_BOOL:
        value.flag = *(bool *)field(options, row);
        break;
    case OPTION_TYPE_INT:
        value.number = options_number(options, row);
        break;
    case OPTION_TYPE_DOUBLE:
        value.real = *(double *)field(options, row);
        break;
    case OPTION_TYPE_STR:
        value.text = *(char **)field(options, row);
        break;
    }
    return value;
}

static union option_value default_value(const struct option_row *row)
{
    switch (row->type) {
    case OPTION_TYPE_BOOL:
        return (union option_value){.flag = row->initial != 0};
    case OPTION_TYPE_DOUBLE:
        return (union option_value){.real = row->initial_double};
    case OPTION_TYPE_STR:
        return (union option_value){.text = (char *)(uintptr_t)row->initial_text};
    default:
        return (union option_value){.number = row->initial};
    }
}

static pthread_mutex_t texts_lock = PTHREAD_MUTEX_INITIALIZER; /* held while a string is replaced */

bool option_is_prefix_of(char *const *option, struct str text)
{
    bool is_prefix;

    pthread_mutex_lock(&texts_lock);
    is_prefix = str_starts_with(text, *option);
    pthread_mutex_unlock(&texts_lock);
    return is_prefix;
}

void options_store(struct broker_options *options, const struct option_row *row, union option_value value)
{
    switch (row->type) {
    case OPTION_TYPE_BOOL:
        __atomic_store_n((bool *)field(options, row), value.flag, __ATOMIC_RELAXED);
        break;
    case OPTION_TYPE_INT:
        __atomic_store_n((int64_t *)field(options, row), value.number, __ATOMIC_RELAXED);
        break;
    case OPTION_TYPE_DOUBLE:
        __atomic_store((double *)field(options, row), &value.real, __ATOMIC_RELAXED);
        break;
    case OPTION_TYPE_STR:
        pthread_mutex_lock(&texts_lock);
        free(*(char **)field(options, row));
        *(char **)field(options, row) = value.text;
        pthread_mutex_unlock(&texts_lock);
        break;
    }
}

/* Replaces a string value with a copy. Returns false if out of memory. */
static bool own_text(const struct option_row *row, union option_value *value)
{
    if (row->type == OPTION_TYPE_STR)
        value->text = strdup(value->text);
    return row->type != OPTION_TYPE_STR || value->text != NULL;
}

enum pst_status options_init(struct broker_options *options)
{
    memset(options, 0, sizeof *options);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        union option_value value = default_value(&rows[i]);

        if (!own_text(&rows[i], &value))
            return PST_NOMEM;
        options_store(options, &rows[i], value);
    }
    return PST_OK;
}

void options_mark_set(struct broker_options *options, const struct option_row *row, bool set)
{
    uint8_t bit = (uint8_t)(1u << (row - rows) % 8);
    uint8_t *byte = &options->set[(row - rows) / 8];

    __atomic_store_n(byte, (uint8_t)(set ? *byte | bit : *byte & ~bit), __ATOMIC_RELAXED);
}

/* ---- settings as they were written ---- */

static struct written_text *find_written(const struct broker_options *options, const char *key)
{
    for (unsigned i = 0; i < options->written_count; i++) {
        if (strcmp(options->written[i].key, key) == 0)
            return &options->written[i];
    }
    return NULL;
}

const char *options_written(const struct broker_options *options, const char *key)
{
    const struct written_text *found = find_written(options, key);

    return found == NULL ? NULL : found->text;
}

bool options_is_hidden(const struct broker_options *options, const struct option_row *row, const char *key)
{
    return (row->flags & SECRET) != 0 ||
           (row->type == OPTION_TYPE_STR && row->words[0] == '\0' && find_written(options, key) != NULL);
}

enum pst_status options_refuse(const struct broker_options *options, const char *key, struct buf *reason,
                               const char *format, ...)
{
    const struct written_text *found = find_written(options, key);
    const struct option_row *row = options_find(key);
    char text[1024];
    va_list arguments;

    buf_printf(reason, "%s=", key);
    if ((row->flags & SECRET) != 0)
        buf_append_text(reason, "[hidden]");
    else if (found != NULL)
        buf_append_text(reason, found->text);
    else
        options_format(options, row, reason);
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    buf_printf(reason, ": %s", text);
    return PST_INVALID;
}

struct str options_piece(const struct broker_options *options, const char *key, struct str piece)
{
    return find_written(options, key) == NULL ? piece : STR_LITERAL("...");
}

static void free_written(struct written_text *written)
{
    free(written->key);
    free(written->text);
}

enum pst_status options_keep_written(struct broker_options *options, const char *key, const char *text)
{
    struct written_text *old = find_written(options, key);
    struct written_text *grown = options->written;
    struct written_text next = {.key = NULL, .text = NULL};

    if (text != NULL) {
        next = (struct written_text){.key = strdup(key), .text = strdup(text)};
        if (old == NULL)
            grown = realloc(grown, (options->written_count + 1) * sizeof *grown);
        if (next.key == NULL || next.text == NULL || grown == NULL) {
            free_written(&next);
            return PST_NOMEM;
        }
    }
    options->written = grown;
    if (old != NULL)
        free_written(old);
    else if (text != NULL)
        old = &grown[options->written_count++];
    if (text != NULL)
        *old = next;
    else if (old != NULL)
        *old = options->written[--options->written_count];
    return PST_OK;
}

static void clear_written(struct broker_options *options)
{
    for (unsigned i = 0; i < options->written_count; i++)
        free_written(&options->written[i]);
    free(options->written);
    options->written = NULL;
    options->written_count = 0;
}

static enum pst_status copy_written(struct broker_options *to, const struct broker_options *from)
{
    enum pst_status status = PST_OK;

    clear_written(to);
    for (unsigned i = 0; i < from->written_count && status == PST_OK; i++)
        status = options_keep_written(to, from->written[i].key, from->written[i].text);
    return status;
}

/* ---- copies ---- */

enum pst_status options_copy_row(struct broker_options *to, const struct broker_options *from,
                                 const struct option_row *row)
{
    union option_value value = options_value(from, row);

    if (row->type == OPTION_TYPE_INT)
        value.number = *(int64_t *)field(from, row); /* the row's own value, not its fallback's */
    if (!own_text(row, &value))
        return PST_NOMEM;
    options_store(to, row, value);
    options_mark_set(to, row, options_is_set(from, row));
    return options_keep_written(to, row->key, options_written(from, row->key));
}

/* ---- per-listener settings ---- */

static void free_listener_setting(struct listener_setting *setting)
{
    if (setting->row->type == OPTION_TYPE_STR)
        free(setting->value.text);
    free(setting->key);
}

const struct listener_setting *options_find_listener_setting(const struct broker_options *options,
                                                             struct str key)
{
    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        if (str_equal_text(key, options->listener_settings[i].key))
            return &options->listener_settings[i];
    }
    return NULL;
}

enum pst_status options_store_of_listener(struct broker_options *options, const char *key,
                                          const struct option_row *row, union option_value value)
{
    struct listener_setting *old =
        (struct listener_setting *)(uintptr_t)options_find_listener_setting(options, str_of(key));
    struct listener_setting setting = {strdup(key), row, value};
    struct listener_setting *grown = options->listener_settings;

    if (setting.key != NULL && old == NULL)
        grown = realloc(grown, (options->listener_setting_count + 1) * sizeof *grown);
    if (setting.key == NULL || grown == NULL) {
        free_listener_setting(&setting);
        return PST_NOMEM;
    }
    options->listener_settings = grown;
    if (old != NULL)
        free_listener_setting(old);
    else
        old = &grown[options->listener_setting_count++];
    *old = setting;
    return PST_OK;
}

/* Removes the settings that have any of `flags`, or all settings if `flags` is 0. */
static void remove_listener_settings(struct broker_options *options, unsigned flags)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        struct listener_setting *setting = &options->listener_settings[i];

        if (flags == 0 || (setting->row->flags & flags) != 0)
            free_listener_setting(setting);
        else
            options->listener_settings[kept++] = *setting;
    }
    options->listener_setting_count = kept;
}

static enum pst_status copy_listener_settings(struct broker_options *to, const struct broker_options *from,
                                              unsigned flags)
{
    enum pst_status status = PST_OK;

    remove_listener_settings(to, flags);
    for (unsigned i = 0; i < from->listener_setting_count && status == PST_OK; i++) {
        const struct listener_setting *setting = &from->listener_settings[i];
        union option_value value = setting->value;

        if (flags != 0 && (setting->row->flags & flags) == 0)
            continue;
        status = own_text(setting->row, &value)
                     ? options_store_of_listener(to, setting->key, setting->row, value)
                     : PST_NOMEM;
        if (status == PST_OK)
            status = options_keep_written(to, setting->key, options_written(from, setting->key));
    }
    return status;
}

enum pst_status options_reload_listeners(struct broker_options *to, const struct broker_options *from)
{
    return copy_listener_settings(to, from, RELOADABLE);
}

/* ---- all options ---- */

void options_free(struct broker_options *options)
{
    for (size_t i = 0; i < ROW_COUNT; i++) {
        if (rows[i].type == OPTION_TYPE_STR)
            free(*(char **)field(options, &rows[i]));
    }
    remove_listener_settings(options, 0);
    free(options->listener_settings);
    clear_written(options);
}

enum pst_status options_copy(struct broker_options *to, const struct broker_options *from)
{
    enum pst_status status = copy_written(to, from);

    to->has_two_hosts = from->has_two_hosts;
    to->names_zookeeper = from->names_zookeeper;
    if (status == PST_OK)
        status = copy_listener_settings(to, from, 0);
    for (size_t i = 0; i < ROW_COUNT && status == PST_OK; i++)
        status = options_copy_row(to, from, &rows[i]);
    return status;
}

int64_t options_number(const struct broker_options *options, const struct option_row *row)
{
    const struct option_row *coarser = options_fallback(row);
    int64_t number;

    if (coarser == NULL || options_is_set(options, row))
        return *(int64_t *)field(options, row);
    number = options_number(options, coarser);
    if (number > 0 && __builtin_mul_overflow(number, fallback_factor(row), &number))
        return INT64_MAX;
    return number;
}

void options_format(const struct broker_options *options, const struct option_row *row, struct buf *out)
{
    option_value_format(row, options_value(options, row), out);
}

void options_format_default(const struct option_row *row, struct buf *out)
{
    option_value_format(row, default_value(row), out);
}

bool options_is_set(const struct broker_options *options, const struct option_row *row)
{
    return (OPTION_NOW(options, set[(row - rows) / 8]) >> (row - rows) % 8 & 1) != 0;
}

bool options_is_set_in_any_unit(const struct broker_options *options, const struct option_row *row)
{
    while (row != NULL && !options_is_set(options, row))
        row = options_fallback(row);
    return row != NULL;
}

void options_write_sample(struct buf *out)
{
    struct broker_options defaults;

    if (options_init(&defaults) != PST_OK)
        return;
    buf_append_text(
        out, "# Penstock: every option with its default.  Made from broker/core/options/options.def by\n"
             "# `penstockd --sample-config`.  Lines are key=value; see penstockd(8).\n");
    for (size_t i = 0; i < ROW_COUNT; i++) {
        buf_printf(out, "\n# %s", rows[i].text);
        if (rows[i].type == OPTION_TYPE_INT || rows[i].type == OPTION_TYPE_DOUBLE) {
            buf_printf(out, "\n# %s%s", rows[i].unit, rows[i].unit[0] != '\0' ? ", " : "");
            option_put_range(&rows[i], "", out);
        } else if (rows[i].words[0] != '\0') {
            buf_printf(out, "\n# %s", rows[i].words);
        }
        if ((rows[i].flags & PER_LISTENER) != 0)
            buf_append_text(out, (rows[i].flags & PER_MECHANISM) == PER_MECHANISM
                                     ? "\n# per listener and mechanism"
                                     : "\n# per listener");
        if ((rows[i].flags & RELOADABLE) != 0)
            buf_append_text(out, (rows[i].flags & DYNAMIC) == DYNAMIC ? "\n# dynamic" : "\n# reloadable");
        buf_printf(out, "\n#%s=", rows[i].key);
        options_format(&defaults, &rows[i], out);
        buf_put_u8(out, '\n');
    }
    options_free(&defaults);
}
