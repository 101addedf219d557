/* Keeps one task for each partition of a copy that this broker leads, and gives each task to the fetcher of
 * its leader at the source.
 *
 * Thread: the mirror's reactor. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_PLAN_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_PLAN_H

#include "broker/services/mirror/mirror.h"

struct mirror_task;

/* Any thread. */
bool mirror_image_has_copy(const struct metadata_image *image);

/* Sets mirror->plan. Fails only with PST_NOMEM. The thread need not run. */
MUST_CHECK enum pst_status mirror_plan_new(struct mirror *mirror);
/* Plans for a new mirror->image. `before` is the previous image, or NULL. */
void mirror_plan_image(struct mirror *mirror, const struct metadata_image *before);
/* Ends the requests and timers, and begins to store the last notes. */
void mirror_plan_stop(struct mirror *mirror);
/* Frees the tasks, once no work is pending. `arg` is the mirror. */
void mirror_plan_clear(void *arg);
/* Any thread, after the reactor has stopped. */
void mirror_plan_free(struct mirror *mirror);

#endif
