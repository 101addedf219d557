/* pst_list_offsets would look up each topic again, and retry until every leader has responded.  This file
 * therefore sends its own requests, to the leaders that the layout names. */
#include "client/cli/cluster/partition_figures.h"

#include "client/core/call.h"
#include "msg/list_offsets.h"
#include "protocol/api.h"

#define PARTITIONS_PER_REQUEST 2000
#define SLOW_LEADERS_MAX                                                                                     \
    2 /* a client that reaches only its bootstrap address must not wait for every broker */

struct leader_survey {
    const struct layout *layout;
    struct partition_figures *figures;
    int32_t leader;
    struct list_offsets_request_topic *topics; /* these two have room for one request */
    struct list_offsets_request_partition *partitions;
};

/* Returns NULL unless the broker leads the partition. */
static struct partition_figures *find_led_figures(const struct leader_survey *survey, struct str topic,
                                                  int32_t partition)
{
    const struct layout_row *row = layout_find_str(survey->layout, topic, partition);

    return row == NULL || row->info->leader != survey->leader ? NULL
                                                              : &survey->figures[row - survey->layout->rows];
}

static void take_surveyed_offsets(const struct leader_survey *survey,
                                  const struct list_offsets_response_topic_response *topic, int64_t time)
{
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const struct list_offsets_response_partition_response *from = &topic->partitions[i];
        struct partition_figures *to = find_led_figures(survey, topic->name, from->partition_index);
        struct offset_gaps gaps = offset_gaps_listed(from);

        if (to == NULL || from->error_code != 0)
            continue;
        *(time == PST_TIME_EARLIEST ? &to->start : &to->end) = from->offset;
        if (gaps.count > 0)
            to->gaps = memcpy(layout_array(survey->layout, 1, sizeof gaps), &gaps, sizeof gaps);
    }
}

/* Fills the request from the row *next on. */
static void fill_offsets_request(const struct leader_survey *survey, int64_t time, size_t *next,
                                 struct list_offsets_request *request)
{
    message_init(&list_offsets_request_schema, request);
    request->replica_id = -1;
    request->wants_gaps = time == PST_TIME_LATEST;
    request->topics = survey->topics;
    for (; *next < survey->layout->row_count && request->topics_count < PARTITIONS_PER_REQUEST; ++*next) {
        const struct layout_row *row = &survey->layout->rows[*next];
        struct list_offsets_request_topic *topic = &survey->topics[request->topics_count];

        if (row->info->leader != survey->leader)
            continue;
        topic->name = str_of(row->topic);
        topic->partitions = &survey->partitions[request->topics_count++];
        topic->partitions_count = 1;
        message_init(&list_offsets_request_partition_schema, topic->partitions);
        topic->partitions->partition_index = row->info->partition;
        topic->partitions->timestamp = time;
    }
}

/* Returns false if the leader has not responded. */
static bool survey_offsets(const struct leader_survey *survey, int64_t time)
{
    struct pst_client *client = survey->layout->cli->client;
    struct list_offsets_request request;
    struct client_call call = {.target = CALL_BROKER,
                               .broker = survey->leader,
                               .api_key = API_LIST_OFFSETS,
                               .version_min = 1,
                               .version_max = 9,
                               .request = &request};

    for (size_t next = 0;;) {
        const struct list_offsets_response *response;
        struct reply reply;

        fill_offsets_request(survey, time, &next, &request);
        if (request.topics_count == 0)
            return true;
        call.deadline_us = call_deadline_us(client, FIGURES_TIMEOUT_MS);
        if (call_send(client, &call, &reply, NULL) != 0)
            return false;
        response = reply.message;
        for (int32_t i = 0; i < response->topics_count; i++)
            take_surveyed_offsets(survey, &response->topics[i], time);
        reply_free(&reply);
    }
}

static void survey_sizes(const struct leader_survey *survey)
{
    const struct pst_log_dirs *found;

    if (pst_describe_log_dirs(survey->layout->cli->client, survey->leader, FIGURES_TIMEOUT_MS, &found,
                              NULL) != 0)
        return;
    for (size_t i = 0; i < found->count; i++) {
        for (size_t k = 0; k < found->dirs[i].replica_count; k++) {
            const struct pst_replica_size *replica = &found->dirs[i].replicas[k];
            struct partition_figures *to =
                find_led_figures(survey, str_of(replica->topic), replica->partition);

            if (to != NULL && !replica->future)
                to->bytes = replica->size_bytes;
        }
    }
    pst_result_free(found);
}

const struct partition_figures *partition_figures_fetch(const struct layout *layout, bool with_sizes)
{
    static const struct offset_gaps no_gaps;
    struct leader_survey survey = {
        .layout = layout,
        .figures = layout_array(layout, layout->row_count, sizeof *survey.figures),
        .topics = layout_array(layout, PARTITIONS_PER_REQUEST, sizeof *survey.topics),
        .partitions = layout_array(layout, PARTITIONS_PER_REQUEST, sizeof *survey.partitions)};
    int32_t *asked = layout_array(layout, layout->row_count, sizeof *asked);
    size_t asked_count = 0;
    int slow_count = 0;

    for (size_t i = 0; i < layout->row_count; i++)
        survey.figures[i] = (struct partition_figures){.start = -1, .end = -1, .bytes = -1, .gaps = &no_gaps};
    for (size_t i = 0; i < layout->row_count && slow_count < SLOW_LEADERS_MAX; i++) {
        survey.leader = layout->rows[i].info->leader;
        if (survey.leader < 0 || broker_ids_has((struct broker_ids){asked, asked_count}, survey.leader))
            continue;
        asked[asked_count++] = survey.leader;
        if (!survey_offsets(&survey, PST_TIME_EARLIEST) || !survey_offsets(&survey, PST_TIME_LATEST))
            slow_count++;
        else if (with_sizes)
            survey_sizes(&survey);
    }
    return survey.figures;
}
