/* Reads the source's ACLs and SCRAM users, so that the status can name those that this cluster lacks.
 * The mirror never copies them, because the source's administrator does not rule this cluster. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_ACCESS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_ACCESS_H

#include "broker/services/mirror/mirror.h"
#include "common/arena.h"

struct describe_log_dirs_response;

/* Sets the response's fields for WantsSourceAccess, with data in the arena. The caller has checked DESCRIBE
 * on the cluster. Waits a few seconds at most. Thread: any but the mirror's. */
void mirror_access_describe(struct mirror *mirror, struct arena *arena,
                            struct describe_log_dirs_response *ret);

#endif
