/* Reads the settings for GSSAPI, under Java's and librdkafka's names. */
#include "protocol/settings/security.h"

#define REASON_BYTES_MAX 1000u

static const char *kerberos_setting(const struct pst_config *config, enum option_id id)
{
    return config->text[id][0] == '\0' ? NULL : config->text[id];
}

bool security_wants_kerberos(const struct pst_config *config)
{
    if (config->open_login != NULL || kerberos_setting(config, OPTION_USERNAME) != NULL ||
        kerberos_setting(config, OPTION_PASSWORD) != NULL)
        return false;
    return kerberos_setting(config, OPTION_JAAS) == NULL ||
           strstr(config->text[OPTION_JAAS], "Krb5LoginModule") != NULL;
}

static enum pst_status read_kerberos_settings(const struct pst_config *config,
                                              const struct jaas_module *module, struct arena *arena,
                                              struct kerberos_settings *ret, struct buf *reason)
{
    const char *keytab = kerberos_setting(config, OPTION_KERBEROS_KEYTAB);
    const char *principal = kerberos_setting(config, OPTION_KERBEROS_PRINCIPAL);
    const char *service =
        config->given[OPTION_KERBEROS_SERVICE] ? kerberos_setting(config, OPTION_KERBEROS_SERVICE) : NULL;

    *ret = (struct kerberos_settings){.service = service,
                                      .principal = principal,
                                      .use_keytab = keytab != NULL,
                                      .keytab = keytab,
                                      .use_ticket_cache = keytab == NULL};
    if (str_is_null(module->class_name))
        return PST_OK;
    buf_append_text(reason, "sasl.jaas.config: ");
    if (keytab == NULL && principal == NULL)
        return jaas_read_kerberos(module, service, arena, ret, reason);
    buf_append_text(reason, "remove it, or remove sasl.kerberos.keytab and sasl.kerberos.principal");
    return PST_INVALID;
}

enum pst_status security_open_kerberos(const struct pst_config *config, struct arena *arena,
                                       struct kerberos_login **ret, struct config_error *error)
{
    struct kerberos_settings settings;
    struct jaas_module module;
    enum pst_status status;
    struct buf reason;
    enum pst_status code = security_read_jaas(config, arena, &module, error);

    if (code != PST_OK)
        return code;
    buf_init(&reason, REASON_BYTES_MAX);
    status = read_kerberos_settings(config, &module, arena, &settings, &reason);
    if (status == PST_OK)
        status = kerberos_login_new(&settings, ret, &reason);
    if (status == PST_NOMEM)
        code = PST_NOMEM;
    else if (status != PST_OK)
        code = config_refuse(error, "%.*s", STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return code;
}
