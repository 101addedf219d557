/* Notices new key stores and trust stores of the controller's listeners, and decides when the controller
 * restarts to load them. README.md gives the reasons. Thread: the supervisor's; the calls may block. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_RENEWAL_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_RENEWAL_H

#include "broker/core/options/cluster_options.h"
#include "broker/core/security/node_certificate.h"
#include "common/os/conditions.h"

#define RENEWAL_TURN_MS   60000 /* from one node's restart to the next one's */
#define RENEWAL_WINDOW_MS 6000  /* a restart begins only in this first part of a turn */

struct renewal_listener {
    struct listener_address address;
    struct listener_tls last_seen; /* accepted or refused */
    struct tls_context *accepted;  /* NULL if the stores could not be read at the start */
    struct node_certificate_use use;
    bool is_refused;
    struct condition refusal;
    int64_t retry_at_s; /* when a refused certificate becomes valid, or 0 */
};

struct renewal { /* begins zeroed; all fields are private */
    struct renewal_listener at[LISTENERS_MAX];
    unsigned count;
    struct controller_addresses controllers;
    int32_t node_id;
};

/* Notes the present stores. Returns PST_NOMEM, or PST_INVALID with a reason in `messages`. Call renewal_close
 * after a failure too. */
MUST_CHECK enum pst_status renewal_open(struct renewal *renewal, const struct broker_options *options,
                                        struct buf *messages);
void renewal_close(struct renewal *renewal);

/* Returns true if a store has changed and the controller can use it. `options` then has its new values. A
 * change that the controller cannot use is logged once. */
bool renewal_poll(struct renewal *renewal, struct broker_options *options);
/* Returns whether the controller may restart now. The stores have changed `waited_us` ago. */
bool renewal_may_restart(const struct renewal *renewal, int64_t waited_us);
/* Returns whether a restart of this node may begin at this time of the wall clock. Any thread. */
bool renewal_is_turn(const struct controller_addresses *controllers, int32_t node_id, int64_t wall_ms);

#endif
