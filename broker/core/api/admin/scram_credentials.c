/* DescribeUserScramCredentials, AlterUserScramCredentials. */
#include "broker/core/metadata/credentials.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "common/auth/scram.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"

#include "msg/alter_user_scram_credentials.h"
#include "msg/describe_user_scram_credentials.h"
#include "msg/user_scram_credential_record.h"

typedef struct describe_user_scram_credentials_response_result user_result;

static void add_info(user_result *result, int8_t mechanism, int32_t iterations)
{
    result->credential_infos[result->credential_infos_count].mechanism = mechanism;
    result->credential_infos[result->credential_infos_count++].iterations = iterations;
}

/* Returns false if memory runs out. */
static bool describe_user(struct call *call, const struct metadata_image *image, user_result *result)
{
    result->credential_infos = arena_array(call->arena, SCRAM_SHA_512, sizeof *result->credential_infos);
    for (int8_t i = SCRAM_SHA_256; i <= SCRAM_SHA_512 && result->credential_infos != NULL; i++) {
        const struct user_scram_credential_record *record =
            metadata_credential_find(image, result->user, i, call->arena);

        if (record != NULL)
            add_info(result, i, record->iterations);
    }
    return result->credential_infos != NULL;
}

static bool describe_wanted(struct call *call, const struct metadata_image *image,
                            struct describe_user_scram_credentials_response *response)
{
    const struct describe_user_scram_credentials_request *request = call->request;
    uint32_t wanted = (uint32_t)request->users_count;
    struct str *names = arena_array(call->arena, wanted, sizeof *names);
    const struct repeated *repeated;

    for (uint32_t i = 0; i < wanted && names != NULL; i++)
        names[i] = request->users[i].name;
    repeated = names == NULL ? NULL : repeated_find(call->arena, names, wanted);
    response->results = arena_array(call->arena, wanted, sizeof *response->results);
    if (repeated == NULL || response->results == NULL)
        return false;
    for (uint32_t i = 0; i < wanted; i++) {
        user_result *result = &response->results[response->results_count];

        if (repeated[i].first != i)
            continue;
        response->results_count++;
        result->user = names[i];
        result->error_message = STR_LITERAL("");
        if (repeated[i].count > 1) {
            result->error_code = KAFKA_DUPLICATE_RESOURCE;
            result->error_message = str_of(arena_printf(
                call->arena,
                "Cannot describe SCRAM credentials for the same user twice in a single request: %.*s",
                STR_FORMAT(names[i])));
        } else if (!describe_user(call, image, result)) {
            return false;
        } else if (result->credential_infos_count == 0) {
            result->error_code = KAFKA_RESOURCE_NOT_FOUND;
            result->error_message = str_of(
                arena_printf(call->arena, "Attempt to describe a user credential that does not exist: %.*s",
                             STR_FORMAT(names[i])));
        }
    }
    return true;
}

static bool describe_all(struct call *call, const struct metadata_image *image,
                         struct describe_user_scram_credentials_response *response)
{
    struct metadata_credential *credentials;
    user_result *result = NULL;
    size_t count;

    if (!metadata_credentials(image, call->arena, &credentials, &count))
        return false;
    response->results = arena_array(call->arena, count, sizeof *response->results);
    for (size_t i = 0; i < count && response->results != NULL; i++) {
        if (result == NULL || !str_equal(credentials[i].user, result->user)) {
            result = &response->results[response->results_count++];
            result->user = credentials[i].user;
            result->error_message = STR_LITERAL("");
            result->credential_infos =
                arena_array(call->arena, SCRAM_SHA_512, sizeof *result->credential_infos);
            if (result->credential_infos == NULL)
                return false;
        }
        if (result->credential_infos_count < SCRAM_SHA_512)
            add_info(result, credentials[i].mechanism, credentials[i].iterations);
    }
    return response->results != NULL;
}

void api_handle_describe_user_scram_credentials(struct call *call)
{
    const struct describe_user_scram_credentials_request *request = call->request;
    const struct metadata_image *image = call_image(call);

    CALL_RESPONSE(describe_user_scram_credentials_response, response);
    response.error_message = STR_LITERAL("");
    if (image != NULL && (request->users_count > 0 ? describe_wanted : describe_all)(call, image, &response))
        call_respond(call, &response);
    else
        call_fail(call, "out of memory");
}

/* ---- altering.  Thread: control ---- */

struct credential_alteration {
    struct metadata_op op;
    struct call *call;
    struct metadata_altered_credential *credentials;
    unsigned count;
};

static void respond_credential_alteration(struct metadata_op *op)
{
    struct credential_alteration *alteration = CONTAINER_OF(op, struct credential_alteration, op);
    struct call *call = alteration->call;

    CALL_RESPONSE(alter_user_scram_credentials_response, response);
    response.results = arena_array(call->arena, alteration->count, sizeof *response.results);
    if (response.results == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (unsigned i = 0; i < alteration->count; i++) {
        const struct metadata_altered_credential *credential = &alteration->credentials[i];

        response.results[response.results_count++] = (struct alter_user_scram_credentials_response_result){
            credential->user, credential->error,
            credential->error == KAFKA_NONE ? str_null() : str_of(credential->error_text)};
    }
    call_respond(call, &response);
}

/* Deletions come first, then upsertions, as in Kafka. */
static struct metadata_altered_credential
wanted_credential(const struct alter_user_scram_credentials_request *request, int32_t i)
{
    if (i < request->deletions_count)
        return (struct metadata_altered_credential){
            .user = request->deletions[i].name, .mechanism = request->deletions[i].mechanism, .remove = true};
    i -= request->deletions_count;
    return (struct metadata_altered_credential){.user = request->upsertions[i].name,
                                                .mechanism = request->upsertions[i].mechanism,
                                                .iterations = request->upsertions[i].iterations,
                                                .salt = request->upsertions[i].salt,
                                                .salted_password = request->upsertions[i].salted_password};
}

void api_handle_alter_user_scram_credentials(struct call *call)
{
    const struct alter_user_scram_credentials_request *request = call->request;
    uint32_t count = (uint32_t)request->deletions_count + (uint32_t)request->upsertions_count;
    struct credential_alteration *alteration = arena_alloc_zero(call->arena, sizeof *alteration);
    struct metadata_altered_credential *credentials = arena_array(call->arena, count, sizeof *credentials);
    struct str *users = arena_array(call->arena, count, sizeof *users);
    const struct repeated *repeated;

    if (alteration == NULL || credentials == NULL || users == NULL)
        goto fail;
    for (uint32_t i = 0; i < count; i++)
        users[i] = wanted_credential(request, (int32_t)i).user;
    repeated = repeated_find(call->arena, users, count);
    if (repeated == NULL)
        goto fail;
    for (uint32_t i = 0; i < count; i++) {
        struct metadata_altered_credential *credential = &credentials[alteration->count];

        if (repeated[i].first != i)
            continue;
        alteration->count++;
        *credential = wanted_credential(request, (int32_t)i);
        if (repeated[i].count > 1) {
            credential->error = KAFKA_DUPLICATE_RESOURCE;
            credential->error_text = "A user credential cannot be altered twice in the same request";
        }
    }
    alteration->op.done = respond_credential_alteration;
    alteration->call = call;
    alteration->credentials = credentials;
    metadata_alter_credentials(call->env->metadata, credentials, alteration->count, &alteration->op);
    return;

fail:
    call_fail(call, "out of memory");
}
