#include "tests/sim/broker/losses.h"

#include "protocol/ops/losses.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/power_cut.h"
#include "tests/sim/broker/scratch.h"
#include "tests/sim/broker/settings.h"

#include <inttypes.h>

static struct cluster_losses report;

static bool is_partition_synced(struct str partition)
{
    return run->syncs_everything || str_starts_with(partition, topic_names[TOPIC_SYNCED]) ||
           str_starts_with(partition, SCRATCH_TOPIC);
}

bool losses_read(struct client *client)
{
    report = (struct cluster_losses){.sender = &client->sender, .arena = client->arena};
    if (!succeeded("DescribeLogDirs", cluster_losses_add(&report, BROKER_ID)))
        return false;
    for (size_t i = 0; i < report.count; i++) {
        const struct describe_log_dirs_response_loss *loss = report.at[i].facts;
        bool is_of_share_state = str_starts_with(loss->cause, "share");

        if (is_partition_synced(loss->partition))
            finding("false loss", "the broker reports %.*s for %.*s, which is synced",
                    STR_FORMAT(loss->cause), STR_FORMAT(loss->partition));
        if (is_of_share_state ? !power_cut_has_ever_hit(STR_LITERAL("__share_group_state-0"))
                              : !power_cut_has_hit(loss->partition))
            finding("false loss", "the broker reports %.*s for %.*s, which has lost nothing",
                    STR_FORMAT(loss->cause), STR_FORMAT(loss->partition));
        REACHED(losses_reported);
    }
    return true;
}

static const struct describe_log_dirs_response_loss *loss_from(size_t index, unsigned topic, int64_t offset)
{
    const struct describe_log_dirs_response_loss *loss = report.at[index].facts;

    return str_starts_with(loss->partition, topic_names[topic]) && loss->first_offset <= offset ? loss : NULL;
}

bool losses_cover(unsigned topic, int64_t offset)
{
    for (size_t i = 0; i < report.count; i++) {
        const struct describe_log_dirs_response_loss *loss = loss_from(i, topic, offset);

        if (loss != NULL && (loss->end_offset < 0 || offset < loss->end_offset))
            return true;
    }
    return false;
}

void losses_check_survivor(unsigned topic, int64_t offset)
{
    if (offset >= 0 && losses_cover(topic, offset))
        finding("false loss", "the broker reports offset %" PRId64 " of %s as lost, and serves it", offset,
                topic_names[topic]);
}

bool losses_dismiss(struct client *client)
{
    int32_t broker;

    (void)client;
    if (!succeeded("dismissing losses", cluster_losses_dismiss(&report, &broker)))
        return false;
    if (!disk_was_full_since(NEVER)) /* each start reports a loss again until there is room for its gap */
        power_cut_forget();
    return true;
}
