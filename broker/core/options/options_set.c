/* Sets options by key, from files, the command line and altered configs. */
#include "broker/core/options/options_set.h"

#include "broker/core/options/config_providers.h"
#include "broker/core/options/kafka_keys.h"
#include "broker/core/options/options_internal.h"
#include "broker/core/options/secret_files.h"
#include "common/array_length.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/properties.h"
#include "common/text/setting_mistakes.h"
#include "common/text/severity.h"
#include "common/text/units.h"
#include "common/utf8.h"
#include "protocol/access/acl_flaws.h"

#include <stdio.h>
#include <stdlib.h>

/* Older names of options. */
static const struct {
    const char *key;
    const char *of;
} synonyms[] = {
    {"broker.id", "node.id"},
    {"log.dir", "log.dirs"},
};

bool options_is_known(const char *key)
{
    for (size_t i = 0; i < ARRAY_LENGTH(synonyms); i++) {
        if (strcmp(key, synonyms[i].key) == 0)
            return true;
    }
    return kafka_key_is_static(key);
}

/* Returns the rest of the key after the next dot, or NULL if there is no dot. */
static const char *after_dot(const char *key)
{
    const char *dot = strchr(key, '.');

    return dot == NULL ? NULL : dot + 1;
}

/* Returns the key from the listener's name on, or NULL if it has no listener prefix. */
static const char *listener_in(const char *key)
{
    return strncmp(key, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) == 0 ? key + strlen(LISTENER_PREFIX) : NULL;
}

static void warn_unknown(const char *key, const char *where, struct buf *messages)
{
    const char *listener = listener_in(key);
    const char *base = listener == NULL ? key : after_dot(listener);
    const char *nearest = NULL;
    const char *nearest_base = key;
    unsigned best = 6; /* a larger distance is not a typo */
    unsigned count;
    const struct option_row *rows = options_rows(&count);

    for (; base != NULL; base = listener == NULL ? NULL : after_dot(base)) {
        for (unsigned i = 0; i < count; i++) {
            unsigned distance = setting_key_distance(base, rows[i].key);

            if (distance < best && (listener == NULL || (rows[i].flags & PER_LISTENER) != 0)) {
                best = distance;
                nearest = rows[i].key;
                nearest_base = base;
            }
        }
    }
    buf_printf(messages, SEVERITY_WARNING "%s: unknown option '%s'", where, key);
    if (nearest != NULL)
        buf_printf(messages, ", did you mean '%.*s%s'?", (int)(nearest_base - key), key, nearest);
    buf_put_u8(messages, '\n');
}

/* Returns the row of kafka_keys.def for a key, which may have a listener or mechanism prefix, or NULL. */
static const struct kafka_key *find_verdict(const char *key)
{
    const struct kafka_key *found = NULL;

    if (listener_in(key) == NULL)
        return kafka_key_find(key);
    for (const char *base = after_dot(listener_in(key)); base != NULL; base = after_dot(base)) {
        const struct kafka_key *row = kafka_key_find(base);

        if (row != NULL && (found == NULL || row->verdict > found->verdict))
            found = row;
    }
    return found;
}

bool options_is_refused(const char *key, struct str value)
{
    const struct kafka_key *verdict = find_verdict(key);

    return verdict != NULL && kafka_key_refuses(verdict, properties_trim(value));
}

enum pst_status options_check_ignored(const struct broker_options *options, bool uses_tls, struct buf *reason)
{
    for (unsigned i = 0; i < options->written_count; i++) {
        const struct written_text *setting = &options->written[i];
        const struct kafka_key *row = find_verdict(setting->key);
        struct str value = properties_trim(str_of(setting->text));

        if (row == NULL || !kafka_key_refuses(row, value))
            continue;
        if ((row->condition == KAFKA_KEY_WITH_TLS && uses_tls) ||
            (row->condition == KAFKA_KEY_WITHOUT_LISTENERS &&
             !options_is_set(options, options_find("listeners")))) {
            kafka_key_explain_refusal(row, setting->key, value, reason);
            return PST_INVALID;
        }
    }
    return PST_OK;
}

/* A few options are kept only so that DescribeConfigs can show them. */
static void report_unused_option(const struct broker_options *options, const struct option_row *row,
                                 const struct option_source *source, struct buf *messages)
{
    if ((row->flags & NO_EFFECT) != 0 && !options->strict_providers)
        buf_printf(messages, SEVERITY_NOTE "%s: %s has no effect: %s\n", source->where, source->key,
                   kafka_key_find(row->key)->reason);
}

