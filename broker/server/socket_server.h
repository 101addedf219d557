/* The loops, and the listeners that bring them connections.
 *
 * Opened before any data is (a port in use must not cost a recovery), started when there is something to
 * serve. Threads: the one that starts and stops the broker; network_adjust: control. */
#ifndef PENSTOCK_BROKER_SERVER_SOCKET_SERVER_H
#define PENSTOCK_BROKER_SERVER_SOCKET_SERVER_H

#include "broker/net/heap_trim.h"
#include "broker/net/listener.h"
#include "broker/net/loop.h"
#include "broker/options/listeners.h"
#include "broker/options/options.h"
#include "broker/request/session.h"

#include <pthread.h>

#define LOOPS_MAX 256u /* of num.network.threads */

struct network {
    struct api_env *api;
    struct listener_addresses listen;
    struct listener_addresses advertised; /* ports that were 0 are filled in by network_start */
    struct listener_context contexts[LISTENERS_MAX];
    struct listener *listeners[LISTENERS_MAX];
    struct admission *admission;
    char *overrides;               /* as admission has them */
    struct handshakes *handshakes; /* NULL: no listener encrypts */
    struct frame_memory frame_memory;
    struct heap_trim heap_trim;
    struct loop *loops[LOOPS_MAX];
    struct api_loop *api_loops[LOOPS_MAX];
    unsigned loop_count;
    unsigned loops_started;
    pthread_mutex_t lock; /* loops_started and stopping, once started */
    bool stopping;
};

/* Takes the addresses; connections are refused.  Otherwise *messages says what is wrong and what to do. */
MUST_CHECK enum pst_status network_open(struct network *network, struct api_env *api, struct buf *messages);
/* The address clients are told may hold port 0 until here: it becomes the real one. */
void network_fill_ports(struct network *network);
/* From here on connections wait for network_start; may be called again.  In a cluster not before we can
 * serve: refused, clients and other brokers turn to the others at once.  *messages as above. */
MUST_CHECK enum pst_status network_listen(struct network *network, struct buf *messages);
MUST_CHECK enum pst_status network_start(struct network *network);
/* A socket that speaks to the broker as a client of this principal would; close it.  -1: out of descriptors
 * or memory.  Any thread. */
int network_connect_inside(struct network *network, struct principal *principal);
/* How many loops have been started: network->loops[0] and so on.  Any thread. */
unsigned network_loops(struct network *network);
/* What clients of one listener have sent and got.  Any thread. */
struct loop_traffic network_traffic(struct network *network, unsigned listener);
/* Of clients, by all listeners.  Any thread. */
int64_t network_connections(const struct network *network);
/* Takes over num.network.threads and the limits of connections.  With fewer threads than before the surplus
 * ones keep the connections they have and get no new ones. */
void network_adjust(struct network *network);
/* Connections are closed, loops end; mail may still be posted to them. */
void network_stop(struct network *network);
/* Frees everything.  Nobody may post mail to the loops any more. */
void network_close(struct network *network);

#endif
