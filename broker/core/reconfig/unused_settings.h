/* Removes the extra settings of groups that are gone, and lets idle groups make room (group/idle_groups.h).
 *
 * A user may give a group its settings before the group exists. So the group's coordinator first notes that
 * the group is missing (EXTRA_NOTE_UNUSED), and removes the settings once every check for
 * offsets.retention.minutes has found it missing. When the table is crowded, the settings of the longest
 * missing or idle groups go too. An idle group is evicted first, so that it never runs without its settings.
 * It has a note as well, because changing a value removes the note and so counts as a use.
 *
 * The checks are offsets.retention.check.interval.ms apart, or a second while the room shrinks quickly. They
 * wait for the group threads, so they have a thread of their own, which starts when there are groups or such
 * settings. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_UNUSED_SETTINGS_H
#define PENSTOCK_BROKER_CORE_RECONFIG_UNUSED_SETTINGS_H

#include "broker/core/group/idle_groups.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/workers.h"

struct unused_settings_env {
    const struct clock *clock;
    const struct broker_options *options;
    struct metadata *metadata;
    struct workers *control;
    struct idle_groups_env idle;
};

struct unused_settings { /* begins zeroed; all fields are private */
    struct workers *thread;
    int64_t next_check_us;
    int64_t next_early_check_us;
    /* The lowest values since the last check */
    unsigned least_settings;
    int64_t least_streams_excess;
    _Atomic bool is_busy;
    _Atomic bool has_more; /* the last check has left work for the next */
};

/* Starts a check if one is due. Thread: main. */
void unused_settings_tick(struct unused_settings *sweep, const struct unused_settings_env *env);
/* Ends the thread. Call it while the group coordinator and the control thread run. Thread: main. */
void unused_settings_stop(struct unused_settings *sweep);

#endif
