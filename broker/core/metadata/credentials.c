#include "broker/core/metadata/credentials.h"

#include "broker/core/metadata/image/image_entries.h"
#include "broker/core/metadata/local.h"
#include "common/auth/scram.h"
#include "protocol/error_codes.h"

#include "msg/remove_user_scram_credential_record.h"
#include "msg/user_scram_credential_record.h"

#include <openssl/crypto.h>

#include <stdlib.h>

/* ---- reading ---- */

struct credential_collector {
    struct arena *arena;
    struct metadata_credential *credentials;
    size_t count;
    size_t room;
};

static bool count_credential(void *arg, void *value)
{
    struct str record = ((struct opaque_record *)value)->record;

    ((struct credential_collector *)arg)->room += record_is_of(record, RECORD_USER_SCRAM_CREDENTIAL);
    return true;
}

static bool read_credential(void *arg, void *value)
{
    struct credential_collector *collector = arg;
    struct str frame = ((struct opaque_record *)value)->record;
    const struct user_scram_credential_record *record;

    if (!record_is_of(frame, RECORD_USER_SCRAM_CREDENTIAL))
        return true;
    record = record_read(frame, &user_scram_credential_record_schema, collector->arena);
    if (record == NULL)
        return false;
    collector->credentials[collector->count++] =
        (struct metadata_credential){record->name, record->mechanism, record->iterations};
    return true;
}

static int compare_credentials(const void *a, const void *b)
{
    const struct metadata_credential *x = a;
    const struct metadata_credential *y = b;
    int order = str_compare(x->user, y->user);

    return order != 0 ? order : x->mechanism - y->mechanism;
}

bool metadata_credentials(const struct metadata_image *image, struct arena *arena,
                          struct metadata_credential **ret, size_t *ret_count)
{
    struct credential_collector collector = {.arena = arena};

    image_each_opaque(image, count_credential, &collector);
    collector.credentials = arena_array(arena, collector.room, sizeof *collector.credentials);
    if (collector.credentials == NULL || !image_each_opaque(image, read_credential, &collector))
        return false;
    if (collector.count > 1)
        qsort(collector.credentials, collector.count, sizeof *collector.credentials, compare_credentials);
    *ret = collector.credentials;
    *ret_count = collector.count;
    return true;
}

const struct user_scram_credential_record *metadata_credential_find(const struct metadata_image *image,
                                                                    struct str user, int8_t mechanism,
                                                                    struct arena *arena)
{
    const struct opaque_record *opaque = image_find_credential(image, user, mechanism);

    return opaque == NULL ? NULL : record_read(opaque->record, &user_scram_credential_record_schema, arena);
}

/* ---- altering: rules, error codes and messages are those of Kafka's controller ---- */

static void refuse_credential(struct metadata_altered_credential *credential, enum kafka_error error,
                              const char *text)
{
    credential->error = error;
    credential->error_text = text;
}

static void check_credential(const struct metadata_image *image,
                             struct metadata_altered_credential *credential)
{
    int8_t mechanism = credential->mechanism;

