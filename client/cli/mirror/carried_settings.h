/* Gives the chosen topics and all groups the settings that the brokers have seen at the source, and warns of
 * each one that this cluster does not take. The view must have asked for the settings. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_CARRIED_SETTINGS_H
#define PENSTOCK_CLIENT_CLI_MIRROR_CARRIED_SETTINGS_H

#include "client/cli/mirror/mirror_view.h"

/* Only warns, and changes nothing. */
enum view_outcome carried_settings_check(const struct cli *cli, struct mirror_view *view);
/* The topics must be ready for producers: a copy cannot have a link, so a filtered topic is promoted together
 * with its link. The call can be repeated. */
enum view_outcome carried_settings_apply(const struct cli *cli, struct mirror_view *view);

#endif
