/* The table of services, and the calls that need no running broker. Thread: main. */
#ifndef PENSTOCK_BROKER_SERVICES_H
#define PENSTOCK_BROKER_SERVICES_H

#include "broker/core/service/service.h"

extern const struct service_row service_table[];

/* These work as options_check and options_check_stores do, for the core and all services. */
MUST_CHECK enum pst_status node_check_options(const struct broker_options *options, struct buf *messages);
MUST_CHECK enum pst_status node_check_files(const struct broker_options *options, struct buf *messages);

/* Call services_stop_node after a failure too. */
MUST_CHECK enum pst_status services_start_node(const struct broker_options *options, const char *default_dir,
                                               struct buf *messages);
void services_stop_node(void);

#endif
