/* Describes and raises the cluster's feature levels, such as metadata.version. */
#include "client/admin/controller_call.h"
#include "client/core/result.h"
#include "msg/api_versions.h"
#include "msg/update_features.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static int compare_feature_names(const void *a, const void *b)
{
    return strcmp(((const struct pst_feature *)a)->name, ((const struct pst_feature *)b)->name);
}

static pst_err_t copy_feature_levels(const struct api_versions_response *response,
                                     const struct pst_features **ret, struct pst_error *error)
{
    size_t count = response->supported_features_count < 0 ? 0 : (size_t)response->supported_features_count;
    struct arena *arena;
    struct pst_features *result = result_new(sizeof *result, &arena);
    struct pst_feature *features = result == NULL ? NULL : arena_array(arena, count, sizeof *features);

    for (size_t i = 0; features != NULL && i < count; i++) {
        features[i].name = arena_str_dup(arena, response->supported_features[i].name);
        features[i].level_max = response->supported_features[i].max_version;
        for (int32_t k = 0; k < response->finalized_features_count; k++)
            if (str_equal(response->finalized_features[k].name, response->supported_features[i].name))
                features[i].level = response->finalized_features[k].max_version_level;
        if (features[i].name == NULL)
            features = NULL;
    }
    if (features == NULL) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    qsort(features, count, sizeof *features, compare_feature_names);
    *result = (struct pst_features){features, count};
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_describe_features(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                const struct pst_features **ret, struct pst_error *error)
{
    const struct api_versions_response *response;
    struct api_versions_request request;
    struct client_call call = {.target = broker < 0 ? CALL_ANY : CALL_BROKER,
                               .broker = broker,
                               .api_key = API_API_VERSIONS,
                               .version_min = 3,
                               .version_max = 4,
                               .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&api_versions_request_schema, &request);
    request.client_software_name = STR_LITERAL("penstock");
    request.client_software_version = STR_LITERAL(PENSTOCK_VERSION);
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    code = response->error_code != 0 ? error_set_code(error, response->error_code)
                                     : copy_feature_levels(response, ret, error);
    reply_free(&reply);
    return code;
}

pst_err_t pst_upgrade_feature(struct pst_client *client, const char *name, int16_t level, bool validate_only,
                              int64_t timeout_ms, struct pst_error *error)
{
    const struct update_features_response *response;
    struct update_features_request_feature_update_key update;
    struct update_features_request request;
    struct client_call call = {.target = CALL_ANY,
                               .api_key = API_UPDATE_FEATURES,
                               .version_min = 1,
                               .version_max = 2,
                               .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || name == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and name must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&update_features_request_feature_update_key_schema,
                 &update); /* the default type is upgrade */
    update.feature = str_of(name);
    update.max_version_level = level;
    message_init(&update_features_request_schema, &request);
    request.timeout_ms = controller_call_timeout_ms(client, call.deadline_us);
    request.feature_updates = &update;
    request.feature_updates_count = 1;
    request.validate_only = validate_only;
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_message(error, response->error_code, response->error_message);
    else if (response->results_count > 0 && response->results[0].error_code != 0)
        code = error_set_message(error, response->results[0].error_code, response->results[0].error_message);
    reply_free(&reply);
    return code;
}
