/* /api/v1/overview, /series and /dirs: is it well? */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_OVERVIEW_H
#define PENSTOCK_BROKER_ADMIN_REST_API_OVERVIEW_H

#include "broker/http/http_call.h"

void answer_overview(struct http_call *call);
void answer_series(struct http_call *call);
void answer_dirs(struct http_call *call);

#endif
