#include "client/cli/cluster/partition_figures.h"

#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/records/ranges.h"

/* A client that reaches only its bootstrap address must not wait for every broker. */
#define SLOW_LEADERS_MAX 2

/* `ranges` is room for all rows. Returns false if the leader has not responded. */
static bool survey_records(const struct layout *layout, int32_t leader, struct record_range *ranges,
                           struct partition_figures *figures)
{
    struct cli_sender sender = cli_sender_of(layout->cli, FIGURES_TIMEOUT_MS);
    size_t count = 0;

    sender.repeats_all = true;
    for (const struct layout_row *row = layout->rows; row < layout->rows + layout->row_count; row++)
        if (row->info->leader == leader)
            ranges[count++] = (struct record_range){str_of(row->topic), row->info->partition, leader, -1};
    ranges_list(&(struct records_client){&sender.base, layout->arena}, ranges, count);
    for (size_t i = 0; i < layout->row_count; i++) {
        if (layout->rows[i].info->leader == leader) {
            figures[i].records = range_count(ranges, ranges->end);
            ranges++;
        }
    }
    return sender.error.code == 0;
}

static void survey_sizes(const struct layout *layout, int32_t leader, struct partition_figures *figures)
{
    const struct pst_log_dirs *found;

    if (pst_describe_log_dirs(layout->cli->client, leader, FIGURES_TIMEOUT_MS, &found, NULL) != 0)
        return;
    for (size_t i = 0; i < found->count; i++) {
        for (size_t k = 0; k < found->dirs[i].replica_count; k++) {
            const struct pst_replica_size *replica = &found->dirs[i].replicas[k];
            const struct layout_row *row = layout_find(layout, replica->topic, replica->partition);

            if (row != NULL && row->info->leader == leader && !replica->future)
                figures[row - layout->rows].bytes = replica->size_bytes;
        }
    }
    pst_result_free(found);
}

const struct partition_figures *partition_figures_fetch(const struct layout *layout)
{
    struct partition_figures *figures = layout_array(layout, layout->row_count, sizeof *figures);
    struct record_range *ranges = layout_array(layout, layout->row_count, sizeof *ranges);
    int32_t *asked = layout_array(layout, layout->row_count, sizeof *asked);
    size_t asked_count = 0;
    int slow_count = 0;

    for (size_t i = 0; i < layout->row_count; i++)
        figures[i] = (struct partition_figures){-1, -1};
    for (size_t i = 0; i < layout->row_count && slow_count < SLOW_LEADERS_MAX; i++) {
        int32_t leader = layout->rows[i].info->leader;

        if (leader < 0 || broker_ids_has((struct broker_ids){asked, asked_count}, leader))
            continue;
        asked[asked_count++] = leader;
        if (survey_records(layout, leader, ranges, figures))
            survey_sizes(layout, leader, figures);
        else
            slow_count++;
    }
    return figures;
}
