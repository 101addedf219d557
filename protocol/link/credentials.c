#include "protocol/link/sasl_internal.h"

#include <openssl/crypto.h>
#include <stdlib.h>

static const struct sasl_client_mechanism *find_mechanism(const char *name)
{
    static const struct sasl_client_mechanism *const all[] = {&sasl_client_plain, &sasl_client_scram_256,
                                                              &sasl_client_scram_512, &sasl_client_oauth,
                                                              &sasl_client_gssapi};

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (strcmp(all[i]->name, name) == 0)
            return all[i];
    return NULL;
}

static char *copy_text(const char *text, bool *failed)
{
    char *copy = text == NULL ? NULL : strdup(text);

    *failed |= text != NULL && copy == NULL;
    return copy;
}

enum pst_status sasl_credentials_new(const struct sasl_credentials_settings *settings,
                                     struct sasl_credentials **ret)
{
    struct sasl_credentials *credentials = calloc(1, sizeof *credentials);
    bool failed = false;

    if (credentials == NULL) {
        if (settings->tokens != NULL)
            settings->tokens->free(settings->tokens);
        kerberos_login_free(settings->kerberos);
        return PST_NOMEM;
    }
    atomic_init(&credentials->holders, 1);
    pthread_mutex_init(&credentials->slow, NULL);
    pthread_mutex_init(&credentials->lock, NULL);
    buf_init(&credentials->salt, SCRAM_SALT_BYTES_MAX);
    credentials->tokens = settings->tokens;
    credentials->kerberos = settings->kerberos;
    credentials->mechanism = find_mechanism(settings->mechanism);
    credentials->user = copy_text(settings->user, &failed);
    credentials->password = copy_text(settings->password, &failed);
    credentials->extensions = copy_text(settings->extensions, &failed);
    if (credentials->mechanism == NULL || failed) {
        sasl_credentials_unref(credentials);
        return failed ? PST_NOMEM : PST_UNSUPPORTED;
    }
    *ret = credentials;
    return PST_OK;
}

struct sasl_credentials *sasl_credentials_ref(struct sasl_credentials *credentials)
{
    atomic_fetch_add(&credentials->holders, 1);
    return credentials;
}

void sasl_credentials_unref(struct sasl_credentials *credentials)
{
    if (credentials == NULL || atomic_fetch_sub(&credentials->holders, 1) > 1)
        return;
    if (credentials->tokens != NULL)
        credentials->tokens->free(credentials->tokens);
    kerberos_login_free(credentials->kerberos);
    if (credentials->password != NULL)
        OPENSSL_cleanse(credentials->password, strlen(credentials->password));
    OPENSSL_cleanse(credentials->salted, sizeof credentials->salted);
    buf_free(&credentials->salt);
    pthread_mutex_destroy(&credentials->slow);
    pthread_mutex_destroy(&credentials->lock);
    free(credentials->extensions);
    free(credentials->password);
    free(credentials->user);
    free(credentials);
}
