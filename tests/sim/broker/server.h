/* Starts and stops the whole broker, as the daemon's main function does. Thread: the first of the life. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_SERVER_H
#define PENSTOCK_TESTS_SIM_BROKER_SERVER_H

#include <stdbool.h>
#include <stdint.h>

/* A failure is a finding, also on a full disk. */
void server_start(void);
/* Truncates the open log of a topic that nobody is writing to, moving or deleting. */
bool server_truncate(const char *topic, int64_t offset);
void server_stop(void);

#endif
