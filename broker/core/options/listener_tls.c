#include "broker/core/options/listener_tls.h"

#include "broker/core/options/config_providers.h"
#include "broker/core/options/listener_options.h"
#include "common/text/properties.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define KEY_BYTES_MAX 256

static const struct {
    size_t offset;
    const char *key;
} texts[] = {
    {offsetof(struct tls_settings, keys.type), "ssl.keystore.type"},
    {offsetof(struct tls_settings, keys.location), "ssl.keystore.location"},
    {offsetof(struct tls_settings, keys.password), "ssl.keystore.password"},
    {offsetof(struct tls_settings, keys.key_password), "ssl.key.password"},
    {offsetof(struct tls_settings, keys.key), "ssl.keystore.key"},
    {offsetof(struct tls_settings, keys.certificates), "ssl.keystore.certificate.chain"},
    {offsetof(struct tls_settings, trust.type), "ssl.truststore.type"},
    {offsetof(struct tls_settings, trust.location), "ssl.truststore.location"},
    {offsetof(struct tls_settings, trust.password), "ssl.truststore.password"},
    {offsetof(struct tls_settings, trust.certificates), "ssl.truststore.certificates"},
    {offsetof(struct tls_settings, crl_location), "ssl.crl.location"},
    {offsetof(struct tls_settings, protocols), "ssl.enabled.protocols"},
    {offsetof(struct tls_settings, cipher_suites), "ssl.cipher.suites"},
};
#define TEXT_COUNT      (sizeof texts / sizeof texts[0])
#define KEY_STORE_TEXTS 6 /* the first entries of `texts` describe the key store */
_Static_assert(TEXT_COUNT == LISTENER_TLS_TEXTS, "a reference for each text");

static const char **text_at(const struct tls_settings *settings, size_t i)
{
    return (const char **)((uintptr_t)settings + texts[i].offset);
}

/* Returns NULL if the listener does not override the setting. */
static const struct listener_setting *find_own_setting(const struct broker_options *options,
                                                       const char *listener, const char *name)
{
    char key[KEY_BYTES_MAX];

    snprintf(key, sizeof key, LISTENER_PREFIX "%s.%s", listener, name);
    for (char *at = key; *at != '\0'; at++)
        *at |= *at >= 'A' && *at <= 'Z' ? 0x20 : 0;
    return options_find_listener_setting(options, str_of(key));
}

/* As in Kafka, a SASL_SSL listener ignores the unprefixed ssl.client.auth, because its clients
 * authenticate with SASL. */
static enum pst_status read_client_auth(const struct broker_options *options,
                                        const struct listener_address *listener, enum tls_client_auth *ret,
                                        struct buf *reason)
{
    const char *text = listener_option(options, listener->name, NULL, "ssl.client.auth");

    if (listener->protocol == LISTENER_SASL_SSL &&
        find_own_setting(options, listener->name, "ssl.client.auth") == NULL)
        text = "none";
    *ret = TLS_CLIENT_AUTH_NONE;
    if (strcmp(text, "required") == 0) {
        *ret = TLS_CLIENT_AUTH_REQUIRED;
    } else if (strcmp(text, "requested") == 0) {
        *ret = TLS_CLIENT_AUTH_REQUESTED;
    } else if (strcmp(text, "none") != 0) {
        buf_printf(reason, "ssl.client.auth=%s: expected required, requested or none", text);
        return PST_INVALID;
    }
    return PST_OK;
}

/* ---- copies ---- */

/* Returns false if out of memory. */
static bool keep_text(struct listener_tls *tls, size_t i, const char *text, const char *reference)
{
    *text_at(&tls->settings, i) = strdup(text);
    tls->references[i] = reference == NULL ? NULL : strdup(reference);
    return *text_at(&tls->settings, i) != NULL && (reference == NULL || tls->references[i] != NULL);
}