static void warn_mechanism_only(const struct option_row *row, const struct option_source *source,
                                struct buf *messages)
{
    buf_printf(messages,
               SEVERITY_WARNING "%s: %s has no effect: set it as " LISTENER_PREFIX
                                "LISTENER.MECHANISM.%s, with both names in lower case\n",
               source->where, source->key, row->key);
}

/* ---- references ---- */

static const char *get_provider_setting(const void *options, const char *key)
{
    return options_written(options, key);
}

/* Appends `text` with its references resolved, and sets *ret_found if it had any. */
static enum pst_status resolve(const struct broker_options *options, struct str text, struct buf *out,
                               bool *ret_found, struct buf *reason)
{
    const struct config_providers providers = {get_provider_setting, options};

    if (!options->strict_providers || options_written(options, CONFIG_PROVIDERS_KEY) != NULL)
        return config_providers_resolve(&providers, text, out, ret_found, reason);
    *ret_found = false;
    buf_append_str(out, text);
    return out->status;
}

/* Kafka reads its file as Latin-1. Here such a name would match no user, and the controller would read
 * another text than the broker. */
static enum pst_status check_encoding(const struct option_source *source, struct str value,
                                      struct buf *messages)
{
    if (utf8_is_valid(value))
        return PST_OK;
    buf_printf(messages,
               SEVERITY_ERROR "%s: %s is not UTF-8; convert Latin-1 with iconv -f LATIN1 -t UTF-8\n",
               source->where, source->key);
    return PST_INVALID;
}

#define VALUE_BYTES_MAX (4u << 20)

/* `key` is the name under which the value is stored. */
static enum pst_status read_setting(struct broker_options *options, const struct option_row *row,
                                    const char *key, const struct option_source *source,
                                    union option_value *ret, struct buf *messages)
{
    struct buf text;
    struct buf reason;
    bool found;
    enum pst_status status;

    buf_init(&text, VALUE_BYTES_MAX);
    buf_init(&reason, VALUE_BYTES_MAX);
    status = resolve(options, source->text, &text, &found, &reason);
    if (status == PST_IO) {
        options->lacks_file = true;
        status = PST_INVALID;
    }
    if (status == PST_INVALID)
        buf_printf(messages, SEVERITY_ERROR "%s: %s: %.*s\n", source->where, source->key,
                   STR_FORMAT(buf_view(&reason)));
    if (status == PST_OK && !options->strict_providers) /* what a client has stored must still load */
        status = check_encoding(source, buf_view(&text), messages);
    if (status == PST_OK)
        status = option_value_read(row, buf_view(&text), source, ret, messages);
    if (status == PST_OK && options_keep_written(options, key, found ? source->text.at : NULL) != PST_OK) {
        if (row->type == OPTION_TYPE_STR)
            free(ret->text);
        status = PST_NOMEM;
    }
    buf_free(&reason);
    buf_free(&text);
    return status;
}

static enum pst_status keep_provider_setting(struct broker_options *options, const char *key,
                                             struct str value)
{
    char *text = str_dup(value);
    enum pst_status status = text == NULL ? PST_NOMEM : options_keep_written(options, key, text);

    free(text);
    return status;
}

/* ---- setting ---- */

static enum pst_status set_row(struct broker_options *options, const struct option_row *row,
                               const struct option_source *source, struct buf *messages)
{
    union option_value value;
    enum pst_status status = read_setting(options, row, row->key, source, &value, messages);

    if (status != PST_OK)
        return status;
    options_store(options, row, value);
    options_mark_set(options, row, true);
    report_unused_option(options, row, source, messages);
    if ((row->flags & MECHANISM_ONLY) == MECHANISM_ONLY && value.text[0] != '\0')
        warn_mechanism_only(row, source, messages);
    return PST_OK;
}

/* Returns the row of a per-listener key, or NULL. */
static const struct option_row *row_of_listener_key(const char *listener, bool *ret_mechanism)
{
    const struct option_row *row = NULL;
    unsigned names = 0;

    for (const char *base = after_dot(listener); base != NULL && row == NULL; base = after_dot(base)) {
        row = options_find(base);
        names++;
    }
    *ret_mechanism = names > 1;
    return row;
}

static enum pst_status set_of_listener(struct broker_options *options, const struct option_row *row,
                                       bool has_mechanism, const struct option_source *source,
                                       struct buf *messages)
{
    union option_value value;
    enum pst_status status;

