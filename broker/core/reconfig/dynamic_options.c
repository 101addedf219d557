#include "broker/core/reconfig/dynamic_options.h"

#include "broker/core/metadata/acls.h"
#include "broker/core/options/listener_rules.h"
#include "broker/core/reconfig/kept_defaults.h"
#include "broker/core/reconfig/option_rules.h"
#include "common/os/conditions.h"
#include "common/os/logger.h"
#include "protocol/health_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MESSAGE_BYTES_MAX 4096

static struct condition unapplied_setting; /* as of the last dynamic_options_apply */

/* The reason may quote a secret value, so only the log has it. */
static void note_unapplied_setting(const char *key)
{
    condition_raise(&unapplied_setting, CHECK_SETTINGS_UNAPPLIED,
                    "a stored setting is not in force: see options.altered in the log, and correct %s", key);
}

/* Returns false if the value is invalid. */
static bool apply_altered_text(struct broker_options *next, const char *key, struct str value)
{
    struct buf messages;
    char *text;
    bool applied;

    buf_init(&messages, MESSAGE_BYTES_MAX);
    text = str_dup(value);
    applied = text != NULL && options_set(next, key, text, "altered", &messages) == PST_OK;
    if (!applied) {
        note_unapplied_setting(key);
        LOG_WARN("options.altered", "text=\"%.*s\"", STR_FORMAT(buf_view(&messages)));
    }
    free(text);
    buf_free(&messages);
    return applied;
}

/* Returns false if the option has no dynamic value, or an invalid one. */
static bool apply_altered(struct broker_options *next, const struct option_row *row,
                          const struct metadata_configs *configs)
{
    struct str value = metadata_config_get(configs, str_of(row->key));

    return (row->flags & DYNAMIC) == DYNAMIC && (row->flags & STORE) != STORE && !str_is_null(value) &&
           apply_altered_text(next, row->key, value);
}

/* Applies the dynamic configs of individual listeners. */
static void apply_of_listeners(struct broker_options *next, const struct metadata_configs *configs)
{
    for (unsigned i = 0; configs != NULL && i < configs->count; i++) {
        char *key = str_dup(configs->configs[i].name);
        const struct option_row *row =
            key == NULL || strncmp(key, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) != 0
                ? NULL
                : options_find_base(key);

        if (row != NULL && (row->flags & DYNAMIC) == DYNAMIC)
            apply_altered_text(next, key, configs->configs[i].value);
        free(key);
    }
}

static void copy_row(struct broker_options *to, const struct broker_options *from,
                     const struct option_row *row)
{
    if (options_copy_row(to, from, row) != PST_OK)
        LOG_ERROR("options.copy", "key=%s reason=\"out of memory\"", row->key);
}

/* Settings can contradict each other when the file or another layer was changed later.  Both then get their
 * values from the file. */
static void settle_contradictions(struct broker_options *next, const struct broker_options *file)
{
    const struct option_order *order = options_find_contradiction(next, file);
    const struct option_order *settled = NULL;
    struct buf text;

    while (order != NULL && order != settled) {
        buf_init(&text, MESSAGE_BYTES_MAX);
        option_order_explain(order, next, &text);
        LOG_WARN("options.altered", "text=\"%.*s: both keep their values from the file\"",
                 STR_FORMAT(buf_view(&text)));
        buf_free(&text);
        note_unapplied_setting(order->lesser);
        copy_row(next, file, options_find(order->lesser));
        copy_row(next, file, options_find(order->greater));
        settled = order;
        order = options_find_contradiction(next, file);
    }
}

static const char *const address_limit_keys[] = {"max.connections.per.ip",
                                                 "max.connections.per.ip.overrides"};

/* An earlier release, or a change of another layer, may have left limits that lock every client out. */
static void settle_address_limits(struct broker_options *next, const struct broker_options *file)
{
    struct buf text;

    buf_init(&text, MESSAGE_BYTES_MAX);
    if (listener_rules_check_limits(next, &text) != PST_OK) {
        LOG_WARN("options.altered",
                 "text=\"%.*s: the limits for each address keep their values from the file\"",
                 STR_FORMAT(buf_view(&text)));
        note_unapplied_setting(address_limit_keys[0]);
        copy_row(next, file, options_find(address_limit_keys[0]));
        copy_row(next, file, options_find(address_limit_keys[1]));
    }
    buf_free(&text);
}

