/* An LD_PRELOAD shim that lowers the replication factor of new topics to 1. librdkafka's tests request
 * three replicas for some topics, but there is only one broker. The rest of the request is unchanged. */
#include <dlfcn.h>
#include <stddef.h>

typedef struct rd_kafka_NewTopic_s rd_kafka_NewTopic_t;

rd_kafka_NewTopic_t *rd_kafka_NewTopic_new(const char *topic, int partitions, int replication_factor,
                                           char *error, size_t error_size);

rd_kafka_NewTopic_t *rd_kafka_NewTopic_new(const char *topic, int partitions, int replication_factor,
                                           char *error, size_t error_size)
{
    rd_kafka_NewTopic_t *(*real)(const char *, int, int, char *, size_t);

    *(void **)&real = dlsym(RTLD_NEXT, "rd_kafka_NewTopic_new");
    return real(topic, partitions, replication_factor > 1 ? 1 : replication_factor, error, error_size);
}
