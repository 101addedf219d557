/* Names the topics and groups that this cluster has and the source does not show. One that was deleted at the
 * source looks like one that is hidden from the mirror's user, so nothing is deleted. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_ONLY_HERE_H
#define PENSTOCK_CLIENT_CLI_MIRROR_ONLY_HERE_H

#include "client/cli/mirror/mirror_view.h"

/* The view must have asked for the settings, and have a planner. A failure is a warning too. */
void only_here_warn(const struct cli *cli, const struct mirror_view *view);

#endif
