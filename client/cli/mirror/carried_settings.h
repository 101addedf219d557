/* Gives the chosen topics and all groups the settings that the brokers have seen at the source, and warns of
 * each one that this cluster does not take. The view must have asked for the settings. Main thread.
 *
 * `is_current` means that the source has shown its settings to this run of the command. Otherwise a filtered
 * topic may have been stopped or changed there, and so stays stopped, and the groups' dead letters are
 * paused. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_CARRIED_SETTINGS_H
#define PENSTOCK_CLIENT_CLI_MIRROR_CARRIED_SETTINGS_H

#include "client/cli/mirror/mirror_view.h"

/* Only warns, and changes nothing. */
enum view_outcome carried_settings_check(const struct cli *cli, struct mirror_view *view, bool is_current);
/* The topics must be ready for producers: a copy cannot have a link, so a filtered topic is promoted together
 * with its link. The call can be repeated. */
enum view_outcome carried_settings_apply(const struct cli *cli, struct mirror_view *view, bool is_current);

#endif
