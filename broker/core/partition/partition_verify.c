#include "broker/core/partition/partition_verify.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/verify.h"
#include "broker/core/partition/partition_internal.h"

#include <stdlib.h>

static enum pst_status verify_fetched(struct partition *partition, struct log_fetch *fetch)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_verify_slice(log, fetch);
    partition_unpin_log(partition, pin);
    return status;
}

enum pst_status partition_verify(struct partition *partition, struct partition_read *read)
{
    const struct log_fetch wanted = {.offset = read->fetch.offset,
                                     .length_max = read->fetch.length_max,
                                     .first_whole = true,
                                     .slice.fd = -1};
    enum pst_status status;

    read->fetch = wanted;
    status = partition_read(partition, read);
    /* Only a read that has found its records can tell which transaction indexes it needs. */
    for (int warmings = 0; warmings < 2 && status == PST_AGAIN && !read->fetch.is_remote; warmings++) {
        partition_warm(partition, wanted.offset, read->view);
        read->fetch = wanted;
        status = partition_read(partition, read);
    }
    if (status == PST_OK && log_fetch_needs_verifying(&read->fetch))
        status = verify_fetched(partition, &read->fetch);
    if (status != PST_OK)
        read->fetch.slice.length_bytes = 0;
    free(read->fetch.aborted);
    read->fetch.aborted = NULL;
    read->fetch.aborted_count = 0;
    return status;
}

bool partition_awaits_repair(struct partition *partition, int64_t offset)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool awaits = log != NULL && log_awaits_repair(log, offset);

    if (log != NULL)
        partition_unpin_log(partition, pin);
    return awaits;
}

enum pst_status partition_skip_expired(struct partition *partition, int64_t end_offset, int64_t *offset)
{
    struct log_fetch fetch = {.offset = *offset, .end_offset = end_offset};
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    struct log_offsets offsets;
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    offsets = log_offsets(log);
    status = partition_skip_expired_remote(partition, log, &offsets, &fetch);
    if (status == PST_OK)
        status = log_skip_expired(log, &fetch);
    else
        status = PST_BUSY;
    partition_unpin_log(partition, pin);
    *offset = fetch.offset;
    return status;
}

void partition_warm_expiry(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    log_warm_expiry(log, 0, 0);
    partition_unpin_log(partition, pin);
}
