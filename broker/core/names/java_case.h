/* Case conversion as Java does it for the English locale. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_NAMES_JAVA_CASE_H
#define PENSTOCK_BROKER_CORE_NAMES_JAVA_CASE_H

#include "common/buf.h"
#include "common/status.h"

#include <stdbool.h>

/* Appends `text` in upper or lower case. About a hundred letters become several letters in upper case;
 * only the sharp s is converted that way here. Returns PST_INVALID if `text` is not UTF-8, PST_FULL,
 * PST_NOMEM, or PST_NOT_FOUND if the system lacks the C.UTF-8 locale, whose tables are used. */
MUST_CHECK enum pst_status java_change_case(struct str text, bool upper, struct buf *to);

#endif
