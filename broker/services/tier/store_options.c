#include "broker/services/tier/store_options.h"

#include "broker/core/options/options.h"

struct store_settings store_settings_of(const struct broker_options *options)
{
    return (struct store_settings){
        .url = options->tier_url,
        .endpoint = options->tier_endpoint,
        .region = options->tier_region,
        .access_key_id = options->tier_access_key_id,
        .secret_access_key = options->tier_secret_access_key,
        .ca_file = options->tier_ca_file,
        .asks_instance_metadata = options->tier_instance_metadata_enable,
        .timeout_ms = options->tier_request_timeout_ms,
    };
}
