/* Shared by options.c, which stores the values, and options_set.c, which parses them. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_OPTIONS_INTERNAL_H
#define PENSTOCK_BROKER_CORE_OPTIONS_OPTIONS_INTERNAL_H

#include "broker/core/options/options.h"

/* Both take ownership of a string value, even on failure. */
void options_store(struct broker_options *options, const struct option_row *row, union option_value value);
MUST_CHECK enum pst_status options_store_of_listener(struct broker_options *options, const char *key,
                                                     const struct option_row *row, union option_value value);

/* Stores a copy of `text` as the key's struct written_text. NULL removes the entry. */
MUST_CHECK enum pst_status options_keep_written(struct broker_options *options, const char *key,
                                                const char *text);
void options_mark_set(struct broker_options *options, const struct option_row *row, bool set);

#endif
