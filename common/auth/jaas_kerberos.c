#include "common/auth/jaas_kerberos.h"

#include <strings.h>

/* As in Java, every other value means false. */
static bool is_jaas_option_true(const struct jaas_module *module, const char *name)
{
    return str_is_word(jaas_option(module, name), "true");
}

/* Java also accepts file:PATH, in either case. */
static struct str without_file_scheme(struct str name)
{
    if (name.length > 5 && strncasecmp(name.at, "file:", 5) == 0)
        return str_of_bytes(name.at + 5, name.length - 5);
    return name;
}

static bool copy_jaas_value(struct str value, struct arena *arena, const char **ret)
{
    *ret = value.length == 0 ? NULL : arena_str_dup(arena, value);
    return value.length == 0 || *ret != NULL;
}

static const char *find_kerberos_conflict(const struct kerberos_settings *settings, struct str service)
{
    if (service.length > 0 && !str_equal_text(service, settings->service))
        return "serviceName differs from sasl.kerberos.service.name: remove one of them";
    if (!settings->use_keytab && !settings->use_ticket_cache)
        return "Kerberos needs useKeyTab=true with keyTab=\"FILE\" and principal=\"NAME\", or in a client "
               "useTicketCache=true";
    if (settings->ticket_cache != NULL && !settings->use_ticket_cache)
        return "ticketCache needs useTicketCache=true";
    if (settings->principal == NULL && !settings->use_ticket_cache)
        return "useKeyTab=true needs principal=\"NAME\"; klist -k lists the names in a keytab";
    return NULL;
}

enum pst_status jaas_read_kerberos(const struct jaas_module *module, const char *service, struct arena *arena,
                                   struct kerberos_settings *ret, struct buf *reason)
{
    struct kerberos_settings settings = {.use_keytab = is_jaas_option_true(module, "useKeyTab"),
                                         .use_ticket_cache = is_jaas_option_true(module, "useTicketCache")};
    struct str own_service = jaas_option(module, "serviceName");
    const char *problem;

    if (!copy_jaas_value(own_service.length > 0 ? own_service : str_of(service), arena, &settings.service) ||
        !copy_jaas_value(jaas_option(module, "principal"), arena, &settings.principal) ||
        !copy_jaas_value(without_file_scheme(jaas_option(module, "keyTab")), arena, &settings.keytab) ||
        !copy_jaas_value(without_file_scheme(jaas_option(module, "ticketCache")), arena,
                         &settings.ticket_cache))
        return PST_NOMEM;
    problem = str_equal_text(module->class_name, JAAS_KERBEROS_MODULE)
                  ? find_kerberos_conflict(&settings, str_of(service))
                  : "GSSAPI needs the login module " JAAS_KERBEROS_MODULE;
    if (problem != NULL) {
        buf_append_text(reason, problem);
        return PST_INVALID;
    }
    *ret = settings;
    return PST_OK;
}
