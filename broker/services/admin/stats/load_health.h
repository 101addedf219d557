/* The health checks of this broker that need its time series or the figures of its process.
 *
 * Thread: any that may block briefly. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_LOAD_HEALTH_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_LOAD_HEALTH_H

#include <stdint.h>

struct node_health;
struct series;

struct descriptor_use {
    int64_t count; /* including sockets; -1: not known */
    int64_t limit; /* -1: none, or not known */
};

struct descriptor_use descriptors_in_use(void);

/* `series` may be NULL. */
void load_health_read(struct series *series, struct node_health *health);

#endif
