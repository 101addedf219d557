/* For the readers of files, variables and flags, whose values a person has written. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_OPTIONS_SET_H
#define PENSTOCK_BROKER_CORE_OPTIONS_OPTIONS_SET_H

#include "broker/core/options/options.h"

/* Like options_set, but the value may have a unit, and a probable mistake adds a warning. */
MUST_CHECK enum pst_status options_set_written(struct broker_options *options, const char *key,
                                               const char *value, const char *where, struct buf *messages);

#endif