/* Returns the dynamic value after the change, or a null string. */
static struct str value_after_alteration(const struct metadata_image *image,
                                         const struct metadata_altered_resource *resource, struct str key,
                                         bool *is_touched)
{
    struct str value =
        metadata_config_get(metadata_configs_find(image, METADATA_RESOURCE_BROKER, resource->name), key);

    *is_touched |= resource->replace;
    value = resource->replace ? str_null() : value;
    for (int32_t i = 0; i < resource->change_count; i++) {
        if (str_equal(resource->changes[i].name, key)) {
            *is_touched = true;
            value =
                resource->changes[i].op == METADATA_CONFIG_DELETE ? str_null() : resource->changes[i].value;
        }
    }
    return !str_is_null(value) || resource->name.length == 0
               ? value
               : metadata_config_get(metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL("")),
                                     key);
}

enum pst_status dynamic_options_check_limits(const struct broker_options *file,
                                             const struct metadata_image *image,
                                             const struct metadata_altered_resource *resource,
                                             struct buf *reason)
{
    bool is_touched = false;
    const struct str values[] = {
        value_after_alteration(image, resource, str_of(address_limit_keys[0]), &is_touched),
        value_after_alteration(image, resource, str_of(address_limit_keys[1]), &is_touched)};
    struct broker_options next;
    enum pst_status status;

    if (!is_touched)
        return PST_OK;
    status = options_init(&next) == PST_OK ? options_copy(&next, file) : PST_NOMEM;
    next.strict_providers = true;
    for (size_t i = 0; i < 2 && status == PST_OK; i++) {
        char *text = str_is_null(values[i]) ? NULL : str_dup(values[i]);

        if (!str_is_null(values[i]))
            status =
                text == NULL ? PST_NOMEM : options_set(&next, address_limit_keys[i], text, "altered", reason);
        free(text);
    }
    if (status == PST_OK)
        status = listener_rules_check_limits(&next, reason);
    options_free(&next);
    return status;
}

static void warn_of_acls(const struct metadata_image *image)
{
    size_t count = metadata_acl_count(image);

    if (count > 0)
        LOG_WARN("options.acls",
                 "count=%zu text=\"the stored ACLs are not enforced, so any client that reaches a listener "
                 "may do everything: set authorizer.class.name\"",
                 count);
}

/* Controllers of Kafka 4.1 and later store their own min.insync.replicas as the cluster-wide default when
 * they are formatted. */
static void warn_of_lower_minimum(const struct broker_options *live, const struct broker_options *file)
{
    if (live->min_insync_replicas < file->min_insync_replicas)
        LOG_WARN("options.overridden",
                 "text=\"min.insync.replicas=%" PRId64
                 " in this broker's settings has no effect: the cluster's metadata says %" PRId64
                 ". Change that with: penstock configs set -n default min.insync.replicas=%" PRId64 "\"",
                 file->min_insync_replicas, live->min_insync_replicas, file->min_insync_replicas);
}

void dynamic_options_apply(struct broker_options *live, const struct broker_options *file,
                           const struct metadata_image *image, int32_t node_id)
{
    char name[16];
    const struct metadata_configs *all =
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
    const struct metadata_configs *own;
    const struct option_row *rows;
    struct broker_options next;
    unsigned count;

    snprintf(name, sizeof name, "%d", node_id);
    own = metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(name));
    rows = options_rows(&count);
    condition_clear(&unapplied_setting);
    if (options_init(&next) == PST_OK && options_copy(&next, file) == PST_OK) {
        next.strict_providers = true; /* clients may read only the files that the operator has allowed */
        for (unsigned i = 0; i < count; i++) {
            if (!apply_altered(&next, &rows[i], own))
                apply_altered(&next, &rows[i], all);
        }
        apply_of_listeners(&next, all);
        apply_of_listeners(&next, own);
        kept_defaults_apply(&(struct kept_defaults){file, image, node_id}, &next);
        settle_contradictions(&next, file);
        settle_address_limits(&next, file);
        for (unsigned i = 0; i < count; i++) {
            if ((rows[i].flags & RELOADABLE) != 0)
                copy_row(live, &next, &rows[i]);
        }
        for (unsigned i = 0; kept_default_key(i) != NULL; i++) /* some of them are not reloadable */
            copy_row(live, &next, options_find(kept_default_key(i)));
        if (options_reload_listeners(live, &next) != PST_OK)
            LOG_ERROR("options.copy", "reason=\"out of memory\"");
    } else {
        LOG_ERROR("options.copy", "reason=\"out of memory\"");
    }
    options_free(&next);
    warn_of_lower_minimum(live, file);
    if (live->log_cleanup_paused)
        LOG_WARN("log.cleanup.paused", "text=\"%s\"", CLEANUP_PAUSED_TEXT);
    if (file->authorizer_class_name[0] == '\0')
        warn_of_acls(image);
}
