/* The operator's steps on topics and settings. Each returns whether the broker has confirmed it. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_ADMIN_H
#define PENSTOCK_TESTS_SIM_BROKER_ADMIN_H

#include "tests/sim/broker/client.h"

/* Creates the client's topic with random settings, unless it exists. */
bool create_topic(struct client *client);
bool change_setting(struct client *client);
bool pause_or_resume_cleanup(struct client *client);
/* Sets a disk limit below the size of the records, checks what it deletes, and may remove it again. */
bool change_disk_limit(struct client *client);
bool delete_records(struct client *client);
/* Starts to move the topic, or a coordinator's, if the broker has two directories. */
bool move_log(struct client *client);

/* These three are for topics whose settings the model does not follow. A NULL key ends the list. */
struct fixed_config {
    const char *key, *value;
};
bool create_fixed_topic(struct client *client, const char *name, const struct fixed_config *configs);
bool set_fixed_config(struct client *client, const char *topic, struct fixed_config config);
bool read_fixed_config(struct client *client, const char *topic, const char *key, struct str *ret_value);

/* Sometimes adds, changes or removes log.cleanup.policy in the file of a broker that is about to start.
 * Returns the value, or NULL without such a line. */
const char *edit_default_policy(struct dice *dice);

#endif
