/* Tells a promotion which settings of the copies are only defaults of the source, and what this broker's
 * defaults are. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_INHERITED_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_INHERITED_H

#include "broker/services/mirror/topic_calls.h"

/* Fills in MirrorDefaults and MirrorInherited, whose strings point into the arena and the image. Returns
 * false if memory runs out. Thread: a worker; it waits for the control thread. */
MUST_CHECK bool mirror_describe_inherited(const struct api_env *api, const struct metadata_image *image,
                                          struct arena *arena, struct describe_log_dirs_response *response);

#endif
