/* Rules that involve more than one option: contradictions, addresses, directories and listener protocols.
 * The same rules apply at startup, to --check-config, to SIGHUP and to dynamic configs. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_OPTION_RULES_H
#define PENSTOCK_BROKER_CORE_RECONFIG_OPTION_RULES_H

#include "broker/core/options/options.h"

#define LOG_DIRS_MAX 64u

/* Fails with PST_INVALID and a line "error: ..." for each reason, or with PST_IO if only the users' directory
 * cannot be read. On success `messages` may have "warning:
 * ..." lines. Opens neither files nor ports. */
MUST_CHECK enum pst_status options_check(const struct broker_options *options, struct buf *messages);

/* Checks that the keys and certificates named by valid options are usable. Reads files. */
MUST_CHECK enum pst_status options_check_stores(const struct broker_options *options, struct buf *messages);

/* Checks a value for cordoned.log.dirs, which must be "*" or a subset of log.dirs. */
MUST_CHECK enum pst_status options_check_cordoned(const struct broker_options *options, struct str value,
                                                  struct buf *reason);

/* A constraint between two options: `lesser` times `factor` must not exceed `greater`. */
struct option_order {
    const char *lesser;
    const char *greater;
    int64_t factor;
    bool apart; /* the two must not be equal either */
};

/* Returns the first violated constraint, or NULL. Skips a pair of values that `file` has too, because
 * options_check has accepted it. */
const struct option_order *options_find_contradiction(const struct broker_options *options,
                                                      const struct broker_options *file);
/* Appends a message such as "a (5) must not be above b (3)". */
void option_order_explain(const struct option_order *order, const struct broker_options *options,
                          struct buf *out);

struct listener_addresses;
/* Parses the address of an HTTP listener; a bare HOST:PORT means http://. Fails like listeners_parse, or with
 * PST_NOMEM. */
MUST_CHECK enum pst_status options_http_listener(const char *text, struct listener_addresses *ret,
                                                 struct buf *reason);

/* Loads the certificates of these listeners, and checks that they have not expired. */
MUST_CHECK enum pst_status options_check_certificates(const struct broker_options *options,
                                                      const struct listener_addresses *listeners,
                                                      bool with_peers, struct buf *messages);

#endif
