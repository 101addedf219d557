#include "client/cli/cluster/leaderless.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/core/call.h"
#include "protocol/api.h"
#include "protocol/replica_log.h"

#include "msg/offset_for_leader_epoch.h"

#include <inttypes.h>

#define REPLICA_LOGS_MS 5000 /* for each broker */

struct leaderless_row {
    struct layout_row *row;
    struct replica_report *reports; /* one for each replica, in their order */
};

static const struct {
    const char *name;
    const char *text;
} replica_states[] = {
    [REPLICA_ABSENT] = {"absent", "absent: the broker is down, or cannot use its disk"},
    [REPLICA_SILENT] = {"unknown", "unknown: the broker did not respond, or refused"},
    [REPLICA_UNABLE] = {"unsupported", "unknown: the broker is Apache Kafka"},
    [REPLICA_UNSETTLED] = {"present", NULL},
    [REPLICA_WAITING] = {"present", NULL},
};

/* ---- asking ---- */

/* Each partition is a topic of its own in the request, so its position is that of its row. */
static void fill_replica_request(const struct layout *layout, const struct leaderless_row *rows, size_t count,
                                 struct offset_for_leader_epoch_request *request)
{
    struct offset_for_leader_epoch_request_offset_for_leader_partition *partitions =
        layout_array(layout, count, sizeof *partitions);

    message_init(&offset_for_leader_epoch_request_schema, request);
    request->wants_replica_logs = true;
    request->topics = layout_array(layout, count, sizeof *request->topics);
    request->topics_count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        partitions[i].partition = rows[i].row->info->partition;
        partitions[i].current_leader_epoch = -1;
        request->topics[i] = (struct offset_for_leader_epoch_request_offset_for_leader_topic){
            .topic = str_of(rows[i].row->topic), .partitions = &partitions[i], .partitions_count = 1};
    }
}

static void ask_for_replica_logs(struct pst_client *client, int32_t broker,
                                 struct offset_for_leader_epoch_request *request,
                                 const struct leaderless_row *rows)
{
    const struct client_call call = {.target = CALL_BROKER,
                                     .broker = broker,
                                     .api_key = API_OFFSET_FOR_LEADER_EPOCH,
                                     .version_min = REPLICA_LOG_VERSION,
                                     .version_max = REPLICA_LOG_VERSION,
                                     .request = request,
                                     .deadline_us = call_deadline_us(client, REPLICA_LOGS_MS)};
    struct pst_error error;
    struct reply reply;

    if (call_send(client, &call, &reply, &error) != PST_ERR_NONE)
        return;
    for (int32_t i = 0; i < request->topics_count; i++) {
        for (size_t k = 0; k < rows[i].row->info->replica_count; k++) {
            if (rows[i].reports[k].broker_id == broker)
                replica_report_read(&rows[i].reports[k], reply.message, i, 0);
        }
    }
    reply_free(&reply);
}

static struct leaderless_row new_leaderless_row(const struct layout *layout, struct layout_row *row)
{
    struct replica_report *reports = layout_array(layout, row->info->replica_count, sizeof *reports);

    for (size_t i = 0; i < row->info->replica_count; i++) {
        reports[i].broker_id = row->info->replicas[i];
        reports[i].state =
            layout_broker(layout, reports[i].broker_id) == NULL ? REPLICA_ABSENT : REPLICA_SILENT;
    }
    return (struct leaderless_row){row, reports};
}

/* The controller may then elect the replica whose log is unknown. */
static bool is_incomparable(const struct leaderless_row *one)
{
    bool has_unable = false, has_described = false;

    for (size_t i = 0; i < one->row->info->replica_count; i++) {
        has_unable |= one->reports[i].state == REPLICA_UNABLE;
        has_described |= replica_is_described(&one->reports[i]);
    }
    return has_unable && has_described;
}

static bool are_all_absent(const struct leaderless_row *one)
{
    for (size_t i = 0; i < one->row->info->replica_count; i++) {
        if (one->reports[i].state != REPLICA_ABSENT)
            return false;
    }
    return true;
}

/* ---- printing ---- */

