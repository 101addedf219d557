/* Checks penstock.apply.file and penstock.create.topics for --check-config, with the functions that
 * check the requests.  It sees neither existing topics nor other nodes.  Thread: main. */
#ifndef PENSTOCK_BROKER_SERVICES_APPLY_FILE_CHECK_H
#define PENSTOCK_BROKER_SERVICES_APPLY_FILE_CHECK_H

#include "common/buf.h"

struct broker_options;

/* Appends a line for each mistake.  Returns PST_INVALID if the file has one; those of the list
 * are warnings. */
MUST_CHECK enum pst_status apply_options_check(const struct broker_options *options, struct buf *messages);
/* Appends each of `lines` to `messages`, as an error of the file. */
void apply_file_complain(const char *path, const struct buf *lines, struct buf *messages);

#endif