static bool keep_providers(struct listener_tls *tls, const struct written_text *from, unsigned count)
{
    bool is_copied;

    tls->provider_count = 0;
    tls->providers = calloc(count + 1, sizeof *tls->providers);
    is_copied = tls->providers != NULL;
    for (unsigned i = 0; i < count && is_copied; i++) {
        struct written_text *to = &tls->providers[tls->provider_count];

        if (strncmp(from[i].key, CONFIG_PROVIDERS_KEY, strlen(CONFIG_PROVIDERS_KEY)) != 0)
            continue;
        *to = (struct written_text){.key = strdup(from[i].key), .text = strdup(from[i].text)};
        tls->provider_count++;
        is_copied = to->key != NULL && to->text != NULL;
    }
    return is_copied;
}

static enum pst_status end_copy(struct listener_tls *tls, bool is_copied)
{
    if (!is_copied)
        listener_tls_free(tls);
    return is_copied ? PST_OK : PST_NOMEM;
}

enum pst_status listener_tls_read(const struct broker_options *options,
                                  const struct listener_address *listener, bool server,
                                  struct listener_tls *ret, struct buf *reason)
{
    const char *name = listener->name;
    bool is_copied;

    *ret = (struct listener_tls){.settings.server = server};
    if (read_client_auth(options, listener, &ret->settings.client_auth, reason) != PST_OK)
        return PST_INVALID;
    ret->settings.any_host =
        !server && listener_option(options, name, NULL, "ssl.endpoint.identification.algorithm")[0] == '\0';
    ret->any_subject = listener_number(options, name, NULL, "ssl.allow.dn.changes") != 0;
    ret->any_hosts = listener_number(options, name, NULL, "ssl.allow.san.changes") != 0;
    is_copied = keep_providers(ret, options->written, options->written_count);
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        const struct listener_setting *own = find_own_setting(options, name, texts[i].key);
        bool reloads = (options_find(texts[i].key)->flags & RELOADABLE) != 0;

        is_copied &=
            keep_text(ret, i, listener_option(options, name, NULL, texts[i].key),
                      reloads ? options_written(options, own == NULL ? texts[i].key : own->key) : NULL);
    }
    return end_copy(ret, is_copied);
}

enum pst_status listener_tls_copy(const struct listener_tls *from, struct listener_tls *ret)
{
    bool is_copied;

    *ret = *from;
    is_copied = keep_providers(ret, from->providers, from->provider_count);
    for (size_t i = 0; i < TEXT_COUNT; i++)
        is_copied &= keep_text(ret, i, *text_at(&from->settings, i), from->references[i]);
    return end_copy(ret, is_copied);
}

static void wipe_text(struct listener_tls *tls, size_t i)
{
    char *text = (char *)(uintptr_t)*text_at(&tls->settings, i);

    if (text != NULL)
        explicit_bzero(text, strlen(text));
    free(text);
}

void listener_tls_free(struct listener_tls *tls)
{
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        wipe_text(tls, i);
        free(tls->references[i]);
    }
    for (unsigned i = 0; i < tls->provider_count; i++) {
        free(tls->providers[i].key);
        free(tls->providers[i].text);
    }
    free(tls->providers);
    *tls = (struct listener_tls){0};
}

/* ---- changes ---- */

static const char *find_provider_setting(const void *arg, const char *key)
{
    const struct listener_tls *tls = arg;

    for (unsigned i = 0; i < tls->provider_count; i++) {
        if (strcmp(tls->providers[i].key, key) == 0)
            return tls->providers[i].text;
    }
    return NULL;
}

static enum pst_status resolve_reference(struct listener_tls *tls, size_t i, struct buf *reason)
{
    const struct config_providers providers = {find_provider_setting, tls};
    size_t start = reason->length;
    enum pst_status status;
    struct buf value;
    bool found;
    char *text;

    buf_init(&value, TLS_STORE_BYTES_MAX);
    buf_printf(reason, "%s: ", texts[i].key);
    status = config_providers_resolve(&providers, str_of(tls->references[i]), &value, &found, reason);
    if (status == PST_OK)
        reason->length = start;
    text = str_dup(status == PST_OK ? properties_trim(buf_view(&value)) : STR_LITERAL(""));
    if (value.at != NULL)
        explicit_bzero(value.at, value.length);
    buf_free(&value);
    if (text == NULL)
        return PST_NOMEM;
    wipe_text(tls, i);
    *text_at(&tls->settings, i) = text;
    return status == PST_IO ? PST_INVALID : status;
}

