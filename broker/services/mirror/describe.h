/* Tells the commands and the other brokers about this broker's part of the mirror: DescribeLogDirs with
 * WantsMirror, which needs DESCRIBE on the cluster. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_DESCRIBE_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_DESCRIBE_H

struct call;

/* The hook describe_mirror. It also responds on a broker without a mirror. Thread: a worker. */
void mirror_describe(struct call *call);

#endif
