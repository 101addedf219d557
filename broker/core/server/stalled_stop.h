/* Saves what it can when the broker must stop while a disk does not respond.
 *
 * Any thread may hang on that disk, so the parts cannot be stopped in order, and no log can be closed. The
 * next start recovers the logs as after a crash. Thread: main. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_STALLED_STOP_H
#define PENSTOCK_BROKER_CORE_SERVER_STALLED_STOP_H

struct socket_server;

/* Stops serving clients, syncs the other directories, and flushes the services. Each wait has a deadline. It
 * frees nothing, and the process must end afterwards. */
void stop_beside_stalled_disk(struct socket_server *network);

#endif
