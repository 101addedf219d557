#include "client/cli/core/queue_warnings.h"

#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/queue/queue_types.h"

static bool is_part_of_queue(const struct cli *cli, const char *topic, struct str queue)
{
    const struct pst_resource resource = {PST_RESOURCE_TOPIC, topic};
    char mark[QUIET_SETTING_BYTES];

    return queue.length > 0 &&
           str_equal_text(queue, setting_fetch_quietly(cli, resource, QUEUE_TOPIC_SETTING, mark));
}

void warn_of_queue_part(const struct cli *cli, const char *name)
{
    struct str queue = queue_name_of_topic(str_of(name));

    if (is_part_of_queue(cli, name, queue))
        cli_error(cli,
                  "warning: %s is part of the queue %.*s, so the broker may refuse this change; use penstock "
                  "queues purge, discard or delete",
                  name, STR_FORMAT(queue));
}

void warn_of_queue_reset(const struct cli *cli, const char *group)
{
    if (is_part_of_queue(cli, group, str_of(group)))
        cli_error(cli,
                  "warning: %s is a queue, so a reset skips the jobs before the new offsets, and runs all "
                  "later ones, even those that are finished or dead; to give up the waiting jobs, use "
                  "`penstock queues purge %s`",
                  group, group);
}

void warn_of_queue_record_deletion(const struct cli *cli, const char *topic)
{
    struct str name = str_of(topic), queue = queue_name_of_topic(name);
    bool is_delayed = queue_topic_is_named(queue, QUEUE_DELAYED, name);

    if (!queue_topic_is_named(queue, QUEUE_DEAD, name) && is_part_of_queue(cli, topic, queue))
        cli_error(
            cli,
            "warning: %.*s is a queue, and any unfinished jobs among the deleted records never run%s; to "
            "give up jobs, use `penstock queues purge %.*s`",
            STR_FORMAT(queue), is_delayed ? "" : ", but leave dead letters without bodies",
            STR_FORMAT(queue));
}

void warn_of_redrive_offset_deletion(const struct cli *cli, const char *group)
{
    struct str queue = part_owner_name(PART_QUEUE_REDRIVES, str_of(group));
    char room[PART_NAME_BYTES];

    if (!str_is_null(queue) &&
        is_part_of_queue(cli, part_name_in(PART_QUEUE_DEAD, queue, room, sizeof room).at, queue))
        cli_error(cli,
                  "warning: without these offsets, the queue %.*s forgets which dead letters were sent back "
                  "or discarded, and its next redrive runs them again",
                  STR_FORMAT(queue));
}
