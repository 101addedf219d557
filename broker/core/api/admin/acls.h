/* What the dispatcher needs to know about CreateAcls before it forwards the request. Thread: loop. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_ACLS_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_ACLS_H

#include "broker/core/request/call.h"

/* Returns true for a CreateAcls request with a deny that matches nothing. Kafka's controllers would accept
 * it, so the handler must refuse it. */
bool creation_has_flawed_deny(struct call *call);

#endif
