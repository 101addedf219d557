/* Audit lines for the requests that change the metadata.
 *
 * The lines are derived from a request and its response, so they are the same whether this broker or a
 * controller made the change. Thread: the one that currently owns the call. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_CHANGE_LOG_H
#define PENSTOCK_BROKER_CORE_REQUEST_CHANGE_LOG_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"

/* Logs the changes that `response` confirms. The call's row has API_FORWARDED. */
void change_log_response(const struct call *call, const void *response);
/* Logs the settings of a resource that was altered, without sensitive values. */
void change_log_configs(const struct call *call, const struct metadata_altered_resource *resource);
/* Logs a topic that a Metadata request has auto-created. */
void change_log_auto_created(const struct call *call, struct str topic);

#endif