/* The change time also moves when a file is made readable, and when its modification time is set back. */
struct file_state read_file_state(const char *path)
{
    struct stat info;

    if (path[0] == 0 || stat(path, &info) != 0)
        return (struct file_state){0};
    return (struct file_state){.device = info.st_dev,
                               .inode = info.st_ino,
                               .bytes = info.st_size,
                               .changed_ns =
                                   info.st_ctim.tv_sec * INT64_C(1000000000) + info.st_ctim.tv_nsec};
}

/* A path in a setting that takes PEM text is a common mistake. */
static enum pst_status check_pem_text(const char *key, const char *text, struct buf *reason)
{
    if (text[0] == '\0' || strstr(text, "-----BEGIN ") != NULL)
        return PST_OK;
    buf_printf(reason, "%s: the value is not PEM text; to read it from a file, write ${dir:/DIRECTORY:FILE}",
               key);
    return PST_INVALID;
}

enum pst_status listener_tls_scan(struct listener_tls *tls, struct buf *reason)
{
    const struct tls_settings *settings = &tls->settings;
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < TEXT_COUNT && status == PST_OK; i++) {
        if (tls->references[i] != NULL)
            status = resolve_reference(tls, i, reason);
    }
    tls->files[0] = read_file_state(settings->keys.location);
    tls->files[1] = read_file_state(settings->trust.location);
    tls->files[2] = read_file_state(settings->crl_location);
    if (status == PST_OK)
        status = check_pem_text("ssl.keystore.key", settings->keys.key, reason);
    if (status == PST_OK)
        status = check_pem_text("ssl.keystore.certificate.chain", settings->keys.certificates, reason);
    return status;
}

enum pst_status listener_tls_store(const struct listener_tls *tls, const char *listener,
                                   struct broker_options *options, struct buf *reason)
{
    enum pst_status status = PST_OK;
    struct buf key;

    buf_init(&key, KEY_BYTES_MAX);
    for (size_t i = 0; i < TEXT_COUNT && status == PST_OK; i++) {
        if (tls->references[i] == NULL)
            continue;
        buf_reset(&key);
        listener_key(listener, NULL, texts[i].key, &key);
        buf_put_u8(&key, 0);
        status = key.status;
        if (status == PST_OK)
            status =
                options_set(options, (const char *)key.at, *text_at(&tls->settings, i), listener, reason);
    }
    buf_free(&key);
    return status;
}

enum pst_status listener_tls_combine(const struct listener_tls *keys, const struct listener_tls *trust,
                                     struct listener_tls *ret, struct buf *reason)
{
    enum pst_status status;
    bool is_copied;

    *ret = *trust;
    is_copied = keep_providers(ret, trust->providers, trust->provider_count);
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        if (i < KEY_STORE_TEXTS)
            is_copied &= keep_text(ret, i, *text_at(&keys->settings, i), NULL);
        else
            is_copied &= keep_text(ret, i, *text_at(&trust->settings, i), trust->references[i]);
    }
    status = is_copied ? listener_tls_scan(ret, reason) : PST_NOMEM;
    ret->files[0] = keys->files[0];
    if (status != PST_OK)
        listener_tls_free(ret);
    return status;
}

bool listener_tls_same(const struct listener_tls *a, const struct listener_tls *b)
{
    for (size_t i = 0; i < TEXT_COUNT; i++)
        if (strcmp(*text_at(&a->settings, i), *text_at(&b->settings, i)) != 0)
            return false;
    return memcmp(a->files, b->files, sizeof a->files) == 0;
}

/* ---- other nodes ---- */

enum pst_status listener_of_peers(const struct broker_options *options, bool controllers,
                                  struct listener_address *ret, struct buf *reason)
{
    struct str names = str_of(options->controller_listener_names);
    struct str name = str_of(listeners_inter_broker_name(options));

    *ret = (struct listener_address){0};
    if (controllers)
        (void)str_next_item(&names, &name);
    snprintf(ret->name, sizeof ret->name, "%.*s", STR_FORMAT(name));
    return listeners_find_protocol(options, ret->name, &ret->protocol, reason);
}
