/* Sends dead letters back to their topic, for `penstock redrive` and the JSON API; see README.md.
 * Thread: any that may block. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_REDRIVE_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_REDRIVE_H

#include "protocol/ops/redrive/redrive_types.h"

/* Returns false after a failure. The counts in *ret are valid in any case. */
bool redrive_run(const struct redrive_host *host, const struct redrive_options *options,
                 struct redrive_result *ret);

#define REDRIVE_DONE_BYTES 48
/* Returns what a failed run has done, such as "had sent 3 back", in `to`, or NULL if that is nothing. */
const char *redrive_describe_done(const struct redrive_options *options, const struct redrive_result *result,
                                  char to[REDRIVE_DONE_BYTES]);

/* Writes the counts of a filter, if there is one, into an open JSON object. */
void redrive_put_left_out(const struct redrive_options *options, const struct redrive_result *result,
                          struct buf *to);

/* Parses "stop", "send" or "skip". */
bool redrive_doubt_parse(struct str text, enum redrive_doubt *ret);
/* Parses PARTITION:OFFSET. */
bool letter_position_parse(struct str text, struct letter_position *ret);
struct str letter_position_format(const struct redrive_item *item, char to[LETTER_POSITION_BYTES]);
void letter_positions_sort(struct letter_position *positions, size_t count);
const char *redrive_state_name(enum redrive_state state);
/* Writes the fields of an item into an open JSON object. */
void redrive_item_put(const struct redrive_item *item, struct buf *to);

#endif
