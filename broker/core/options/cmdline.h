/* The daemon's command line. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_CMDLINE_H
#define PENSTOCK_BROKER_CORE_OPTIONS_CMDLINE_H

#include "broker/core/options/options.h"

enum cmdline_action {
    CMDLINE_RUN,
    CMDLINE_CHECK,  /* --check-config */
    CMDLINE_SAMPLE, /* --sample-config */
    CMDLINE_HELP,
    CMDLINE_VERSION,
    CMDLINE_ERROR,      /* `messages` has the reason */
    CMDLINE_LACKS_FILE, /* likewise, but a later start may succeed, because an agent can still write the file
                         */
};

/* Reads -c FILE, --set KEY=VALUE and, with --environment, the variables into `options`, which the caller
 * has initialised. A reload calls it again. */
enum cmdline_action cmdline_read(int argc, char **argv, struct broker_options *options, struct buf *messages);

/* Appends the resolved path of each -c FILE as a line. */
void cmdline_list_files(int argc, char **argv, struct buf *to);

extern const char cmdline_help[];

#endif
