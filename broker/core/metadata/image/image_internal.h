/* The fields of an image, for the code that builds one. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_INTERNAL_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_INTERNAL_H

#include "broker/core/metadata/image/image_entries.h"

#define FEATURES_MAX            32u /* Kafka 4.3 has seven */
#define FEATURE_NAME_LENGTH_MAX 100u

struct image_feature {
    char name[FEATURE_NAME_LENGTH_MAX + 1];
    int16_t level;
};

struct metadata_image {
    _Atomic unsigned references;
    int64_t offset;
    int32_t epoch;
    int64_t timestamp_ms; /* of the last record */
    struct persistent_map topics_by_name;
    struct persistent_map topics_by_id;
    struct persistent_map configs;
    struct persistent_map opaque;
    struct persistent_map acls; /* the ACL records of `opaque`, keyed by their content */
    size_t partition_total;
    unsigned broker_count;
    unsigned broker_capacity;
    struct metadata_broker **brokers; /* sorted by id */
    unsigned feature_count;
    struct image_feature features[FEATURES_MAX]; /* sorted by name */
    int64_t next_producer_id;
};

struct metadata_image *image_new(void); /* empty; NULL if out of memory */
struct metadata_image *
image_derive(const struct metadata_image *base); /* shares all entries; NULL if out of memory */

/* Return the index of the broker or feature, or the index at which it would be inserted. */
unsigned image_broker_index(const struct metadata_image *image, int32_t id);
unsigned image_feature_index(const struct metadata_image *image, struct str name, bool *ret_there);

#endif
