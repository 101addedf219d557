#include "broker/core/txn/logged_producers.h"

#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "common/hashmap.h"

#include <stdlib.h>

struct logged_producers {
    struct hashmap *epochs; /* the bytes of a producer id to its malloc'ed int16_t */
    int64_t highest_id;
    enum pst_status status;
};

static int16_t *find_logged_epoch(const struct logged_producers *logged, int64_t producer_id)
{
    return hashmap_get(logged->epochs, str_of_bytes(&producer_id, sizeof producer_id));
}

static enum pst_status note_logged_epoch(struct logged_producers *logged, const struct log_producer *producer)
{
    int16_t *epoch = find_logged_epoch(logged, producer->producer_id);

    if (epoch == NULL) {
        struct str key = str_of_bytes(&producer->producer_id, sizeof producer->producer_id);

        epoch = calloc(1, sizeof *epoch);
        if (epoch == NULL || hashmap_put(logged->epochs, key, epoch) != PST_OK) {
            free(epoch);
            return PST_NOMEM;
        }
    }
    if (producer->producer_epoch > *epoch)
        *epoch = producer->producer_epoch;
    return PST_OK;
}

static void read_logged_producers(struct partition *partition, void *arg)
{
    struct logged_producers *logged = arg;
    struct log_producer *producers = NULL;
    unsigned count = 0;

    if (partition_producers(partition, &producers, &count) == PST_NOMEM)
        logged->status = PST_NOMEM;
    for (unsigned i = 0; i < count && logged->status == PST_OK; i++) {
        const struct log_producer *producer = &producers[i];

        if (producer->producer_id > logged->highest_id && producer->producer_id <= PRODUCER_ID_OWN_MASK)
            logged->highest_id = producer->producer_id;
        if (producer->coordinator_epoch >= 0 || producer->txn_first_offset >= 0)
            logged->status = note_logged_epoch(logged, producer);
    }
    free(producers);
}

enum pst_status logged_producers_read(struct partition_table *partition_table, struct logged_producers **ret)
{
    struct logged_producers *logged = calloc(1, sizeof *logged);

    if (logged == NULL)
        return PST_NOMEM;
    logged->highest_id = -1;
    logged->epochs = hashmap_new();
    logged->status = logged->epochs == NULL ? PST_NOMEM : PST_OK;
    partition_table_each(partition_table, read_logged_producers, logged);
    if (logged->status != PST_OK) {
        logged_producers_free(logged);
        return PST_NOMEM;
    }
    *ret = logged;
    return PST_OK;
}

void logged_producers_free(struct logged_producers *logged)
{
    if (logged == NULL)
        return;
    hashmap_free_with_values(logged->epochs);
    free(logged);
}

int64_t logged_producers_highest_id(const struct logged_producers *logged)
{
    return logged->highest_id;
}

int16_t logged_producers_epoch(const struct logged_producers *logged, int64_t producer_id)
{
    const int16_t *epoch = logged == NULL ? NULL : find_logged_epoch(logged, producer_id);

    return epoch == NULL ? -1 : *epoch;
}
