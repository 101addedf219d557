#include "broker/services/controller/format.h"

#include "broker/core/metadata/export.h"
#include "broker/core/metadata/image/record.h"
#include "broker/core/metadata/image/served_levels.h"
#include "broker/core/reconfig/initial_users.h"
#include "common/auth/jaas.h"
#include "common/auth/scram.h"

#include "msg/user_scram_credential_record.h"
#include "msg/voters_record.h"

#define ARENA_BYTES      (64u << 20)
#define RECORD_BYTES_MAX (1u << 20)

struct first_level {
    const char *name;
    int16_t level;
    unsigned since; /* the first release of Kafka that formats with it; 0 for any */
};

/* Kafka's default levels. A controller ends at a level that it does not know, and its jars may be older than
 * penstockd. kraft.version is not among them: the snapshot with the voters sets it. */
static const struct first_level first_levels[] = {
    {"metadata.version", 30, 0},
    {"metadata.version", 33, KAFKA_RELEASE(4, 4)},
    {"eligible.leader.replicas.version", 1, 0},
    {"group.version", 1, 0},
    {"share.version", 1, 0},
    {"share.version", 2, KAFKA_RELEASE(4, 4)},
    {"streams.version", 1, 0},
    {"transaction.version", 2, 0},
};

struct first_records {
    const struct broker_options *options;
    unsigned release;
};

/* A broker cannot register in a cluster with a feature that it does not support. */
static bool is_level_served(const struct first_level *wanted)
{
    for (unsigned i = 0; i < served_level_count; i++) {
        if (strcmp(served_levels[i].name, wanted->name) == 0)
            return served_levels[i].max >= wanted->level;
    }
    return false;
}

static enum pst_status add_first_credential(struct image_change *change, const struct jaas_option *user,
                                            enum scram_mechanism mechanism)
{
    uint8_t salt[SCRAM_SALT_BYTES], salted[SCRAM_KEY_BYTES_MAX];
    struct user_scram_credential_record record;
    struct scram_keys keys;
    struct buf frame;
    enum pst_status status;

    scram_make_salt(salt);
    message_init(&user_scram_credential_record_schema, &record);
    record.name = user->name;
    record.mechanism = (int8_t)mechanism;
    record.salt = str_of_bytes(salt, sizeof salt);
    record.stored_key = str_of_bytes(keys.stored, scram_key_bytes(mechanism));
    record.server_key = str_of_bytes(keys.server, scram_key_bytes(mechanism));
    record.iterations = SCRAM_ITERATIONS_MIN;
    if (!scram_salt_password(mechanism, user->value, record.salt, record.iterations, salted) ||
        !scram_make_keys(mechanism, salted, &keys))
        return PST_NOMEM;
    buf_init(&frame, RECORD_BYTES_MAX);
    status =
        record_frame(RECORD_USER_SCRAM_CREDENTIAL, 0, &user_scram_credential_record_schema, &record, &frame);
    if (status == PST_OK)
        status = record_apply(change, buf_view(&frame));
    buf_free(&frame);
    return status;
}

static enum pst_status add_first_records(struct image_change *change, const void *arg)
{
    const struct first_records *first = arg;
    struct arena *arena = arena_new(ARENA_BYTES);
    struct jaas_module users;
    enum pst_status status = scram_users_parse(first->options->scram_initial_users, arena, &users);

    for (size_t i = 0; i < sizeof first_levels / sizeof first_levels[0] && status == PST_OK; i++) {
        /* a later row of the same feature replaces the level */
        if (first_levels[i].since <= first->release && is_level_served(&first_levels[i]))
            status = change_set_feature(change, str_of(first_levels[i].name), first_levels[i].level);
    }
    for (size_t i = 0; status == PST_OK && i < users.option_count; i++) {
        status = add_first_credential(change, &users.options[i], SCRAM_SHA_256);
        if (status == PST_OK)
            status = add_first_credential(change, &users.options[i], SCRAM_SHA_512);
    }
    arena_free(arena);
    return status;
}

enum pst_status format_bootstrap(const struct broker_options *options, unsigned release, struct buf *out)
{
    struct first_records first = {options, release};

    return metadata_export_new(NULL, add_first_records, &first, str_null(), out);
}

enum pst_status format_voters(const struct metadata_image *image, const struct first_voter *voters,
                              unsigned count, const char *listener, struct buf *out)
{
    struct voters_record_endpoint endpoints[CONTROLLERS_MAX];
    struct voters_record_voter entries[CONTROLLERS_MAX];
    struct voters_record record;
    struct buf encoded;
    enum pst_status status;

    for (unsigned i = 0; i < count; i++) {
        endpoints[i] = (struct voters_record_endpoint){.name = str_of(listener),
                                                       .host = str_of(voters[i].address->host),
                                                       .port = voters[i].address->port};
        entries[i] = (struct voters_record_voter){.voter_id = voters[i].id,
                                                  .voter_directory_id = voters[i].directory,
                                                  .endpoints = &endpoints[i],
                                                  .endpoints_count = 1,
                                                  .k_raft_version_feature = {.max_supported_version = 1}};
    }
    message_init(&voters_record_schema, &record);
    record.voters = entries;
    record.voters_count = (int32_t)count;
    buf_init(&encoded, RECORD_BYTES_MAX);
    status = message_encode(&voters_record_schema, 0, &record, &encoded);
    if (status == PST_OK)
        status = metadata_export_new(image, NULL, NULL, buf_view(&encoded), out);
    buf_free(&encoded);
    return status;
}
