#include "broker/core/options/jaas_file.h"

#include "broker/core/options/listener_options.h"
#include "broker/core/options/listeners.h"
#include "common/array_length.h"
#include "common/auth/jaas_kerberos.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/severity.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define FILE_BYTES_MAX (1u << 20)
#define ARENA_BYTES    (64u << 20)
#define SECTION        "KafkaServer"

static const struct {
    const char *mechanism;
    const char *module;
    bool is_optional; /* a module that cannot be used is skipped; a listener that needs it then fails */
} modules[] = {
    {"PLAIN", JAAS_PLAIN_MODULE},           {"SCRAM-SHA-256", JAAS_SCRAM_MODULE},
    {"SCRAM-SHA-512", JAAS_SCRAM_MODULE},   {"OAUTHBEARER", JAAS_OAUTH_MODULE},
    {"GSSAPI", JAAS_KERBEROS_MODULE, true},
};

struct jaas_use {
    struct broker_options *options;
    struct jaas_file file;
    struct buf *messages;
    struct buf *reason;
};

static bool has_section(const struct jaas_file *file, const char *section)
{
    for (size_t i = 0; i < file->entry_count; i++) {
        if (str_equal_text(file->entries[i].section, section))
            return true;
    }
    return false;
}

static enum pst_status set_module(struct jaas_use *use, const char *listener, const char *mechanism,
                                  const struct jaas_module *module)
{
    struct buf key;
    struct buf value;
    enum pst_status status = PST_NOMEM;

    buf_init(&key, FILE_BYTES_MAX);
    buf_init(&value, ARENA_BYTES);
    listener_key(listener, mechanism, "sasl.jaas.config", &key);
    buf_printf(&value, "%.*s required", STR_FORMAT(module->class_name));
    for (size_t i = 0; i < module->option_count; i++) {
        buf_put_u8(&value, ' ');
        jaas_write_option(module->options[i].name, module->options[i].value, &value);
    }
    buf_put_u8(&value, ';');
    buf_put_u8(&value, 0);
    buf_put_u8(&key, 0);
    if (key.status == PST_OK && value.status == PST_OK)
        status = options_set(use->options, (const char *)key.at, (const char *)value.at, "penstock.jaas.file",
                             use->messages);
    buf_free(&value);
    buf_free(&key);
    return status;
}

/* Java replaces ${name} with a system property. Taken literally, it would be an easily guessed password. */
static bool has_placeholder(const struct jaas_module *module)
{
    for (size_t i = 0; i < module->option_count; i++) {
        if (memmem(module->options[i].value.at, module->options[i].value.length, "${", 2) != NULL)
            return true;
    }
    return false;
}

static enum pst_status apply_mechanism(struct jaas_use *use, const char *listener, const char *section,
                                       size_t index)
{
    const struct jaas_module *found = NULL;

    for (size_t i = 0; i < use->file.entry_count; i++) {
        const struct jaas_entry *entry = &use->file.entries[i];

        if (!str_equal_text(entry->section, section) ||
            !str_equal_text(entry->module.class_name, modules[index].module))
            continue;
        if (found != NULL) {
            buf_printf(use->reason, "%s has %s twice; merge the two", section, modules[index].module);
            return PST_INVALID;
        }
        found = &entry->module;
    }
    if (found != NULL && has_placeholder(found)) {
        buf_printf(use->reason, "%s uses ${...}, but Penstock has no Java properties; write the value itself",
                   section);
        return PST_INVALID;
    }
    return found == NULL ? PST_OK : set_module(use, listener, modules[index].mechanism, found);
}

static enum pst_status apply_listener(struct jaas_use *use, const char *listener)
{
    const struct broker_options *options = use->options;
    char own[LISTENER_NAME_MAX + sizeof "." SECTION];
    enum pst_status status = PST_OK;

    snprintf(own, sizeof own, "%s." SECTION, listener);
    for (size_t i = 0; listener[i] != '\0'; i++)
        own[i] = (char)tolower((unsigned char)own[i]);
    for (size_t i = 0; i < ARRAY_LENGTH(modules) && status == PST_OK; i++) {
        if (listener_option(options, listener, modules[i].mechanism, "sasl.jaas.config")[0] == '\0')
            status = apply_mechanism(use, listener, has_section(&use->file, own) ? own : SECTION, i);
        if (status == PST_INVALID && modules[i].is_optional) {
            buf_printf(use->messages, SEVERITY_WARNING "the JAAS file gives listener %s no %s: %.*s\n",
                       listener, modules[i].mechanism, STR_FORMAT(buf_view(use->reason)));
            buf_reset(use->reason);
            status = PST_OK;
        }
    }
    return status;
}

static enum pst_status apply_file(struct jaas_use *use, const struct listener_addresses *listeners)
{
    struct arena *arena = arena_new(ARENA_BYTES);
    const char *fault = pst_status_text(PST_NOMEM);
    char *text = NULL;
    size_t length;
    enum pst_status status = arena == NULL ? PST_NOMEM
                                           : input_text_read(use->options->jaas_file, file_read_all,
                                                             FILE_BYTES_MAX, &text, &length, &fault);

    use->options->lacks_file |= input_is_unavailable(status);
    if (status != PST_OK)
        buf_printf(use->reason, "cannot be read: %s", fault);
    else
        status = jaas_parse_file(str_of_bytes(text, length), arena, &use->file, use->reason);
    for (unsigned i = 0; i < listeners->count && status == PST_OK; i++) {
        if (listener_has_sasl(&listeners->at[i]))
            status = apply_listener(use, listeners->at[i].name);
    }
    free(text);
    arena_free(arena);
    return status;
}

enum pst_status jaas_file_apply(struct broker_options *options, struct buf *messages)
{
    struct listener_addresses listeners;
    struct buf reason;
    struct jaas_use use = {.options = options, .messages = messages, .reason = &reason};
    enum pst_status status;
    bool has_sasl = false;

    if (options->jaas_file[0] == '\0' || !listeners_with_controllers(options, &listeners))
        return PST_OK; /* options_check reports bad listeners */
    for (unsigned i = 0; i < listeners.count; i++)
        has_sasl = has_sasl || listener_has_sasl(&listeners.at[i]);
    if (!has_sasl) {
        buf_append_text(messages, SEVERITY_WARNING
                        "the JAAS file has no effect: no listener uses SASL, so clients need no "
                        "password\n");
        return PST_OK;
    }
    buf_init(&reason, FILE_BYTES_MAX);
    status = apply_file(&use, &listeners);
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR "the JAAS file %.*s: %.*s\n",
                   STR_FORMAT(options_piece(options, "penstock.jaas.file", str_of(options->jaas_file))),
                   STR_FORMAT(reason.length > 0 ? buf_view(&reason) : str_of(pst_status_text(status))));
    buf_free(&reason);
    return status == PST_OK || status == PST_NOMEM ? status : PST_INVALID;
}
