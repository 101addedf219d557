#include "protocol/link/sasl_internal.h"

#include <openssl/crypto.h>
#include <stdlib.h>

static const struct signin_mechanism *find_mechanism(const char *name)
{
    static const struct signin_mechanism *const all[] = {&signin_plain, &signin_scram_256, &signin_scram_512,
                                                         &signin_oauth};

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

enum pst_status account_new(const struct account_settings *settings, struct account **ret)
{
    struct account *account = calloc(1, sizeof *account);
    bool failed = false;

    if (account == NULL) {
        if (settings->tokens != NULL)
            settings->tokens->free(settings->tokens);
        return PST_NOMEM;
    }
    atomic_init(&account->holders, 1);
    pthread_mutex_init(&account->slow, NULL);
    pthread_mutex_init(&account->lock, NULL);
    buf_init(&account->salt, SCRAM_SALT_BYTES_MAX);
    account->tokens = settings->tokens;
    account->mechanism = find_mechanism(settings->mechanism);
    account->user = copy_text(settings->user, &failed);
    account->password = copy_text(settings->password, &failed);
    account->extensions = copy_text(settings->extensions, &failed);
    if (account->mechanism == NULL || failed) {
        account_unref(account);
        return failed ? PST_NOMEM : PST_UNSUPPORTED;
    }
    *ret = account;
    return PST_OK;
}

struct account *account_ref(struct account *account)
{
    atomic_fetch_add(&account->holders, 1);
    return account;
}

void account_unref(struct account *account)
{
    if (account == NULL || atomic_fetch_sub(&account->holders, 1) > 1)
        return;
    if (account->tokens != NULL)
        account->tokens->free(account->tokens);
    if (account->password != NULL)
        OPENSSL_cleanse(account->password, strlen(account->password));
    OPENSSL_cleanse(account->salted, sizeof account->salted);
    buf_free(&account->salt);
    pthread_mutex_destroy(&account->slow);
    pthread_mutex_destroy(&account->lock);
    free(account->extensions);
    free(account->password);
    free(account->user);
    free(account);
}
