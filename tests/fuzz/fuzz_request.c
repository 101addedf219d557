/* Arbitrary frames, and unframed bytes, sent to a running broker. Every response must be well-formed, and
 * the broker must survive and stop cleanly.
 *
 * Input: one byte. If bit 0 is set, the rest is sent unchanged. Otherwise the rest is parts, each a frame
 * without its length. The broker has the topic "topic" with two partitions. */
#include "broker/broker_internal.h"
#include "broker/core/net/listener.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/talk.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <unistd.h>

#define INPUTS_PER_BROKER 200u

static struct broker *broker;
static struct broker_options options;
static char *root;
static unsigned inputs;

static void set(const char *key, const char *value)
{
    struct buf messages;

    buf_init(&messages, 4096);
    BUG_ON(options_set(&options, key, value, "fuzz", &messages) != PST_OK);
    buf_free(&messages);
}

static void start(void)
{
    struct buf messages;
    struct talk talk;

    root = fuzz_temp_dir();
    if (options.listeners == NULL) {
        logger_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
        BUG_ON(options_init(&options) != PST_OK);
        set("listeners", "PLAINTEXT://127.0.0.1:0");
        set("penstock.http.listener", "");
        set("auto.create.topics.enable", "false");
        set("num.network.threads", "1");
        set("num.io.threads", "2");
        set("offsets.topic.num.partitions", "1");
        set("group.initial.rebalance.delay.ms", "0");
    }
    set("log.dirs", root);
    buf_init(&messages, 4096);
    BUG_ON(broker_start(&options, &broker, &messages) != PST_OK);
    buf_free(&messages);
    talk = talk_open(listener_port(broker->network.listeners[0]));
    talk_create_topic(&talk);
    close(talk.fd);
    inputs = 0;
}

static void stop(void)
{
    BUG_ON(broker_stop(broker) != PST_OK);
    broker = NULL;
    temp_dir_remove(root);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    bool raw = (wire_read_u8(&reader) & 1) != 0;
    struct talk talk;
    struct str frame;

    if (broker == NULL)
        start();
    talk = talk_open(listener_port(broker->network.listeners[0]));
    if (raw)
        talk_send_bytes(&talk, reader.at, wire_left(&reader));
    while (!raw && fuzz_next_part(&reader, &frame) && talk_send_frame(&talk, frame))
        ;
    talk_take_responses(&talk);
    close(talk.fd);
    broker_tick(broker);
    if (++inputs >= INPUTS_PER_BROKER || talk_changes_much(&talk) || raw)
        stop();
    return 0;
}