    if ((row->flags & PER_LISTENER) == 0) {
        buf_printf(messages, SEVERITY_WARNING "%s: %s has no effect: %s cannot be set per listener\n",
                   source->where, source->key, row->key);
        return PST_OK;
    }
    if ((row->flags & MECHANISM_ONLY) == MECHANISM_ONLY && !has_mechanism) {
        warn_mechanism_only(row, source, messages);
        return PST_OK;
    }
    status = read_setting(options, row, source->key, source, &value, messages);
    return status == PST_OK ? options_store_of_listener(options, source->key, row, value) : status;
}

const struct option_row *options_find_base(const char *key)
{
    const char *listener = listener_in(key);
    bool has_mechanism;

    return listener == NULL ? options_find(key) : row_of_listener_key(listener, &has_mechanism);
}

/* Certificates are hidden from clients, as in Kafka, but they are public. */
static bool is_secret_option(const char *key)
{
    const struct option_row *row = options_find_base(key);

    return row != NULL && (row->flags & SECRET) != 0 && strstr(row->key, ".certificate") == NULL;
}

static bool repeats_value(const struct broker_options *options, const struct option_row *row, struct str text)
{
    int64_t number;

    if (row == options_find("node.id"))
        return str_parse_i64(text, &number) && number == options->node_id;
    return str_equal_text(text, options_value(options, row).text);
}

/* A synonym is ignored if the current name is set, but overrides an earlier use of itself. */
static enum pst_status set_by_synonym(struct broker_options *options, size_t index,
                                      const struct option_source *source, struct buf *messages)
{
    const struct option_row *row = options_find(synonyms[index].of);

    if (options_is_set(options, row) && (options->set_by_synonym & 1u << index) == 0) {
        if (!repeats_value(options, row, properties_trim(source->text)))
            buf_printf(messages, SEVERITY_WARNING "%s: %s has no effect: %s overrides it\n", source->where,
                       source->key, row->key);
        return PST_OK;
    }
    options->set_by_synonym |= (uint8_t)(1u << index);
    return set_row(options, row, source, messages);
}

enum pst_status options_set(struct broker_options *options, const char *key, const char *value,
                            const char *where, struct buf *messages)
{
    const struct option_source source = {.where = where, .key = key, .text = str_of(value)};
    const char *listener = listener_in(key);
    bool has_mechanism = false;
    const struct option_row *row =
        listener == NULL ? options_find(key) : row_of_listener_key(listener, &has_mechanism);
    const struct kafka_key *verdict;

    if (strncmp(key, CONFIG_PROVIDERS_KEY, strlen(CONFIG_PROVIDERS_KEY)) == 0)
        return keep_provider_setting(options, key, properties_trim(source.text));
    for (size_t i = 0; i < ARRAY_LENGTH(synonyms); i++) {
        if (strcmp(key, synonyms[i].of) == 0)
            options->set_by_synonym &= (uint8_t) ~(1u << i);
        if (strcmp(key, synonyms[i].key) == 0)
            return set_by_synonym(options, i, &source, messages);
    }
    if (row != NULL)
        return listener != NULL ? set_of_listener(options, row, has_mechanism, &source, messages)
                                : set_row(options, row, &source, messages);
    if (strcmp(key, "zookeeper.connect") == 0)
        options->names_zookeeper = properties_trim(source.text).length > 0;
    verdict = find_verdict(key);
    if (verdict != NULL && kafka_key_is_for_controllers(verdict) && !options->strict_providers &&
        check_encoding(&source, source.text, messages) != PST_OK)
        return PST_INVALID;
    if (verdict != NULL &&
        (verdict->condition != KAFKA_KEY_ALWAYS || kafka_key_is_for_controllers(verdict)) &&
        options_keep_written(options, key, value) != PST_OK)
        return PST_NOMEM;
    if (verdict != NULL)
        return kafka_key_report(verdict, key, properties_trim(source.text), where, messages);
    warn_unknown(key, where, messages);
    return PST_OK;
}

/* ---- values that a person has written ---- */

static const struct option_row *row_of_any_key(const char *key)
{
    for (size_t i = 0; i < ARRAY_LENGTH(synonyms); i++)
        if (strcmp(key, synonyms[i].key) == 0)
            return options_find(synonyms[i].of);
    return options_find_base(key);
}

