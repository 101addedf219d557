#include "client/cli/core/kafka_advice.h"

/* The first row that matches applies. */
static const struct {
    const char *commands; /* NULL: every command that connects to a broker */
    const char *flags;
    const char *advice;
} equivalents[] = {
    {"consume", "from-beginning", "use -o beginning"},
    {"consume,find,queues", "max-messages", "use -c N"},
    {"consume", "timeout-ms",
     "use -e to exit at the end of the partitions, or --timeout 30s to limit the whole command"},
    {"consume", "include,whitelist", "give a pattern that begins with ^ as the TOPIC, such as '^pay.*'"},
    {"consume", "isolation-level", "only committed records are shown, unless you give --uncommitted"},
    {"consume", "property,formatter-property,formatter,formatter-config",
     "use -K : to print keys, -f FORMAT to print other fields, or -s avro to decode"},
    {"consume", "key-deserializer,value-deserializer", "use -s key=FORMAT or -s value=FORMAT"},
    {"consume,offsets", "partitions", "use -p"},
    {"produce", "property,reader-property,line-reader,reader-config",
     "use -K : to read keys, -f FORMAT to read other fields, -H NAME=VALUE for a header, or -s avro to "
     "encode"},
    {"produce", "compression-codec", "use -z CODEC"},
    {"produce", "request-required-acks", "use -a N"},
    {"produce", "request-timeout-ms", "use -X request.timeout.ms=N"},
    {"produce", "batch-size,max-partition-memory-bytes", "use -X batch.size=N"},
    {"produce", "timeout", "use -X linger.ms=N"},
    {"produce,consume", "partitions,replication-factor",
     "create the topic first, with penstock topics create TOPIC -p N -r N"},
    {"topics", "alter",
     "use penstock topics partitions TOPIC COUNT, or penstock configs set -t TOPIC KEY=VALUE"},
    {"topics",
     "under-replicated-partitions,unavailable-partitions,under-min-isr-partitions,at-min-isr-partitions",
     "use penstock cluster status"},
    {"topics", "topics-with-overrides",
     "use penstock topics describe, which shows each topic's own settings"},
    {"topics", "replica-assignment",
     "create the topic, and then use penstock partitions move TOPIC --replicas ID,..."},
    {"topics,configs", "delete-config", "use penstock configs delete -t TOPIC KEY"},
    {"groups", "group", "give the group as an argument, as in penstock groups describe GROUP"},
    {"groups", "all-groups", "use penstock groups describe without a GROUP"},
    {"groups", "offsets,state", "use penstock groups describe GROUP"},
    {"configs", "alter,add-config",
     "use penstock configs set -t TOPIC KEY=VALUE, or -G GROUP or -n BROKER for -t TOPIC"},
    {"configs", "entity-type,entity-name",
     "use -t TOPIC, -G GROUP or -n BROKER; users and clients have penstock quotas and penstock users"},
    {"configs", "broker", "use -n BROKER"},
    {"configs", "entity-default,broker-defaults", "use -n default"},
    {"configs", "user,client,ip,user-defaults,client-defaults,ip-defaults",
     "use penstock quotas, or penstock users for passwords"},
    {"quotas", "alter,add-config,entity-type,entity-name",
     "use penstock quotas set -u USER KEY=VALUE, or -c CLIENT or -i ADDRESS for -u USER"},
    {"users", "alter,add-config,entity-type,entity-name", "use penstock users create USER"},
    {"quotas", "describe", "use penstock quotas list"},
    {"users", "describe", "use penstock users list"},
    {"acls", "add,allow-principal,operation,cluster,transactional-id",
     "use penstock acls allow USER OPERATION,... RESOURCE NAME, or deny for allow"},
    {"acls", "deny-principal", "use penstock acls deny USER OPERATION,... RESOURCE NAME"},
    {"acls", "remove", "use penstock acls delete USER OPERATION,... RESOURCE NAME"},
    {"acls", "principal", "use penstock acls list USER"},
    {"acls", "allow-host,deny-host", "use --host ADDRESS"},
    {"acls", "resource-pattern-type", "names are literal, unless you give --prefix"},
    {"acls", "producer,idempotent", "use penstock acls allow USER write,create topic NAME"},
    {"acls", "consumer", "use penstock acls allow USER read topic NAME -G GROUP"},
    {"offsets", "topic-partitions", "use penstock offsets TOPIC -p N"},
    {"records", "offset-json-file", "use penstock records delete TOPIC -p PARTITION -o OFFSET"},
    {"partitions", "generate,topics-to-move-json-file,reassignment-json-file,broker-list",
     "use penstock partitions move TOPIC --to ID,..., or penstock partitions rebalance"},
    {"partitions", "verify,list", "use penstock partitions status"},
    {"partitions", "election-type,all-topic-partitions",
     "use penstock partitions elect, with --unclean for an unclean election"},
    {"cluster", "replication", "use penstock cluster quorum"},
    {"transactions", "transactional-id",
     "give the id as an argument, as in penstock transactions describe ID"},
    {"perf", "num-records,messages", "use -c N"},
    {"perf", "record-size", "use -s BYTES"},
    {"perf", "throughput", "use -r N"},
    {"dump", "files", "give the files as arguments"},
    {"dump", "print-data-log,deep-iteration", "use -r"},
    {NULL, "broker-list,bootstrap-servers", "use -b HOST:PORT"},
    {NULL, "zookeeper,bootstrap-controller", "use -b HOST:PORT with the address of a broker"},
    {NULL, "producer.config,consumer.config", "use -F FILE"},
    {NULL, "command-property,producer-property,consumer-property,producer-props", "use -X KEY=VALUE"},
};

const char *kafka_advice_find(const char *command, bool connects, struct str flag)
{
    for (size_t i = 0; i < sizeof equivalents / sizeof equivalents[0]; i++) {
        const char *commands = equivalents[i].commands;

        if ((commands == NULL ? connects : str_list_has(str_of(commands), str_of(command))) &&
            str_list_has(str_of(equivalents[i].flags), flag))
            return equivalents[i].advice;
    }
    return NULL;
}
