/* Builds the entry for one setting in DescribeConfigs and CreateTopics: its value, its source, and its
 * synonyms (the values that it overrides). Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_CONFIG_ENTRIES_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_CONFIG_ENTRIES_H

#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/options/options.h"
#include "broker/core/request/call.h"

#include "msg/describe_configs.h"

enum config_source { /* the values of DescribeConfigsResponse.ConfigSource */
                     SOURCE_TOPIC = 1,
                     SOURCE_DYNAMIC_BROKER = 2,
                     SOURCE_DYNAMIC_DEFAULT_BROKER = 3,
                     SOURCE_STATIC_BROKER = 4,
                     SOURCE_DEFAULT = 5,
                     SOURCE_DYNAMIC_BROKER_LOGGER = 6,
                     SOURCE_CLIENT_METRICS = 7,
                     SOURCE_GROUP = 8,
};

enum config_type { /* ConfigDef.Type, as numbered in DescribeConfigs */
                   TYPE_UNKNOWN = 0,
                   TYPE_BOOLEAN = 1,
                   TYPE_STRING = 2,
                   TYPE_INT = 3,
                   TYPE_LONG = 5,
                   TYPE_DOUBLE = 6,
                   TYPE_LIST = 7,
                   TYPE_PASSWORD = 9,
};

typedef struct describe_configs_response_resource_result config_entry;

/* The inputs for the entries of one request. */
struct config_sources {
    struct call *call; /* provides the arena and the options */
    const struct metadata_configs *all_brokers;
    const struct metadata_configs *this_broker;
    /* scratch space for one entry's synonyms; NULL if memory ran out */
    struct describe_configs_response_synonym *room;
    bool synonyms;
    bool fallbacks; /* WantsFallbacks */
    bool documentation;
    struct link_ends links; /* read when the request first asks for them */
};

void config_sources_init(struct config_sources *sources, struct call *call,
                         const struct metadata_image *image);

/* All of these return false if memory runs out. `stored` is the resource's own value, or null. */
bool config_entry_of_row(const struct config_sources *sources, const struct config_row *row,
                         struct str stored, config_entry *ret);
/* Describes a setting that is stored with a topic, a group or a subscription, and has no row. */
MUST_CHECK bool config_entry_of_unknown(const struct config_sources *sources, enum metadata_resource type,
                                        const struct metadata_config *config, config_entry *ret);
/* Describes a link in the form of protocol/link_entry.h. `asks_relay` stands for LINK_PROBLEMS_KEY. */
bool config_entry_of_link(const struct config_sources *sources, const struct metadata_image *image,
                          const struct link_end *end, bool asks_relay, config_entry *ret);
bool config_entry_of_option(const struct config_sources *sources, const struct option_row *row,
                            config_entry *ret);
bool config_entry_of_listener(const struct config_sources *sources, const struct listener_setting *setting,
                              config_entry *ret);
/* For a dynamic setting of all brokers or of this one. The value of an unknown setting is hidden, because
 * it may be a secret. */
bool config_entry_of_altered(const struct config_sources *sources, const struct metadata_config *config,
                             bool of_all, config_entry *ret);

#endif
