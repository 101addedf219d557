#include "protocol/ops/losses.h"

#include "common/json/json_writer.h"
#include "protocol/api.h"

#include "msg/alter_replica_log_dirs.h"

#include <inttypes.h>
#include <stdio.h>

#define LOSSES_DESCRIBE_VERSION 3 /* the first with a top-level error */
#define LOSSES_DISMISS_VERSION  2 /* the first with tags */
#define LOSSES_DIGEST_MASK      ((UINT64_C(1) << 4 * (LOSSES_DIGEST_BYTES - 1)) - 1)

static bool append_losses(struct cluster_losses *losses, int32_t broker,
                          const struct describe_log_dirs_response *response)
{
    size_t count = losses->count;
    struct reported_loss *all;

    for (int32_t i = 0; i < response->results_count; i++)
        count += (size_t)response->results[i].losses_count;
    if (count == losses->count)
        return true;
    all = arena_array(losses->arena, count, sizeof *all);
    if (all == NULL)
        return false;
    if (losses->count > 0)
        memcpy(all, losses->at, losses->count * sizeof *all);
    losses->at = all;
    for (int32_t i = 0; i < response->results_count; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results[i];

        for (int32_t k = 0; k < dir->losses_count; k++)
            all[losses->count++] = (struct reported_loss){broker, dir->log_dir, &dir->losses[k]};
    }
    return true;
}

enum kafka_error cluster_losses_add(struct cluster_losses *losses, int32_t broker)
{
    struct describe_log_dirs_request no_topics = {0};
    struct describe_log_dirs_response response = {0};
    const struct outgoing_request outgoing = {.broker = broker,
                                              .api_key = API_DESCRIBE_LOG_DIRS,
                                              .version = LOSSES_DESCRIBE_VERSION,
                                              .request = &no_topics,
                                              .response = &response,
                                              .arena = losses->arena};
    enum kafka_error error = losses->sender->send(losses->sender, &outgoing);

    if (error == KAFKA_NONE)
        error = response.error_code;
    return error != KAFKA_NONE || append_losses(losses, broker, &response) ? error
                                                                           : KAFKA_UNKNOWN_SERVER_ERROR;
}

/* The ids are random, so their sum serves as a hash. */
const char *cluster_losses_digest(const struct cluster_losses *losses, char to[LOSSES_DIGEST_BYTES])
{
    uint64_t sum = 0;

    for (size_t i = 0; i < losses->count; i++)
        sum += (uint64_t)losses->at[i].facts->id;
    snprintf(to, LOSSES_DIGEST_BYTES, "%0*" PRIx64, LOSSES_DIGEST_BYTES - 1, sum & LOSSES_DIGEST_MASK);
    return to;
}

/* All `count` losses belong to one broker. */
static enum kafka_error dismiss_at_broker(const struct cluster_losses *losses,
                                          const struct reported_loss *first, size_t count)
{
    struct alter_replica_log_dirs_request request = {.dismiss_losses =
                                                         arena_array(losses->arena, count, sizeof(int64_t)),
                                                     .dismiss_losses_count = (int32_t)count};
    struct alter_replica_log_dirs_response response = {0};
    const struct outgoing_request outgoing = {.broker = first->broker,
                                              .api_key = API_ALTER_REPLICA_LOG_DIRS,
                                              .version = LOSSES_DISMISS_VERSION,
                                              .request = &request,
                                              .response = &response,
                                              .arena = losses->arena};
    enum kafka_error error;

    if (request.dismiss_losses == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    for (size_t i = 0; i < count; i++)
        request.dismiss_losses[i] = first[i].facts->id;
    error = losses->sender->send(losses->sender, &outgoing);
    if (error != KAFKA_NONE)
        return error;
    if (response.dismissed < 0) /* Kafka's response has no error code of its own */
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    return response.is_dismissal_incomplete ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_NONE;
}

enum kafka_error cluster_losses_dismiss(const struct cluster_losses *losses, int32_t *ret_broker)
{
    enum kafka_error first_error = KAFKA_NONE;

    for (size_t from = 0, end = 0; from < losses->count; from = end) {
        enum kafka_error error;

        while (end < losses->count && losses->at[end].broker == losses->at[from].broker)
            end++;
        error = dismiss_at_broker(losses, &losses->at[from], end - from);
        if (first_error == KAFKA_NONE) {
            first_error = error;
            *ret_broker = losses->at[from].broker;
        }
    }
    return first_error;
}

void reported_loss_put_json(struct buf *to, const struct reported_loss *loss)
{
    const struct describe_log_dirs_response_loss *facts = loss->facts;
    const char *dash =
        facts->partition.length == 0 ? NULL : memrchr(facts->partition.at, '-', facts->partition.length);
    struct str topic = str_null();
    int64_t partition = -1;

    if (dash != NULL) {
        topic = str_of_bytes(facts->partition.at, (size_t)(dash - facts->partition.at));
        str_parse_i64(str_of_bytes(dash + 1, facts->partition.length - topic.length - 1), &partition);
    }
    json_put_text(to, "cause", facts->cause);
    json_put_text(to, "topic", topic);
    json_put_known(to, "partition", partition);
    json_put_known(to, "first_offset", facts->first_offset);
    json_put_known(to, "end_offset", facts->end_offset);
    json_put_number(to, "time_ms", facts->time_ms);
    json_put_text(to, "reason", facts->reason);
    json_put_number(to, "node", loss->broker);
    json_put_text(to, "dir", loss->dir);
}
