#include "broker/services/admin/access/api_users.h"

#include "broker/core/metadata/credentials.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/core/server/network/broker_client.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/auth/scram.h"
#include "common/json/json_writer.h"
#include "protocol/access/user_names.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/user_allows.h"

#include "msg/alter_user_scram_credentials.h"
#include "msg/describe_user_scram_credentials.h"
#include "msg/user_scram_credential_record.h"

#include <openssl/crypto.h>

typedef struct describe_user_scram_credentials_response_result described_user;

/* ---- listing ---- */

static void put_scram_user(struct buf *to, const described_user *user)
{
    json_open(to, NULL, '{');
    json_put_text(to, "name", user->user);
    json_open(to, "mechanisms", '[');
    for (int32_t i = 0; i < user->credential_infos_count; i++) {
        json_open(to, NULL, '{');
        json_put_text(
            to, "mechanism",
            str_of(scram_mechanism_name((enum scram_mechanism)user->credential_infos[i].mechanism)));
        json_put_number(to, "iterations", user->credential_infos[i].iterations);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
}

void handle_get_users(struct http_call *call)
{
    struct describe_user_scram_credentials_request request;
    struct describe_user_scram_credentials_response response;
    struct api_list list;

    message_init(&describe_user_scram_credentials_request_schema, &request);
    if (!api_require_cluster(call, ACL_DESCRIBE) || !api_list_begin(call, false, &list) ||
        !local_client_send_or_fail(call, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &request, &response))
        return;
    if (response.error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.error_code, response.error_message, NULL);
        return;
    }
    for (int32_t i = 0; i < response.results_count; i++) {
        const described_user *user = &response.results[i];

        if (api_list_wants(&list, user->user) && !api_list_add(call, &list, 0, user->user, user)) {
            api_no_memory(call);
            return;
        }
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_open(&call->response_body, "users", '[');
    for (size_t i = 0; i < list.page_count; i++)
        put_scram_user(&call->response_body, list.page[i].item);
    json_close(&call->response_body, ']');
    api_list_end(call);
}

/* ---- changing ---- */

struct user_change {
    struct str name;
    struct str password;                   /* null deletes the credentials */
    int32_t iterations[SCRAM_SHA_512 + 1]; /* by mechanism; 0 leaves a mechanism out */
};

struct awaited_credential {
    struct str user;
    int8_t mechanism;
    struct str salt; /* null: the credential is gone */
    struct arena *arena;
};

static bool is_credential_visible(const struct metadata_image *image, const void *arg)
{
    const struct awaited_credential *awaited = arg;
    const struct user_scram_credential_record *record =
        metadata_credential_find(image, awaited->user, awaited->mechanism, awaited->arena);

    return str_equal(record == NULL ? str_null() : record->salt, awaited->salt);
}

/* A request may name a user only once, so each mechanism needs its own. `is_first` is false if another
 * mechanism has already changed. */
static bool alter_one_credential(struct http_call *call, const struct user_change *change,
                                 enum scram_mechanism mechanism, bool is_first)
{
    uint8_t salt[SCRAM_SALT_BYTES], salted[SCRAM_KEY_BYTES_MAX];
    struct awaited_credential awaited = {change->name, (int8_t)mechanism, str_null(), call->arena};
    struct alter_user_scram_credentials_request_scram_credential_deletion deletion = {
        .name = change->name, .mechanism = (int8_t)mechanism};
    struct alter_user_scram_credentials_request_scram_credential_upsertion upsertion = {
        .name = change->name,
        .mechanism = (int8_t)mechanism,
        .iterations = change->iterations[mechanism],
        .salt = str_of_bytes(salt, sizeof salt),
        .salted_password = str_of_bytes(salted, scram_key_bytes(mechanism))};
    struct alter_user_scram_credentials_request request;
    struct alter_user_scram_credentials_response response;
    struct str text;
    enum kafka_error error;
    bool sent;

    message_init(&alter_user_scram_credentials_request_schema, &request);
    if (str_is_null(change->password)) {
        request.deletions = &deletion;
        request.deletions_count = 1;
    } else {
        scram_make_salt(salt);
        if (!scram_salt_password(mechanism, change->password, upsertion.salt, upsertion.iterations, salted)) {
            api_no_memory(call);
            return false;
        }
        request.upsertions = &upsertion;
        request.upsertions_count = 1;
        awaited.salt = upsertion.salt;
    }
    sent = local_client_send_or_fail(call, API_ALTER_USER_SCRAM_CREDENTIALS, 0, &request, &response);
    OPENSSL_cleanse(salted, sizeof salted);
    if (!sent)
        return false;
    error = response.results_count == 1 ? response.results[0].error_code : KAFKA_UNKNOWN_SERVER_ERROR;
    if (error == KAFKA_NONE) {
        api_await_change(call, is_credential_visible, &awaited);
        return true;
    }
    text = response.results_count == 1 ? response.results[0].error_message : str_null();
    if (!is_first)
        text = str_of(arena_printf(call->arena,
                                   "the change was made for SCRAM-SHA-256, but not for SCRAM-SHA-512: %s",
                                   kafka_error_text(error)));
    http_kafka_problem(call, error, text, NULL);
    return false;
}

static void apply_user_change(struct http_call *call, const struct user_change *change, int status)
{
    bool is_first = true;

    for (int i = SCRAM_SHA_256; i <= SCRAM_SHA_512; i++) {
        if (change->iterations[i] == 0)
            continue;
        if (!alter_one_credential(call, change, (enum scram_mechanism)i, is_first))
            return;
        is_first = false;
    }
    http_respond(call, status, API_JSON);
}

/* Fills change->iterations from the user's credentials. Ends the call and returns false if the caller may
 * not change users, or unless the user's existence is as `must_exist` says. */
static bool find_changed_user(struct http_call *call, struct user_change *change, bool must_exist)
{
    const struct metadata_image *image = api_require_cluster(call, ACL_ALTER) ? api_image(call) : NULL;
    bool exists = false;

    if (image == NULL)
        return false;
    for (int8_t i = SCRAM_SHA_256; i <= SCRAM_SHA_512; i++) {
        const struct user_scram_credential_record *record =
            metadata_credential_find(image, change->name, i, call->arena);

        change->iterations[i] = record == NULL ? 0 : record->iterations;
        exists = exists || record != NULL;
    }
    if (exists && !must_exist)
        http_problem(call, 409, NULL, "name", "user '%.*s' already exists; change its password instead",
                     STR_FORMAT(change->name));
    else if (!exists && must_exist)
        http_problem(call, 404, kafka_error_name(KAFKA_RESOURCE_NOT_FOUND), NULL,
                     "there is no user '%.*s' with a SCRAM password", STR_FORMAT(change->name));
    return exists == must_exist;
}

static bool check_new_password(struct http_call *call, struct str password)
{
    if (password.length == 0)
        http_problem(call, 422, NULL, "password", "the password must not be empty");
    return password.length > 0;
}

void handle_post_user(struct http_call *call)
{
    struct json_item body = api_body(call);
    struct user_change change = {0};

    JSON_READ_FIELDS(body, {"name", .text = &change.name}, {"password", .text = &change.password});
    if (str_is_null(change.name) || str_is_null(change.password))
        json_fail(body, "\"name\" and \"password\" are required");
    if (!api_body_end(call) || !check_new_password(call, change.password))
        return;
    if (scram_user_flaw(change.name) != NULL) {
        http_problem(call, 422, NULL, "name", "%s", scram_user_flaw(change.name));
        return;
    }
    if (!find_changed_user(call, &change, false))
        return;
    change.iterations[SCRAM_SHA_256] = change.iterations[SCRAM_SHA_512] = SCRAM_ITERATIONS_MIN;
    apply_user_change(call, &change, 201);
}

void handle_patch_user(struct http_call *call)
{
    struct user_change change = {.name = call->values[0]};

    if (api_body_text(call, "password", "\"password\" is required", &change.password) &&
        check_new_password(call, change.password) && find_changed_user(call, &change, true))
        apply_user_change(call, &change, 204);
}

struct allows_call {
    struct request_sender sender;
    struct http_call *call;
};

static enum kafka_error send_for_allows(struct request_sender *sender,
                                        const struct outgoing_request *outgoing)
{
    struct http_call *call = CONTAINER_OF(sender, struct allows_call, sender)->call;
    enum pst_status status =
        local_client_send(call, outgoing->api_key, outgoing->version, outgoing->request, outgoing->response);

    return error_of_send(call->admin->api, outgoing->api_key, status);
}

/* Ends the call and returns false after a failure. */
static bool remove_allows_of_user(struct http_call *call, struct str user)
{
    struct allows_call sender = {{.send = send_for_allows}, call};
    struct user_allows allows = {.sender = &sender.sender,
                                 .arena = call->arena,
                                 .user = user,
                                 .is_sender = str_equal(call->principal->name, user),
                                 .may_be_open = call->admin->api->options->allow_everyone_if_no_acl_found};
    enum kafka_error error = user_allows_remove(&allows);

    if (error != KAFKA_NONE)
        http_kafka_problem(call, error, allows.problem, NULL);
    return error == KAFKA_NONE;
}

void handle_delete_user(struct http_call *call)
{
    struct user_change change = {.name = call->values[0]};

    if (find_changed_user(call, &change, true) && remove_allows_of_user(call, change.name))
        apply_user_change(call, &change, 204);
}
