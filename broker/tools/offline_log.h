/* How commands open a log without a broker. */
#ifndef PENSTOCK_BROKER_TOOLS_OFFLINE_LOG_H
#define PENSTOCK_BROKER_TOOLS_OFFLINE_LOG_H

#include "broker/core/log/log.h"

/* The broker's defaults for the settings that affect recovery; the other limits are disabled. */
extern const struct log_config offline_log_config;

#endif
