/* MurmurHash2 with the seed that Kafka's Java clients use to choose partitions
 * (org.apache.kafka.common.utils.Utils.murmur2). Any thread. */
#ifndef PENSTOCK_COMMON_MURMUR2_H
#define PENSTOCK_COMMON_MURMUR2_H

#include <stddef.h>
#include <stdint.h>

uint32_t murmur2(const void *bytes, size_t length);

#endif
