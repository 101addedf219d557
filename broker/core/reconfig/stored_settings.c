#include "broker/core/reconfig/stored_settings.h"

#include "broker/core/metadata/acls.h"
#include "common/array_length.h"
#include "common/os/logger.h"
#include "common/text/severity.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define TEXT_BYTES_MAX (4u << 20)

static bool guards_access(const struct option_row *row)
{
    static const char *const patterns[] = {"listener*", "ssl.*", "sasl.*", "connections.max.reauth.ms"};

    for (size_t i = 0; i < ARRAY_LENGTH(patterns); i++) {
        if (fnmatch(patterns[i], row->key, 0) == 0)
            return true;
    }
    return false;
}

static void format_setting(const struct broker_options *options, const struct option_row *row,
                           const char *key, struct buf *out)
{
    const struct listener_setting *own = options_find_listener_setting(options, str_of(key));

    option_value_format(row, own != NULL ? own->value : options_value(options, row), out);
}

static enum pst_status compare_with_file(const struct broker_options *file, const struct option_row *row,
                                         const char *key, const char *value, struct buf *messages)
{
    struct broker_options stored;
    struct buf in_file;
    struct buf in_metadata;
    enum pst_status status = options_init(&stored);

    buf_init(&in_file, TEXT_BYTES_MAX);
    buf_init(&in_metadata, TEXT_BYTES_MAX);
    if (status == PST_OK)
        status = options_copy(&stored, file);
    stored.strict_providers = true;
    if (status == PST_OK)
        status = options_set(&stored, key, value, "the metadata", messages);
    if (status == PST_OK) {
        format_setting(file, row, key, &in_file);
        format_setting(&stored, row, key, &in_metadata);
    }
    if (status == PST_OK && !str_equal(buf_view(&in_file), buf_view(&in_metadata))) {
        buf_printf(messages,
                   SEVERITY_ERROR
                   "the metadata has %s=%s, which kafka-configs has stored. Penstock reads this "
                   "setting only from its own configuration: set the same value there\n",
                   key, (row->flags & SECRET) != 0 ? "[hidden]" : value);
        status = PST_INVALID;
    }
    buf_free(&in_metadata);
    buf_free(&in_file);
    options_free(&stored);
    return status;
}

static enum pst_status check_stored(const struct broker_options *file, const struct metadata_config *config,
                                    struct buf *messages)
{
    char *key = str_dup(config->name);
    char *value = str_dup(config->value);
    const struct option_row *row = key == NULL ? NULL : options_find_base(key);
    enum pst_status status = key == NULL || value == NULL ? PST_NOMEM : PST_OK;

    if (status == PST_OK && row != NULL && (row->flags & DYNAMIC) != DYNAMIC && guards_access(row))
        status = compare_with_file(file, row, key, value, messages);
    /* Only a running broker can delete the setting, so it must not prevent the start. */
    if (status == PST_OK && row == NULL && options_is_refused(key, config->value))
        LOG_ERROR("options.stored",
                  "key=\"%s\" reason=\"the metadata has this setting, but Penstock does not enforce it\"",
                  key);
    free(value);
    free(key);
    return status;
}

static enum pst_status check_stored_acls(const struct broker_options *file,
                                         const struct metadata_image *image, struct buf *messages)
{
    if (metadata_acl_count(image) == 0 || options_is_set(file, options_find("authorizer.class.name")))
        return PST_OK;
    buf_append_text(
        messages, SEVERITY_ERROR
        "the metadata has ACLs, but authorizer.class.name is missing, so every client could do "
        "everything. Set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer "
        "and your super.users. To run without the ACLs, set authorizer.class.name to an empty value\n");
    return PST_INVALID;
}

enum pst_status stored_settings_check(const struct broker_options *file, const struct metadata_image *image,
                                      struct buf *messages)
{
    const struct metadata_configs *configs;
    enum pst_status status = check_stored_acls(file, image, messages);
    char name[24];

    snprintf(name, sizeof name, "%" PRId64, file->node_id); /* Kafka stores these settings only per broker */
    configs = metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(name));
    for (unsigned i = 0; configs != NULL && i < configs->count; i++) {
        enum pst_status one = check_stored(file, &configs->configs[i], messages);

        status = status == PST_OK ? one : status;
    }
    return status;
}