static void put_replica_report(struct buf *json, const struct replica_report *report,
                               const struct replica_report *best)
{
    json_open(json, NULL, '{');
    json_put_number(json, "broker", report->broker_id);
    json_put_text(json, "state", str_of(replica_states[report->state].name));
    if (replica_is_described(report)) {
        json_put_known(json, "last_epoch", replica_log_last_epoch(&report->log));
        json_put_number(json, "end_offset", report->log.end_offset);
        json_put_number(json, "high_watermark", report->log.high_watermark);
        json_put_bool(json, "damaged", report->log.is_damaged);
        json_put_number(json, "truncated", replica_log_surplus(&report->log, &best->log));
    }
    json_close(json, '}');
}

static void print_leaderless_json(const struct leaderless_row *one, const struct replica_report *best)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "topic", str_of(one->row->topic));
    json_put_number(json, "partition", one->row->info->partition);
    json_put_known(json, "leader", -1);
    json_put_known(json, "new_leader", best == NULL || is_incomparable(one) ? -1 : best->broker_id);
    json_open(json, "replicas", '[');
    for (size_t i = 0; i < one->row->info->replica_count; i++)
        put_replica_report(json, &one->reports[i], best);
    json_close(json, ']');
    json_line_end(stdout);
}

static void print_replica_report(const struct replica_report *report, const struct replica_report *best)
{
    const struct replica_log *log = &report->log;
    int64_t surplus;

    printf("  broker %" PRId32 "  ", report->broker_id);
    if (!replica_is_described(report)) {
        printf("%s", replica_states[report->state].text);
        if (best != NULL && report->state != REPLICA_UNABLE)
            printf("; any records that it has from offset %" PRId64 " on would leave the log",
                   best->log.end_offset);
        printf("\n");
        return;
    }
    if (log->epoch_count == 0)
        printf("no records");
    else
        printf("last epoch %" PRId32, replica_log_last_epoch(log));
    printf("  end offset %" PRId64 "  high watermark %" PRId64 "%s", log->end_offset, log->high_watermark,
           log->is_damaged ? "  damaged" : "");
    surplus = replica_log_surplus(log, &best->log);
    if (surplus > 0)
        printf("; its last %" PRId64 " offsets would leave the log", surplus);
    printf("\n");
}

static void print_leaderless_row(const struct cli *cli, const struct leaderless_row *one)
{
    const struct pst_partition_info *info = one->row->info;
    const struct replica_report *best = replica_best(one->reports, (unsigned)info->replica_count, -1);

    if (cli->json) {
        print_leaderless_json(one, best);
        return;
    }
    cli_printf(stdout, "%s %" PRId32 "  no leader -> ", one->row->topic, info->partition);
    if (are_all_absent(one))
        puts("none, because no replica is online");
    else if (best == NULL || is_incomparable(one))
        puts("any replica that is online, which may lack records");
    else
        printf("%" PRId32 ", or a replica with an equal log\n", best->broker_id);
    for (size_t i = 0; i < info->replica_count; i++)
        print_replica_report(&one->reports[i], best);
}

struct leaderless_counts leaderless_print(struct layout *layout)
{
    struct leaderless_row *rows = layout_array(layout, layout->row_count, sizeof *rows);
    struct offset_for_leader_epoch_request request;
    size_t count = 0, incomparable = 0, without_candidate = 0;

    for (size_t i = 0; i < layout->row_count; i++) {
        if (layout->rows[i].is_selected && layout->rows[i].info->leader < 0)
            rows[count++] = new_leaderless_row(layout, &layout->rows[i]);
    }
    fill_replica_request(layout, rows, count, &request);
    for (size_t i = 0; i < layout->cluster->broker_count && count > 0; i++)
        ask_for_replica_logs(layout->cli->client, layout->cluster->brokers[i].id, &request, rows);
    for (size_t i = 0; i < count; i++) {
        print_leaderless_row(layout->cli, &rows[i]);
        if (is_incomparable(&rows[i]))
            incomparable++;
        if (are_all_absent(&rows[i])) {
            rows[i].row->is_selected = false;
            without_candidate++;
        }
    }
    return (struct leaderless_counts){
        .all = count, .incomparable = incomparable, .without_candidate = without_candidate};
}
