/* libpenstock: a client library for Penstock, Apache Kafka and other brokers that implement the Kafka
 * protocol.
 *
 * Objects.  A client (struct pst_client) owns one background thread, its connections and a metadata cache.
 * Producers and consumers are created from a client and must be freed before it.  Clients share no state,
 * so a process can have any number of them.
 *
 * Threads.  Any number of threads may call the functions of a client or a producer at the same time.  Only
 * one thread at a time may use a consumer.  A config has no lock of its own.  The library's threads block
 * all signals.
 *
 * Callbacks.  Delivery and event callbacks run on the client's background thread.  They may call pst_produce,
 * which never blocks there, the pst_consumer_mark functions, pst_message_release, pst_result_free and the
 * statistics functions.  A function that would wait for that client returns PST_ERR_INVALID_ARGUMENT there,
 * and one that would free the client, or one of its producers or consumers, does nothing.  Rebalance and
 * commit callbacks run on your own thread, and may block.
 *
 * Event loops.  With pst_producer_fd, pst_consumer_fd or pst_share_fd and timeouts of 0, producers and
 * consumers never wait for a broker or a name lookup, only for a turn of the background thread.  Use
 * pst_consumer_commit_async to commit, and flush or close before you free.  pst_produce_wait,
 * pst_consumer_committed and the functions of admin.h have to wait, so give them another thread.
 *
 * Processes.  A client works only in the process that created it.  Its threads do not exist in a child
 * that is forked later (daemon() also forks).  In the child, calls fail with PST_ERR_CLOSED and the free
 * functions do nothing, but the child can create a new client.  For that, fork() waits until the
 * library's running lookups of host names and steps of a login have ended, but for at most a second.
 *
 * Errors.  A function that can fail returns a pst_err_t: 0, a Kafka error code (positive, or -1), or one
 * of the PST_ERR_* codes in errors.h.  If the `error` argument is not NULL, it receives the code and a
 * message on failure, and is unchanged on success.  Output arguments (`ret`, `ret_...`) are set only on
 * success, unless the function says otherwise.
 *
 * Initialising structs.  Zero does not always mean "unset": 0 is a valid partition and a valid offset.  If
 * a struct has a PST_..._INIT macro, start from that macro, which selects the defaults.  A struct that is
 * all zeros is rejected or has no effect.
 *
 * Units.  A name ends in its unit, such as _ms or _bytes.  Timestamps are milliseconds since 1970-01-01
 * UTC.  A timeout of 0 means "do not wait", and PST_TIMEOUT_INFINITE waits without a limit.  Strings are
 * UTF-8 and NUL-terminated. */
#ifndef PENSTOCK_PENSTOCK_H
#define PENSTOCK_PENSTOCK_H

#include "admin.h"
#include "client.h"
#include "consumer.h"
#include "errors.h"
#include "producer.h"
#include "share.h"

#endif