    if (credential->user.length == 0)
        refuse_credential(credential, KAFKA_UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
    else if (mechanism != SCRAM_SHA_256 && mechanism != SCRAM_SHA_512)
        refuse_credential(credential, KAFKA_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    else if (credential->remove && image_find_credential(image, credential->user, mechanism) == NULL)
        refuse_credential(credential, KAFKA_RESOURCE_NOT_FOUND,
                          "Attempt to delete a user credential that does not exist");
    else if (credential->remove)
        return;
    else if (credential->iterations < SCRAM_ITERATIONS_MIN)
        refuse_credential(credential, KAFKA_UNACCEPTABLE_CREDENTIAL, "Too few iterations");
    else if (credential->iterations > SCRAM_ITERATIONS_MAX)
        refuse_credential(credential, KAFKA_UNACCEPTABLE_CREDENTIAL, "Too many iterations");
    /* Kafka accepts the following cases, but the user could never authenticate */
    else if (credential->user.length > SCRAM_USER_BYTES_MAX)
        refuse_credential(credential, KAFKA_UNACCEPTABLE_CREDENTIAL, "Username is too long");
    else if (credential->salt.length > SCRAM_SALT_BYTES_MAX)
        refuse_credential(credential, KAFKA_UNACCEPTABLE_CREDENTIAL, "Salt is too long");
    else if (credential->salted_password.length != scram_key_bytes((enum scram_mechanism)mechanism))
        refuse_credential(credential, KAFKA_UNACCEPTABLE_CREDENTIAL,
                          "Salted password does not have the length of the mechanism's hash");
}

static void add_removal(struct local_write *write, const struct metadata_altered_credential *credential)
{
    struct remove_user_scram_credential_record record;

    message_init(&remove_user_scram_credential_record_schema, &record);
    record.name = credential->user;
    record.mechanism = credential->mechanism;
    local_write_add(write, RECORD_REMOVE_USER_SCRAM_CREDENTIAL, 0,
                    &remove_user_scram_credential_record_schema, &record);
}

static void add_credential(struct local_write *write, const struct metadata_altered_credential *credential)
{
    enum scram_mechanism mechanism = (enum scram_mechanism)credential->mechanism;
    unsigned key_bytes = scram_key_bytes(mechanism);
    struct user_scram_credential_record record;
    struct scram_keys keys;

    if (!scram_make_keys(mechanism, (const uint8_t *)credential->salted_password.at, &keys)) {
        write->status = PST_NOMEM;
        return;
    }
    message_init(&user_scram_credential_record_schema, &record);
    record.name = credential->user;
    record.mechanism = credential->mechanism;
    record.salt = credential->salt;
    record.stored_key = str_of_bytes(keys.stored, key_bytes);
    record.server_key = str_of_bytes(keys.server, key_bytes);
    record.iterations = credential->iterations;
    local_write_add(write, RECORD_USER_SCRAM_CREDENTIAL, 0, &user_scram_credential_record_schema, &record);
    OPENSSL_cleanse(&keys, sizeof keys);
}

bool metadata_credential_matches(const struct user_scram_credential_record *record, struct str password)
{
    enum scram_mechanism mechanism = (enum scram_mechanism)record->mechanism;
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys keys;

    return scram_salt_password(mechanism, password, record->salt, record->iterations, salted) &&
           scram_make_keys(mechanism, salted, &keys) &&
           str_equal(record->stored_key, str_of_bytes(keys.stored, scram_key_bytes(mechanism)));
}

bool metadata_credential_hash(struct metadata_altered_credential *credential, struct str password,
                              struct str salt_prefix, struct arena *arena)
{
    enum scram_mechanism mechanism = (enum scram_mechanism)credential->mechanism;
    uint8_t *salt = arena_alloc(arena, salt_prefix.length + SCRAM_SALT_BYTES);
    uint8_t *salted = arena_alloc(arena, SCRAM_KEY_BYTES_MAX);

    if (salt == NULL || salted == NULL)
        return false;
    memcpy(salt, salt_prefix.at, salt_prefix.length);
    scram_make_salt(salt + salt_prefix.length);
    credential->iterations = SCRAM_ITERATIONS_MIN;
    credential->salt = str_of_bytes(salt, salt_prefix.length + SCRAM_SALT_BYTES);
    credential->salted_password = str_of_bytes(salted, scram_key_bytes(mechanism));
    return scram_salt_password(mechanism, password, credential->salt, credential->iterations, salted);
}

void metadata_alter_credentials(struct metadata *md, struct metadata_altered_credential *credentials,
                                unsigned count, struct metadata_op *op)
{
    struct local_write write;

    if (md->provider->send_credentials != NULL) {
        md->provider->send_credentials(md, credentials, count, op);
        return;
    }
    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        if (credentials[i].error == KAFKA_NONE)
            check_credential(local_write_image(&write), &credentials[i]);
        if (credentials[i].error != KAFKA_NONE)
            continue;
        if (credentials[i].remove)
            add_removal(&write, &credentials[i]);
        else
            add_credential(&write, &credentials[i]);
    }
    local_write_end(&write, false, op);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (credentials[i].error == KAFKA_NONE)
            refuse_credential(&credentials[i], op->error, op->error_text);
    }
    metadata_complete(md, op);
}
