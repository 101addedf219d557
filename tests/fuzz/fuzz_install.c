/* Batches that a client installs in a closed topic. The broker must answer, serve the topic once it is open,
 * and start again on that directory.
 *
 * Input: an int16 start offset, and parts, each with the batches of one request. */
#include "broker/broker_internal.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/net/listener.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/talk.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/fetch.h"
#include "msg/incremental_alter_configs.h"
#include "msg/produce.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RESOURCE_TOPIC 2
#define REQUESTS_MAX   8

static struct broker *start_broker(const char *root)
{
    static const char *const settings[][2] = {{"listeners", "PLAINTEXT://127.0.0.1:0"},
                                              {"penstock.http.listener", ""},
                                              {"num.network.threads", "1"},
                                              {"num.io.threads", "2"}};
    static struct broker_options options;
    struct broker *broker;
    struct buf messages;

    buf_init(&messages, 4096);
    if (options.listeners == NULL) {
        logger_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
        BUG_ON(options_init(&options) != PST_OK);
        for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
            BUG_ON(options_set(&options, settings[i][0], settings[i][1], "fuzz", &messages) != PST_OK);
    }
    BUG_ON(options_set(&options, "log.dirs", root, "fuzz", &messages) != PST_OK);
    BUG_ON(broker_start(&options, &broker, &messages) != PST_OK);
    buf_free(&messages);
    return broker;
}

static void set_undelete_state(struct talk *talk, const char *state)
{
    struct incremental_alter_configs_request_alterable_config config = {
        .name = STR_LITERAL("penstock.undelete"), .value = str_of(state)};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = RESOURCE_TOPIC,
        .resource_name = STR_LITERAL("topic"),
        .configs = &config,
        .configs_count = 1};

    talk_round_trip(
        talk, API_INCREMENTAL_ALTER_CONFIGS, 1,
        &(struct incremental_alter_configs_request){.resources = &resource, .resources_count = 1});
}

static void fetch_from(struct talk *talk, int64_t offset)
{
    struct fetch_request_partition partition;
    struct fetch_request_topic topic = {
        .topic = STR_LITERAL("topic"), .partitions = &partition, .partitions_count = 1};
    struct fetch_request request;

    message_init(&fetch_request_partition_schema, &partition);
    partition.fetch_offset = offset;
    partition.partition_max_bytes = 1 << 20;
    message_init(&fetch_request_schema, &request);
    request.isolation_level = 1;
    request.topics = &topic;
    request.topics_count = 1;
    (void)talk_ask(talk, API_FETCH, 4, &request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    struct produce_request request = {
        .acks = -1, .timeout_ms = 60000, .install.start_offset = (int16_t)wire_read_u16(&reader)};
    char *root = fuzz_temp_dir(), folder[PATH_MAX];
    struct broker *broker = start_broker(root);
    struct talk talk = talk_open(listener_port(broker->network.listeners[0]));
    const char *reason;
    struct str part;

    talk_create_topic(&talk);
    set_undelete_state(&talk, "filling");
    snprintf(folder, sizeof folder, "%s/topic-0", root);
    BUG_ON(partition_metadata_load(folder, &request.install.topic_id, &reason) != PST_OK);
    talk_round_trip(&talk, API_PRODUCE, 13, &request); /* the partition takes batches */
    for (unsigned i = 0; i < REQUESTS_MAX && fuzz_next_part(&reader, &part); i++) {
        uint8_t *bytes = malloc(part.length + 1);

        BUG_ON(bytes == NULL);
        memcpy(bytes, part.at, part.length);
        fuzz_seal_batches(bytes, part.length);
        request.install.batches = str_of_bytes(bytes, part.length);
        (void)talk_ask(&talk, API_PRODUCE, 13, &request);
        free(bytes);
    }
    set_undelete_state(&talk, "done");
    fetch_from(&talk, request.install.start_offset);
    close(talk.fd);
    broker_tick(broker);
    BUG_ON(broker_stop(broker) != PST_OK || broker_stop(start_broker(root)) != PST_OK);
    temp_dir_remove(root);
    return 0;
}
