#include "broker/core/quota/work_accounts.h"

#include "broker/core/quota/quotas.h"

#include <stdlib.h>

struct work_account *work_account_get(struct hashmap *table, struct str name)
{
    struct work_account *account = hashmap_get(table, name);

    if (account == NULL) {
        account = calloc(1, sizeof *account + name.length);
        if (account == NULL || hashmap_put(table, name, account) != PST_OK) {
            free(account);
            return NULL;
        }
        account->table = table;
        account->name_length = name.length;
        memcpy(account->name, name.at, name.length);
        list_init(&account->link);
        list_init(&account->ready);
    }
    account->references++;
    return account;
}

void work_account_unref(struct work_account *account)
{
    if (account == NULL || --account->references > 0)
        return;
    hashmap_remove(account->table, str_of_bytes(account->name, account->name_length));
    quota_client_unref(account->quota);
    principal_unref(account->principal);
    free(account);
}

void work_account_set_quota(struct work_account *account, struct quota_client *quota)
{
    if (account->quota == quota)
        return;
    quota_client_unref(account->quota);
    account->quota = quota == NULL ? NULL : quota_client_ref(quota);
    if (quota == NULL || !quota_client_is_limited(quota, QUOTA_REQUEST))
        account->paused_until_us = 0;
}

bool work_account_set_user(struct work_account *account, struct quotas *quotas, const struct principal *user,
                           struct str client_id)
{
    if (account->principal == NULL) {
        account->principal = principal_new(user->type, user->name, user->host);
        account->quotas = quotas;
        account->client_id = client_id;
    }
    return account->principal != NULL;
}

/* Returns the limits, borrowed from the account, or NULL. */
static struct quota_client *quota_of_account(struct work_account *account)
{
    struct quota_client *client;

    if (account->principal == NULL)
        return account->quota;
    if (!quotas_limit_clients(account->quotas))
        return NULL;
    client = quotas_client(account->quotas, &account->quota, account->principal, account->client_id);
    quota_client_unref(client);
    return client;
}

void work_account_charge(struct work_account *account, int64_t now_us, int64_t used_us)
{
    struct quota_client *quota = quota_of_account(account);
    int32_t wait_ms;

    account->used_us += used_us;
    if (quota == NULL || !quota_client_is_limited(quota, QUOTA_REQUEST))
        return;
    wait_ms = quota_client_use(quota, QUOTA_REQUEST, used_us);
    if (wait_ms <= 0)
        return;
    quota_client_note_wait(quota, QUOTA_REQUEST, wait_ms);
    account->paused_until_us = now_us + wait_ms * INT64_C(1000);
}
