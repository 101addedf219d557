/* Starts and stops the whole broker, as the daemon's main function does. Thread: the first of the life. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_SERVER_H
#define PENSTOCK_TESTS_SIM_BROKER_SERVER_H

#include <stdbool.h>

/* Returns false if the disk is full, and an earlier life has had to draw on the reserve, which is small on
 * this disk. Any other failure is a finding. */
bool server_start(const char *root);
void server_stop(void);

#endif
