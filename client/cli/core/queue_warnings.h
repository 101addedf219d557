/* Warns on standard error when a general command can repeat or lose the jobs of a queue.  The functions print
 * nothing for other topics and groups, or if the user may not read the topic's settings.  Main thread; cli
 * must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_QUEUE_WARNINGS_H
#define PENSTOCK_CLIENT_CLI_CORE_QUEUE_WARNINGS_H

#include "client/cli/core/cli.h"

/* For a reset of a share group's offsets in the topic that has the group's name. */
void warn_of_queue_reset(const struct cli *cli, const char *group);
void warn_of_queue_record_deletion(const struct cli *cli, const char *topic);
void warn_of_redrive_offset_deletion(const struct cli *cli, const char *group);
/* For the dry run of a deletion, which cannot ask the broker.  `name` is that of a topic or a group. */
void warn_of_queue_part(const struct cli *cli, const char *name);

#endif
