/* A copy of a listener's TLS settings, with the state of the files behind them.  Comparing two copies tells
 * whether a context has to be made anew.
 *
 * Thread: its owner; listener_tls_read: control, or the one that starts the broker. */
#ifndef PENSTOCK_BROKER_OPTIONS_LISTENER_TLS_H
#define PENSTOCK_BROKER_OPTIONS_LISTENER_TLS_H

#include "broker/options/listeners.h"
#include "broker/options/options.h"
#include "common/auth/tls.h"

#include <stdint.h>

/* All zero: there is no such file. */
struct file_look {
    uint64_t device;
    uint64_t inode;
    int64_t bytes;
    int64_t changed_ns;
};

#define LISTENER_TLS_TEXTS 13 /* the strings in struct tls_settings */
#define LISTENER_TLS_FILES 3  /* key store, trust store, CRLs */

struct listener_tls {
    struct tls_settings settings;         /* owns its texts */
    char *references[LISTENER_TLS_TEXTS]; /* "${dir:...}" as it was written; NULL: the text is plain */
    struct written_text *providers;       /* the settings "config.providers..." */
    unsigned provider_count;
    bool any_subject; /* a new certificate may have another one */
    bool any_hosts;
    struct file_look files[LISTENER_TLS_FILES];
};

/* `server`: for the listener itself; otherwise for connections to other nodes' listeners of that name.  Call
 * listener_tls_look next.  PST_NOMEM; PST_INVALID: `reason` names the setting. */
MUST_CHECK enum pst_status listener_tls_read(const struct broker_options *options,
                                             const struct listener_address *listener, bool server,
                                             struct listener_tls *ret, struct buf *reason);
/* Resolves the references of config providers anew and looks at the files.  May block.  PST_NOMEM;
 * PST_INVALID: `reason` names the setting, which is empty then. */
MUST_CHECK enum pst_status listener_tls_look(struct listener_tls *tls, struct buf *reason);
/* Makes a copy with the key store of `keys` and everything else of `trust`, and scans the trust store and the
 * CRLs again.  Results as for listener_tls_look; after a failure *ret is empty. */
MUST_CHECK enum pst_status listener_tls_combine(const struct listener_tls *keys,
                                                const struct listener_tls *trust, struct listener_tls *ret,
                                                struct buf *reason);
void listener_tls_free(struct listener_tls *tls);
MUST_CHECK enum pst_status listener_tls_copy(const struct listener_tls *from,
                                             struct listener_tls *ret);             /* PST_NOMEM */
bool listener_tls_same(const struct listener_tls *a, const struct listener_tls *b); /* texts and files */

/* The listener by whose name this broker connects to controllers, or to other brokers: its name and protocol.
 * PST_INVALID, with the reason appended. */
MUST_CHECK enum pst_status listener_of_peers(const struct broker_options *options, bool controllers,
                                             struct listener_address *ret, struct buf *reason);

#endif
