#include "protocol/link/exchange.h"

#include "protocol/frame.h"

void exchange_release(struct exchange *exchange)
{
    list_remove(&exchange->link);
    buf_free(&exchange->head);
    exchange->release(exchange);
}

void exchange_settle(struct exchange *exchange, const struct exchange_result *result)
{
    if (exchange->settled)
        return;
    exchange->settled = true;
    exchange->done(exchange, result);
}

void exchanges_move(struct list *from, struct list *to)
{
    while (!list_is_empty(from)) {
        struct list *link = from->next;

        list_remove(link);
        list_push_back(to, link);
    }
}

void exchange_fail(struct exchange *exchange, link_err_t code, const char *text)
{
    struct exchange_result result = {.code = code, .text = text, .version = exchange->version};

    list_remove(&exchange->link); /* done() may fail everything that is in the list */
    exchange_settle(exchange, &result);
    exchange_release(exchange);
}

void exchanges_fail(struct list *from, link_err_t code, const char *text)
{
    struct exchange_result result = {.code = code, .text = text};
    struct list taken, completed;

    /* done() may submit another exchange, which must not fail with these */
    list_init(&taken);
    list_init(&completed);
    exchanges_move(from, &taken);
    while (!list_is_empty(&taken)) {
        struct exchange *exchange = CONTAINER_OF(taken.next, struct exchange, link);

        list_remove(&exchange->link);
        list_push_back(&completed, &exchange->link);
        result.version = exchange->version;
        exchange_settle(exchange, &result);
    }
    /* Release only after every done(): release() may send new requests, which must not overtake retries of
     * these. */
    while (!list_is_empty(&completed))
        exchange_release(CONTAINER_OF(completed.next, struct exchange, link));
}

/* ---- deadlines ---- */

void exchange_postpone(struct exchange *exchange, int64_t by_us)
{
    if (!exchange->keeps_deadline && exchange->deadline_us < INT64_MAX - by_us)
        exchange->deadline_us += by_us;
    exchange->response_by_us += by_us;
}

void exchanges_postpone(struct list *list, int64_t by_us)
{
    LIST_FOR_EACH (link, list)
        exchange_postpone(CONTAINER_OF(link, struct exchange, link), by_us);
}

void exchanges_find_earliest(const struct list *list, int64_t *due_us)
{
    LIST_FOR_EACH (link, list) {
        const struct exchange *exchange = CONTAINER_OF(link, struct exchange, link);
        int64_t mine_us = exchange->settled ? exchange->response_by_us : exchange->deadline_us;

        if (mine_us < *due_us)
            *due_us = mine_us;
    }
}

static struct exchange *find_late(const struct list *list, int64_t now_us)
{
    LIST_FOR_EACH (link, list) {
        struct exchange *exchange = CONTAINER_OF(link, struct exchange, link);

        if (!exchange->settled && now_us >= exchange->deadline_us && exchange->slice_count == 0)
            return exchange;
    }
    return NULL;
}

bool exchanges_expire(struct list *list, int64_t now_us, bool sent, const char *text)
{
    const struct exchange_result result = {.code = LINK_ERR_TIMED_OUT, .text = text};
    struct exchange *late;

    LIST_FOR_EACH (link, list)
        if (sent && now_us >= CONTAINER_OF(link, struct exchange, link)->response_by_us)
            return true;
    while ((late = find_late(list, now_us)) != NULL) { /* done() may have changed the list */
        if (sent)
            exchange_settle(late, &result);
        else
            exchange_fail(late, result.code, result.text);
    }
    return false;
}

/* ---- sending ---- */

enum pst_status exchange_encode(struct exchange *exchange, const char *client_id)
{
    struct request_header header = {.api_key = exchange->api_key,
                                    .api_version = exchange->version,
                                    .correlation_id = exchange->correlation_id,
                                    .client_id = str_of(client_id)};
    struct buf *head = &exchange->head;
    enum pst_status status;

    buf_reset(head);
    buf_put_be32(head, 0);
    request_header_encode(&header, head);
    status = exchange->encode(exchange, exchange->version, head);
    if (status == PST_OK)
        status = head->status;
    if (status != PST_OK)
        return status;
    exchange->total_bytes = head->length;
    for (size_t i = 0; i < exchange->slice_count; i++)
        exchange->total_bytes += exchange->slices[i].length;
    if (exchange->total_bytes - FRAME_PREFIX_BYTES > INT32_MAX)
        return PST_FULL;
    store_be32(head->at, (uint32_t)(exchange->total_bytes - FRAME_PREFIX_BYTES));
    return PST_OK;
}

static int add_piece(struct iovec *iov, int count, const uint8_t *at, size_t length, size_t *skip)
{
    if (*skip >= length) {
        *skip -= length;
        return count;
    }
    if (count < EXCHANGE_IOVECS)
        iov[count] = (struct iovec){(void *)(uintptr_t)(at + *skip), length - *skip};
    *skip = 0;
    return count < EXCHANGE_IOVECS ? count + 1 : count;
}

/* Adds the unsent rest of one exchange, alternating between pieces of the head and slices. */
static int add_exchange(struct iovec *iov, int count, const struct exchange *exchange)
{
    size_t skip = exchange->sent_bytes, from = 0;

    for (size_t i = 0; i < exchange->slice_count && count < EXCHANGE_IOVECS; i++) {
        const struct slice *slice = &exchange->slices[i];

        count = add_piece(iov, count, exchange->head.at + from, slice->position - from, &skip);
        count = add_piece(iov, count, slice->at, slice->length, &skip);
        from = slice->position;
    }
    if (count < EXCHANGE_IOVECS)
        count = add_piece(iov, count, exchange->head.at + from, exchange->head.length - from, &skip);
    return count;
}

int exchanges_gather(const struct list *sending, struct iovec iov[EXCHANGE_IOVECS])
{
    int count = 0;

    LIST_FOR_EACH (link, sending) {
        if (count == EXCHANGE_IOVECS)
            break;
        count = add_exchange(iov, count, CONTAINER_OF(link, struct exchange, link));
    }
    return count;
}

/* Completes one-way requests.  Call this last, because done() and release() may submit and send again. */
static void end_written(struct list *written)
{
    while (!list_is_empty(written)) {
        struct exchange *exchange = CONTAINER_OF(written->next, struct exchange, link);
        struct exchange_result nothing = {.version = exchange->version, .text = ""};

        list_remove(&exchange->link);
        exchange_settle(exchange, &nothing);
        exchange_release(exchange);
    }
}

void exchanges_advance(struct list *sending, struct list *awaiting, size_t sent)
{
    struct list written; /* one-way requests that are completely written */

    list_init(&written);
    while (sent > 0 && !list_is_empty(sending)) {
        struct exchange *exchange = CONTAINER_OF(sending->next, struct exchange, link);
        size_t left = exchange->total_bytes - exchange->sent_bytes;

        if (sent < left) {
            exchange->sent_bytes += sent;
            break;
        }
        sent -= left;
        exchange->sent_bytes = exchange->total_bytes;
        list_remove(&exchange->link);
        list_push_back(exchange->one_way ? &written : awaiting, &exchange->link);
    }
    end_written(&written);
}
