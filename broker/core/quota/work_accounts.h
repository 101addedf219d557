/* The work that one shared thread does for each user: the user's turn, and the charge to the user's quota
 * request_percentage. Thread: the one that owns the table. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_WORK_ACCOUNTS_H
#define PENSTOCK_BROKER_CORE_QUOTA_WORK_ACCOUNTS_H

#include "broker/core/log/files/disk_backlog.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/os/work_step.h"

struct principal;
struct quota_client;
struct quotas;

struct work_account {
    unsigned suspended_readers; /* see batch_reader_suspend */
    unsigned share_sessions;    /* the user's open ones */
    int64_t share_state_bytes;  /* see served_group_charge */
    int64_t paused_until_us;    /* monotonic; the user has exceeded the quota until then */
    int64_t used_us;            /* counts up; the owner may raise it */

    /* for the thread's scheduler; the lists begin empty, and must end so */
    struct list link;
    struct list ready;
    struct work_step step;
    uint64_t turn;
    struct disk_pause disk_pause; /* if the work appends records */

    /* private */
    unsigned references;
    struct hashmap *table;
    struct quota_client *quota; /* with a principal, the cache of quotas_client */
    struct quotas *quotas;
    struct principal *principal;
    struct str client_id;
    size_t name_length;
    char name[];
};

static inline struct str work_account_name(const struct work_account *account)
{
    return str_of_bytes(account->name, account->name_length);
}

/* Finds or creates an account in the table, and returns a reference. Returns NULL if out of memory. */
struct work_account *work_account_get(struct hashmap *table, struct str name);
void work_account_unref(struct work_account *account); /* accepts NULL */
/* Sets the limits to which later work is charged, and takes its own reference. NULL: there are none. */
void work_account_set_quota(struct work_account *account, struct quota_client *quota);
/* Instead of that, for work without a connection: looks up the user's limits at each charge. Only the first
 * call has an effect. It copies the user, and borrows the rest. Returns false if out of memory. */
MUST_CHECK bool work_account_set_user(struct work_account *account, struct quotas *quotas,
                                      const struct principal *user, struct str client_id);
/* Charges the thread's time, and pauses the account if that exceeds the quota. */
void work_account_charge(struct work_account *account, int64_t now_us, int64_t used_us);

#endif
