/* Between options.c, which keeps the values, and options_set.c, which reads them. */
#ifndef PENSTOCK_BROKER_OPTIONS_OPTIONS_INTERNAL_H
#define PENSTOCK_BROKER_OPTIONS_OPTIONS_INTERNAL_H

#include "broker/options/options.h"

/* For both: a text belongs to the options from here on, whatever is returned. */
void options_store(struct broker_options *options, const struct option_row *row, union option_value value);
MUST_CHECK enum pst_status options_store_of_listener(struct broker_options *options, const char *key,
                                                     const struct option_row *row, union option_value value);

/* A copy; NULL: the value is all there is. */
MUST_CHECK enum pst_status options_keep_written(struct broker_options *options, const char *key,
                                                const char *text);
void options_mark_set(struct broker_options *options, const struct option_row *row, bool set);

#endif
