#include "protocol/link/versions.h"

void versions_read(struct versions *versions, const struct api_versions_response *response)
{
    for (size_t i = 0; i < API_COUNT; i++)
        versions->apis[i] = (struct api_range){.low = 0, .high = -1};
    versions->metadata_version = 0;
    for (int32_t i = 0; i < response->supported_features_count; i++) {
        if (str_equal_text(response->supported_features[i].name, "metadata.version"))
            versions->metadata_version = response->supported_features[i].max_version;
    }
    for (int32_t i = 0; i < response->api_keys_count; i++) {
        const struct api_versions_response_api_version *range = &response->api_keys[i];

        if (range->api_key >= 0 && range->api_key < API_COUNT)
            versions->apis[range->api_key] =
                (struct api_range){.low = range->min_version, .high = range->max_version};
    }
}

bool versions_choose(const struct versions *versions, struct exchange *exchange)
{
    const struct api_range *range = &versions->apis[exchange->api_key];
    int16_t high = exchange->version_max < range->high ? exchange->version_max : range->high;

    if (high < exchange->version_min || high < range->low)
        return false;
    exchange->version = high;
    return true;
}
