/* Refuses the options, settings and records that need a service which this build lacks.
 * Thread: any, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_SERVICE_MISSING_SERVICES_H
#define PENSTOCK_BROKER_CORE_SERVICE_MISSING_SERVICES_H

#include "broker/core/service/service.h"

struct arena;
struct metadata_altered_resource;

/* These three append a line "error: ..." when they fail. The first fails with PST_INVALID, and the others
 * with PST_UNSUPPORTED. */
MUST_CHECK enum pst_status missing_services_check_options(const struct service_row *rows,
                                                          const struct broker_options *options,
                                                          struct buf *messages);
/* Call it before the logs are loaded. In a cluster, another broker can give a topic such a setting later, so
 * this function also sets the hooks that refuse that topic's records. Thread: control. */
MUST_CHECK enum pst_status missing_services_check_topics(struct api_env *api, struct buf *messages);
/* Call it once the logs are loaded. */
MUST_CHECK enum pst_status missing_services_check_logs(const struct api_env *api, struct buf *messages);

/* Sets the resource's error if one of the topic's new settings needs a missing service. */
void missing_services_check_change(const struct api_env *api, struct arena *arena,
                                   struct metadata_altered_resource *topic);

#endif
