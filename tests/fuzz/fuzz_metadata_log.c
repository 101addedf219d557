/* A metadata log with arbitrary content. It must be refused, or yield an image that survives a snapshot. A
 * repair that succeeds must leave a log that opens.
 *
 * Input: one byte, then parts. If bit 0 is clear, the parts are record values, and each gets its own
 * batch. If it is set, the parts are whole files: the segment and, optionally, a snapshot and the second
 * copy. The target corrects the CRCs of their batches. Bit 1 then changes the byte of the segment that the
 * other bits choose. */
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/metadata/files/local_copy.h"
#include "broker/core/reconfig/config_rules.h"
#include "broker/tools/recover/metadata_repair.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

#include "protocol/record_batch_builder.h"

#include <stdlib.h>
#include <sys/stat.h>

#define SEGMENT        METADATA_DIR_NAME "/00000000000000000000.log"
#define SNAPSHOT       METADATA_DIR_NAME "/00000000000000000005-0000000001.checkpoint"
#define CLUSTER_ID     "penstockVectorsAAAAAAAA"
#define LOG_BYTES_MAX  (1u << 20)
#define REPLAYED_BYTES (64u << 10)

static char *scratch;
static char *root; /* in it, for one input */
static struct broker_options options;
static struct broker_config_context context = {&options, &options, NULL};

static void put_sealed(const char *name, struct str content)
{
    uint8_t *bytes = malloc(content.length + 1);

    BUG_ON(bytes == NULL);
    memcpy(bytes, content.at, content.length);
    fuzz_seal_batches(bytes, content.length);
    file_put(path_in(root, name), bytes, content.length);
    free(bytes);
}

/* Writes one batch per value. The first batch must be a leader change, for which the reader accepts any
 * control record. */
static void put_records(struct wire_reader *reader)
{
    static struct record_batch_builder *builder;
    struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                             .leader_epoch = 1,
                                             .producer_id = NO_PRODUCER_ID,
                                             .producer_epoch = -1,
                                             .base_sequence = NO_SEQUENCE,
                                             .size_max = LOG_BYTES_MAX};
    struct str value;
    struct buf log;

    if (builder == NULL)
        builder = record_batch_builder_new();
    buf_init(&log, LOG_BYTES_MAX);
    while (fuzz_next_part(reader, &value)) {
        struct str batch;

        record_batch_builder_reset(builder, &settings);
        if (record_batch_builder_add(builder, 1, str_null(), value, NULL, 0) != PST_OK ||
            record_batch_builder_finish(builder, &batch) != PST_OK)
            break;
        buf_append_str(&log, batch);
        settings.base_offset++;
    }
    file_put(path_in(root, SEGMENT), log.at, log.length);
    buf_free(&log);
}

static struct metadata *open_metadata(void)
{
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = root,
                                         .cluster_id = CLUSTER_ID,
                                         .node_id = 1,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct metadata *md = NULL;
    char *text = NULL;
    enum pst_status status;

    config_rules_fill(&settings.rules, &context);
    status = metadata_open(&settings, &md, &text);
    BUG_ON(status != PST_OK && text == NULL && status != PST_NOMEM); /* the operator needs a message */
    free(text);
    return md;
}

/* The part begins with three bytes for the header. */
static void put_copy(struct str part)
{
    struct wire_reader reader = wire_reader_of(part.at, part.length);
    struct local_copy copy = {.snapshot = STR_LITERAL(""), .batches = STR_LITERAL("")};
    struct buf file;
    size_t length;

    copy.id.offset = wire_read_u8(&reader);
    copy.id.epoch = wire_read_u8(&reader);
    copy.position.bytes = wire_read_u8(&reader);
    if (fuzz_next_part(&reader, &part))
        copy.snapshot = part;
    if (fuzz_next_part(&reader, &part))
        copy.batches = part;
    length = copy.snapshot.length + copy.batches.length;
    buf_init(&file, LOG_BYTES_MAX);
    local_copy_encode(&copy, CLUSTER_ID, &file);
    fuzz_seal_batches(file.at + file.length - length, length);
    file_put(path_in(root, METADATA_COPY_FILE), file.at, file.length);
    buf_free(&file);
}

static void damage_segment(unsigned sixty_fourths)
{
    size_t length;
    char *bytes = file_get(path_in(root, SEGMENT), &length);

    bytes[length * sixty_fourths / 64] ^= 1;
    file_put(path_in(root, SEGMENT), bytes, length);
    free(bytes);
}

static struct metadata *repair_and_open(void)
{
    struct metadata_repair repair = {
        .files = &posix_files, .dir = root, .execute = true, .accepts_loss = true};
    struct meta_properties meta = {.cluster_id = CLUSTER_ID, .node_id = 1, .directory_id.bytes = {1}};
    struct metadata_findings found;
    struct metadata *md = NULL;

    BUG_ON(meta_properties_save(&posix_files, root, &meta) != PST_OK);
    if (metadata_repair_run(&repair, &found) == PST_OK && found.is_repaired) {
        md = open_metadata();
        BUG_ON(md == NULL && metadata_image_epoch(found.image) < INT32_MAX);
    }
    metadata_findings_free(&found);
    return md;
}

struct contents {
    size_t topics;
    size_t partitions;
    unsigned brokers;
    unsigned features;
    int64_t producer_id;
    int32_t epoch;
};

static struct contents read_contents(struct metadata *md)
{
    const struct metadata_image *image = metadata_acquire(md);
    struct contents contents = {
        .topics = metadata_topic_count(image),
        .partitions = metadata_partition_total(image),
        .brokers = metadata_broker_count(image),
        .features = metadata_feature_count(image),
        .producer_id = metadata_next_producer_id(image),
        .epoch = metadata_image_epoch(image),
    };

    metadata_release(image);
    return contents;
}

static void check_snapshot(struct metadata *md)
{
    struct contents before = read_contents(md);
    struct contents after;

    BUG_ON(metadata_snapshot(md) != PST_OK);
    metadata_close(md);
    if (before.epoch >= INT32_MAX - 1) /* each start needs a higher one */
        return;
    md = open_metadata();
    BUG_ON(md == NULL);
    after = read_contents(md);
    BUG_ON(before.topics != after.topics || before.partitions != after.partitions);
    BUG_ON(before.brokers != after.brokers || before.features != after.features);
    BUG_ON(before.producer_id != after.producer_id);
    metadata_close(md);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    uint8_t mode = wire_read_u8(&reader);
    bool files = (mode & 1) != 0;
    struct metadata *md;
    struct str part;

    if (size > REPLAYED_BYTES)
        return 0;
    if (scratch == NULL) {
        scratch = fuzz_temp_dir();
        BUG_ON(options_init(&options) != PST_OK);
    }
    root = strdup(path_in(scratch, "data"));
    BUG_ON(root == NULL || mkdir(root, 0755) != 0);
    BUG_ON(mkdir(path_in(root, METADATA_DIR_NAME), 0755) != 0);
    if (!files)
        put_records(&reader);
    if (files && fuzz_next_part(&reader, &part))
        put_sealed(SEGMENT, part);
    if (files && fuzz_next_part(&reader, &part))
        put_sealed(SNAPSHOT, part);
    if (files && fuzz_next_part(&reader, &part))
        put_copy(part);
    if ((mode & 2) != 0 && path_exists(path_in(root, SEGMENT)))
        damage_segment(mode >> 2);
    md = open_metadata();
    if (md == NULL)
        md = repair_and_open();
    if (md != NULL)
        check_snapshot(md);
    temp_dir_remove(root);
    return 0;
}
