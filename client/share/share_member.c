/* The share consumer's membership. Thread: the reactor's. */
#include "client/share/share_client.h"

#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/share_group_heartbeat.h"

#define EPOCH_LEAVE (-1)

struct share_beat {
    struct request request;
    struct pst_share_consumer *consumer;
    int32_t epoch;
    bool has_topics;
};

static bool fill_share_beat(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct share_beat *beat = CONTAINER_OF(request, struct share_beat, request);
    const struct share_client_member *member = &beat->consumer->member;
    const char *rack = pst_config_get(beat->consumer->client->config, "client.rack");
    struct share_group_heartbeat_request *it = message;

    (void)version;
    (void)arena;
    it->group_id = str_of(member->coordinator.key);
    it->member_id = str_of(member->id);
    it->member_epoch = beat->epoch;
    if (beat->has_topics) {
        it->rack_id = rack[0] == '\0' ? str_null() : str_of(rack);
        it->subscribed_topic_names = member->topics;
        it->subscribed_topic_names_count = member->topic_count;
    }
    return true;
}

static void take_share_assignment(struct buf *to,
                                  const struct share_group_heartbeat_response_assignment *from)
{
    buf_reset(to);
    for (int32_t i = 0; i < from->topic_partitions_count; i++) {
        for (int32_t k = 0; k < from->topic_partitions[i].partitions_count; k++) {
            const struct share_target target = {from->topic_partitions[i].topic_id,
                                                from->topic_partitions[i].partitions[k]};

            if (target.partition >= 0)
                buf_append(to, &target, sizeof target);
        }
    }
    if (to->length > 0)
        qsort(to->at, to->length / sizeof(struct share_target), sizeof(struct share_target),
              share_target_compare);
}

static void forget_share_membership(struct share_client_member *member)
{
    member->epoch = 0;
    member->heartbeat_at_us = 0;
    buf_reset(&member->assignment);
}

static void report_share_group_error(struct pst_share_consumer *consumer, pst_err_t code, struct str text)
{
    if (code == PST_ERR_UNSUPPORTED || code == KAFKA_UNSUPPORTED_VERSION)
        text = STR_LITERAL("the brokers do not serve share groups; they need the feature share.version=1");
    share_client_report(consumer, code, NULL, text);
}

static void share_beat_failed(const struct share_beat *beat, pst_err_t code, struct str text)
{
    struct pst_share_consumer *consumer = beat->consumer;
    struct share_client_member *member = &consumer->member;

    member->topics_are_new = true; /* so the next response has the assignment, even if this one was lost */
    if (coordinator_is_lost(code)) {
        member->coordinator.node = NULL;
        cluster_refresh(&consumer->client->cluster);
    } else if (beat->epoch > 0 && (code == KAFKA_UNKNOWN_MEMBER_ID || code == KAFKA_FENCED_MEMBER_EPOCH ||
                                   code == KAFKA_GROUP_ID_NOT_FOUND)) {
        forget_share_membership(member);
    } else if (error_action(code) != ERROR_RETRY) {
        report_share_group_error(consumer, code, text);
    }
    member->heartbeat_at_us =
        client_now_us(consumer->client) + config_backoff_us(consumer->client->config, member->failures++);
}

static void on_share_beat_response(struct request *request, pst_err_t code, const char *text,
                                   const void *message)
{
    const struct share_beat *beat = CONTAINER_OF(request, struct share_beat, request);
    const struct share_group_heartbeat_response *response = message;
    struct pst_share_consumer *consumer = beat->consumer;
    struct share_client_member *member = &consumer->member;

    member->is_busy = false;
    if (code == PST_ERR_NONE)
        code = response->error_code;
    if (code == PST_ERR_NONE && beat->epoch != EPOCH_LEAVE) {
        member->failures = 0;
        member->epoch = response->member_epoch;
        member->heartbeat_at_us =
            client_now_us(consumer->client) + response->heartbeat_interval_ms * INT64_C(1000);
        if (member->topics_are_new)
            member->heartbeat_at_us = 0;
        if (response->assignment != NULL)
            take_share_assignment(&member->assignment, response->assignment);
    } else if (beat->epoch == EPOCH_LEAVE && error_action(code) != ERROR_RETRY) {
        member->has_asked = false;
        forget_share_membership(member);
    } else {
        share_beat_failed(beat, code, response == NULL ? str_of(text) : response->error_message);
    }
    share_client_pump_at(consumer, 0);
    share_client_notify(consumer);
}

