/* The caller's end of a transfer, and the rate limits. */
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/store/store_internal.h"

#include <poll.h>

#define BURST_MS          100
#define RATE_CHECK_MS     100
#define PIECES_PER_SECOND 20

int64_t store_now_ms(void)
{
    return clock_monotonic_us(&real_clock) / 1000;
}

bool store_sleep(struct store *store, int64_t duration_ms)
{
    struct pollfd cancel = {.fd = store->cancel_fd, .events = POLLIN};

    poll(&cancel, 1, (int)duration_ms);
    return !store->is_cancelled;
}

void store_set_rates(struct store *store, int64_t upload_rate, int64_t download_rate)
{
    store->up.rate = max_i64(upload_rate, 1);
    store->down.rate = max_i64(download_rate, 1);
}

size_t store_piece_bytes(const struct store_flow *flow, int64_t wanted_bytes)
{
    int64_t allowed = min_i64(flow->rate / PIECES_PER_SECOND + 1, STORE_PIECE_BYTES);

    return (size_t)min_i64(wanted_bytes, allowed);
}

enum pst_status store_pace(struct store *store, struct store_flow *flow, size_t bytes,
                           struct store_error *error)
{
    int64_t rate = flow->rate;
    int32_t wait_ms = 0;

    flow->bytes += bytes;
    if (rate != INT64_MAX) {
        pthread_mutex_lock(&store->lock);
        token_bucket_take(&flow->tokens, (double)rate, BURST_MS, (double)bytes, false, store_now_ms(),
                          &wait_ms);
        pthread_mutex_unlock(&store->lock);
    }
    while (wait_ms > 0 && flow->rate == rate && store_sleep(store, min_i64(wait_ms, RATE_CHECK_MS)))
        wait_ms -= RATE_CHECK_MS;
    return store->is_cancelled ? store_fail_with(error, PST_CLOSED) : PST_OK;
}

int64_t store_body_bytes(const struct store_body *body)
{
    return body->file_bytes + (int64_t)body->tail.length;
}

enum pst_status store_body_read(const struct store_body *body, int64_t position, void *to, size_t length,
                                struct store_error *error)
{
    int64_t from_file = min_i64(max_i64(body->file_bytes - position, 0), (int64_t)length);
    size_t from_tail = length - (size_t)from_file;
    enum pst_status status = file_read_exactly(body->fd, to, (size_t)from_file, body->position + position);

    if (body->is_withdrawn != NULL && *body->is_withdrawn)
        return store_fail_with(error, PST_CLOSED);
    if (status != PST_OK)
        return store_fail(error, status, "check the local disk", "the local file %s",
                          status == PST_CORRUPT ? "is too short" : "cannot be read");
    if (from_tail > 0)
        memcpy((char *)to + from_file, body->tail.at + (position + from_file - body->file_bytes), from_tail);
    return PST_OK;
}

enum pst_status store_body_check(const struct store_body *body, uint32_t crc, struct store_error *error)
{
    if (!body->has_crc || body->crc == crc)
        return PST_OK;
    return store_fail(error, PST_CORRUPT, "check the local disk",
                      "the local file has changed since it was verified");
}

enum pst_status store_download_append(struct store *store, struct store_download *download, struct str bytes,
                                      struct store_error *error)
{
    if (download->buf != NULL) {
        buf_append_str(download->buf, bytes);
        if (download->buf->status != PST_OK)
            return store_fail_with(error, download->buf->status);
    } else if (download->fd >= 0) {
        enum pst_status status = file_write_all(store->files, download->fd, bytes.at, bytes.length,
                                                download->fd_position + download->received_bytes);

        if (status != PST_OK)
            return store_fail(error, status, "check the local disk and its free space",
                              "the local file cannot be written: %s", pst_status_text(status));
    }
    download->crc = crc32c(download->crc, bytes.at, bytes.length);
    download->received_bytes += (int64_t)bytes.length;
    return PST_OK;
}

void store_download_rewind(struct store_download *download)
{
    if (download->buf != NULL)
        download->buf->length -= (size_t)download->received_bytes;
    download->received_bytes = 0;
    download->crc = 0;
}
