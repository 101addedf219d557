/* Rules that no single option can check: contradictions, addresses, directories, protocols of listeners.
 *
 * They hold for the start, --check-config, SIGHUP and alterations at run time alike. */
#ifndef PENSTOCK_BROKER_RECONFIG_OPTION_RULES_H
#define PENSTOCK_BROKER_RECONFIG_OPTION_RULES_H

#include "broker/options/options.h"

#define LOG_DIRS_MAX 64u

/* PST_INVALID, with a line "error: ..." for each reason.  PST_OK: there may be lines "warning: ...".  Opens
 * neither files nor ports. */
MUST_CHECK enum pst_status options_check(const struct broker_options *options, struct buf *messages);

/* Whether the keys and certificates can be used that valid options name.  Reads files. */
MUST_CHECK enum pst_status options_check_stores(const struct broker_options *options, struct buf *messages);

/* Whether cordoned.log.dirs may have this value: "*", or some of log.dirs. */
MUST_CHECK enum pst_status options_check_cordoned(const struct broker_options *options, struct str value,
                                                  struct buf *reason);

/* `lesser` times `factor` must not be above `greater`. */
struct option_order {
    const char *lesser;
    const char *greater;
    int64_t factor;
    bool apart; /* nor may they be equal */
};

/* The first pair that is not in order; NULL: all are. */
const struct option_order *options_find_contradiction(const struct broker_options *options);
/* "a (5) must not be above b (3)" */
void option_order_explain(const struct option_order *order, const struct broker_options *options,
                          struct buf *out);

struct listener_addresses;
/* Parses penstock.http.listener; a bare HOST:PORT means http://.  Outcomes as listeners_parse, and PST_NOMEM.
 */
MUST_CHECK enum pst_status options_http_listener(const struct broker_options *options,
                                                 struct listener_addresses *ret, struct buf *reason);

#endif
