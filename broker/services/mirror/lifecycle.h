/* Starts and stops the mirror's thread and its parts. Thread: main or control. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_LIFECYCLE_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_LIFECYCLE_H

#include "broker/services/mirror/mirror.h"

/* Starts the thread, which does nothing before mirror_follow. A problem with the source's file appends a line
 * to `messages`, which may be NULL without a source. */
MUST_CHECK enum pst_status mirror_new(const struct api_env *api, struct buf *messages, struct mirror **ret);
/* Makes the mirror take the newest metadata. Never blocks. */
void mirror_follow(struct mirror *mirror);
/* Ends all requests to the source, and all writes. Blocks. */
void mirror_stop(struct mirror *mirror);
void mirror_free(struct mirror *mirror);

#endif
