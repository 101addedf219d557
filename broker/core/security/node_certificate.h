/* Predicts whether the other nodes of a cluster accept this node's certificate. It assumes that they have
 * this node's trust store and settings. All nodes often get a new certificate at the same time, so one that
 * the others refuse would stop the whole cluster.
 *
 * Threads: any. The checks block for a few milliseconds. */
#ifndef PENSTOCK_BROKER_CORE_SECURITY_NODE_CERTIFICATE_H
#define PENSTOCK_BROKER_CORE_SECURITY_NODE_CERTIFICATE_H

#include "broker/core/options/listener_tls.h"

/* How the nodes use the certificate of one listener. All fields are zero if they do not use it. */
struct node_certificate_use {
    bool as_server;
    bool as_client;      /* the listener asks the nodes for their certificates */
    bool to_controllers; /* which are Java programs */
    bool in_quorum;      /* this node's controller has other controllers as peers */
    bool has_system_trust;
    char host[LISTENER_HOST_MAX]; /* that the other nodes verify, or "" */
    /* Both are owned. They are NULL unless the certificate gives the node its user for an authorizer. */
    char *super_users;
    char *mapping_rules;
};

/* Returns PST_NOMEM, or PST_INVALID with a reason. Free *ret after a failure too. */
MUST_CHECK enum pst_status node_certificate_use_read(const struct broker_options *options,
                                                     const struct listener_address *listener,
                                                     struct node_certificate_use *ret, struct buf *reason);
void node_certificate_use_free(struct node_certificate_use *use);

/* Returns PST_DENIED with a reason if the nodes would refuse `fresh`, or PST_NOMEM. A flaw that `old` has too
 * does not count, because the other nodes evidently tolerate it. With `peers_have_old_trust`, the trust store
 * of `old` must accept the new certificate as well. */
MUST_CHECK enum pst_status node_certificate_check_renewal(const struct node_certificate_use *use,
                                                          const struct tls_context *old,
                                                          const struct tls_context *fresh,
                                                          bool peers_have_old_trust, struct buf *reason);

/* Checks the stores that the options name, for --check-config. Appends an error for a flaw that the nodes
 * refuse, and returns PST_INVALID. Appends a warning for a flaw that their own settings or an ACL
 * may excuse. */
MUST_CHECK enum pst_status node_certificates_check(const struct broker_options *options,
                                                   struct buf *messages);
/* Logs the errors of that check as a node starts. The node still starts, because the other nodes may have
 * laxer settings than its own. */
void node_certificates_log_refusal(const struct broker_options *options);

#endif
