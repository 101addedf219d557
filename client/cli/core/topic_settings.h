/* Reads the settings of many topics.  Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_TOPIC_SETTINGS_H
#define PENSTOCK_CLIENT_CLI_CORE_TOPIC_SETTINGS_H

#include "client/cli/core/cli.h"

/* `settings` is valid during the call.  It has an error code and no values if the broker refused. */
typedef void (*topic_settings_fn)(void *arg, size_t topic_index, const struct pst_resource_configs *settings);

/* Calls fn for each topic, in order.  Returns false after printing an error. */
bool topic_settings_each(const struct cli *cli, const struct pst_topics *topics, topic_settings_fn fn,
                         void *arg);
/* Returns NULL if the setting is missing. */
const struct pst_config_value *topic_settings_find(const struct pst_resource_configs *settings,
                                                   const char *name);
/* Fetches one numeric setting.  Returns false after printing an error. */
bool topic_settings_number(const struct cli *cli, const char *topic, const char *name, int64_t *ret);

#define QUIET_SETTING_BYTES 256

/* Fetches one setting of any resource for a hint or a warning, and prints no error.  Returns `to`, which is
 * empty if the setting has no value or cannot be read. */
const char *setting_fetch_quietly(const struct cli *cli, struct pst_resource resource, const char *name,
                                  char to[QUIET_SETTING_BYTES]);
/* Returns the settings of this broker, or of any broker if the name is empty, or NULL.  Prints no error.  The
 * caller frees them. */
const struct pst_configs *broker_settings_fetch(const struct cli *cli, const char *broker);
/* Whether a topic with these settings has the built-in retention, which keeps records with old timestamps for
 * a week too.  Asks a broker, and returns false if that does not tell. */
bool retention_counts_from_arrival(const struct cli *cli, const struct pst_resource_configs *settings);

#endif