static void warn_of_mistake(const struct broker_options *options, const struct option_row *row,
                            const struct option_source *source, struct buf *messages)
{
    bool holds_data =
        str_list_has(STR_LITERAL("log.dirs,metadata.log.dir,penstock.tier.url"), str_of(row->key));
    const char *mistake = NULL, *doubt = NULL;
    struct buf text, reason;
    bool has_reference;

    buf_init(&text, VALUE_BYTES_MAX);
    buf_init(&reason, VALUE_BYTES_MAX);
    if (resolve(options, source->text, &text, &has_reference, &reason) == PST_OK) {
        mistake = setting_value_mistake(row->key, buf_view(&text));
        if (strcmp(row->key, "super.users") == 0)
            doubt = acl_name_doubt(buf_view(&text));
    }
    if (doubt != NULL)
        buf_printf(messages, SEVERITY_WARNING "%s: %s: %s\n", source->where, source->key, doubt);
    if (mistake != NULL)
        buf_printf(
            messages, SEVERITY_WARNING "%s: %s %s%s\n", source->where, source->key, mistake,
            holds_data
                ? ". If the broker has already run with this value, also move its data to the new place"
                : "");
    buf_free(&reason);
    buf_free(&text);
}

enum pst_status options_set_written(struct broker_options *options, const char *key, const char *value,
                                    const char *where, struct buf *messages)
{
    const struct option_row *row = row_of_any_key(key);
    char number[UNITS_TEXT_BYTES];
    const char *converted = units_convert_setting(key, value, number);
    enum pst_status status;
    size_t start;

    if (row != NULL && (row->flags & SECRET) == 0)
        warn_of_mistake(options, row,
                        &(struct option_source){.where = where, .key = key, .text = str_of(value)}, messages);
    start = messages->length;
    status = options_set(options, key, converted != NULL ? converted : value, where, messages);
    if (status == PST_INVALID && converted == NULL && row != NULL && row->type == OPTION_TYPE_INT) {
        messages->length = start;
        buf_printf(messages, SEVERITY_ERROR "%s: %s=%s: %s\n", where, key, value,
                   setting_unit_mistake(key, value));
    }
    if (status == PST_OK && row != NULL)
        secret_files_check_named(&(struct config_providers){get_provider_setting, options}, key, value,
                                 is_secret_option(key), messages);
    return status;
}

/* ---- files ---- */

/* A line that lacks its key may be part of a secret, so only known keys are named. */
static const char *name_of_known_key(const char *key)
{
    return row_of_any_key(key) != NULL || find_verdict(key) != NULL ||
                   text_starts_with(key, CONFIG_PROVIDERS_KEY)
               ? key
               : NULL;
}

struct options_loader {
    struct broker_options *options;
    const char *path;
    const char *key_prefix;
    struct buf *messages;
    bool failed;
};

/* Provider settings are loaded first, because references in the other lines need them. */
static enum pst_status load_provider_setting(void *arg, const char *key, const char *value, unsigned line)
{
    const struct options_loader *loading = arg;

    (void)line;
    return strncmp(key, CONFIG_PROVIDERS_KEY, strlen(CONFIG_PROVIDERS_KEY)) == 0
               ? keep_provider_setting(loading->options, key, properties_trim(str_of(value)))
               : PST_OK;
}

static enum pst_status load_entry(void *arg, const char *key, const char *value, unsigned line)
{
    struct options_loader *loading = arg;
    char where[512];
    enum pst_status status;

    if (!text_starts_with(key, loading->key_prefix))
        return PST_OK;
    snprintf(where, sizeof where, "%s:%u", loading->path, line);
    status = options_set_written(loading->options, key, value, where, loading->messages);
    if (status == PST_INVALID) {
        loading->failed = true;
        return PST_OK; /* report the other mistakes too */
    }
    if (is_secret_option(key) && options_written(loading->options, key) == NULL)
        secret_files_check_literal(loading->path, key, value, loading->messages);
    return status;
}

#define FILE_BYTES_MAX (1u << 20)

enum pst_status options_load(struct broker_options *options, const char *path, struct buf *messages)
{
    return options_load_part(options, path, "", messages);
}

enum pst_status options_load_part(struct broker_options *options, const char *path, const char *key_prefix,
                                  struct buf *messages)
{
    struct options_loader loading = {options, path, key_prefix, messages, false};
    char prefix[512], *text;
    const char *fault;
    size_t length;
    enum pst_status status = input_text_read(path, file_read_all, FILE_BYTES_MAX, &text, &length, &fault);

    if (status != PST_OK) {
        options->lacks_file |= input_is_unavailable(status);
        buf_printf(messages, SEVERITY_ERROR "%s: %s\n", path, fault);
        return status;
    }
    snprintf(prefix, sizeof prefix, SEVERITY_WARNING "%s", path);
    setting_put_repeats(str_of_bytes(text, length), name_of_known_key, prefix, messages);
    status = properties_each(str_of_bytes(text, length), load_provider_setting, &loading);
    if (status == PST_OK)
        status = properties_each(str_of_bytes(text, length), load_entry, &loading);
    free(text);
    return status == PST_OK && loading.failed ? PST_INVALID : status;
}