static void free_share_beat(struct request *request)
{
    free(CONTAINER_OF(request, struct share_beat, request));
}

static void send_share_beat(struct pst_share_consumer *consumer, int32_t epoch)
{
    struct share_client_member *member = &consumer->member;
    struct pst_client *client = consumer->client;
    struct share_beat *beat = calloc(1, sizeof *beat);

    if (beat == NULL) {
        share_client_pump_at(consumer,
                             client_now_us(client) + client_option(client, OPTION_RETRY_MAX) * 1000);
        return;
    }
    *beat = (struct share_beat){.request = {.api_key = API_SHARE_GROUP_HEARTBEAT,
                                            .version_min = 1,
                                            .version_max = 1,
                                            .fill = fill_share_beat,
                                            .on_response = on_share_beat_response,
                                            .free_request = free_share_beat},
                                .consumer = consumer,
                                .epoch = epoch,
                                .has_topics = epoch == 0 || (epoch > 0 && member->topics_are_new)};
    member->topics_are_new = false;
    member->has_asked = member->is_busy = true;
    request_send(client, &beat->request,
                 cluster_channel(&client->cluster, member->coordinator.node, CHANNEL_CONTROL),
                 &consumer->in_flight, client_option(client, OPTION_REQUEST_TIMEOUT));
}

/* A member that does not poll leaves, because it may be the only one that has some partitions. */
void share_client_member_pump(struct pst_share_consumer *consumer)
{
    struct share_client_member *member = &consumer->member;
    int64_t now_us = client_now_us(consumer->client);
    bool stays = !consumer->is_closing && !pst_err_is_fatal(consumer->failure.code) &&
                 member->topic_count > 0 && now_us < consumer->poll_by_us;

    if (member->is_busy || (!stays && !member->has_asked))
        return;
    if (member->coordinator.node == NULL) {
        coordinator_seek(&member->coordinator);
        if (!member->coordinator.seeking)
            share_client_pump_at(consumer, member->coordinator.seek_at_us);
    } else if (now_us >= member->heartbeat_at_us || (!stays && !member->topics_are_new)) {
        send_share_beat(consumer, stays ? member->epoch : EPOCH_LEAVE);
    } else {
        share_client_pump_at(consumer, member->heartbeat_at_us);
    }
}

static void share_coordinator_found(struct coordinator *coordinator, pst_err_t code, const char *text)
{
    struct pst_share_consumer *consumer =
        CONTAINER_OF(coordinator, struct pst_share_consumer, member.coordinator);

    if (code != PST_ERR_NONE)
        report_share_group_error(consumer, code, str_of(text));
    share_client_notify(consumer); /* an event loop has to poll in an outage too, to stay a member */
    share_client_pump_at(consumer, 0);
}

void share_client_member_init(struct pst_share_consumer *consumer)
{
    struct share_client_member *member = &consumer->member;
    struct uuid id = uuid_random();

    uuid_format(&id, member->id);
    buf_init(&member->assignment, SHARE_LIST_BYTES_MAX);
    member->coordinator = (struct coordinator){.client = consumer->client,
                                               .kind = COORDINATES_GROUP,
                                               .key = pst_config_get(consumer->client->config, "group.id"),
                                               .in_flight = &consumer->in_flight,
                                               .on_response = share_coordinator_found};
}
