/* The settings of dead letters, which Kafka stores with their topic or group since 4.4. That place is the
 * setting's home. Older controllers refuse the names there.
 *
 * A request therefore writes the extra setting (extra_configs.h), in one step with the note about its user.
 * From share.version 2 on, which older controllers and brokers cannot have, one broker then copies the value
 * to its home (reconfig/home_copier.h). The extra setting stays, for its notes.
 * Nothing is copied the other way, so a value in the extra setting has passed Penstock's checks.
 *
 * The home decides, except while a change is on its way there. EXTRA_NOTE_COPIED tells the two apart: it has
 * the value that was in both places last. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CONFIG_HOME_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CONFIG_HOME_H

#include "common/str.h"

#define HOME_SHARE_VERSION 2
#define HOME_NOT_COPIED    "(pending)" /* an EXTRA_NOTE_COPIED that equals no valid value */

struct config_places { /* a null string: not set */
    struct str home;
    struct str extra;
    struct str copied;
    bool has_homes; /* the cluster has HOME_SHARE_VERSION */
};

/* Returns the value that counts, or a null string. */
struct str config_places_value(const struct config_places *places);
/* Returns what the home has once the copier has finished, or a null string. */
struct str config_places_due_home(const struct config_places *places);
/* Returns the EXTRA_NOTE_COPIED that a change of the extra setting must write with it, or a null string. */
struct str config_places_change_note(const struct config_places *places);

/* A step writes one resource. A request may overtake a step, and its value still wins. The exception is
 * HOME_DROP_EXTRA: of two changes within that moment, the one made through a Kafka node wins. */
enum home_step {
    HOME_SETTLED,
    HOME_WRITE_HOME, /* the home gets the extra value, or loses its own */
    HOME_WRITE_NOTE, /* the note gets the value of the home */
    HOME_DROP_EXTRA, /* a Kafka node has changed the home; the extra setting and the note are deleted */
};

enum home_step config_places_next_step(const struct config_places *places);

#endif
