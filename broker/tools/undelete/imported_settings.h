/* The settings of a topic that penstock undelete brings back. Main thread only. The functions block, and
 * return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_IMPORTED_SETTINGS_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_IMPORTED_SETTINGS_H

#include "broker/tools/undelete/topic_import.h"

/* Refuses an import that would repeat records, or whose source is an unfinished import. Changes nothing. */
bool imported_settings_check(const struct topic_import *import, bool topic_exists);
/* Creates or changes the topic, so that it accepts and keeps every record as it was. */
bool imported_settings_begin(const struct topic_import *import, bool topic_exists);
/* Applies the old settings, and prints those that it leaves to the operator. */
bool imported_settings_finish(struct topic_import *import);

#endif
