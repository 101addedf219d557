/* Copies the settings of dead letters to where Kafka reads them (metadata/configs/config_home.h).
 *
 * In a cluster only the unfenced Penstock broker with the lowest id does that, as the brokers' own user: a
 * second writer with an older image could bring an old value back. It takes one step at a time, each from the
 * newest image, so a crash between two steps loses nothing. Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_HOME_COPIER_H
#define PENSTOCK_BROKER_CORE_RECONFIG_HOME_COPIER_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/workers.h"

#define COPIER_KEYS_MAX 32u /* beyond that, all keys are searched */

struct copier_key { /* of an extra setting or a note */
    size_t length;
    char text[EXTRA_KEY_BYTES_MAX];
};

struct home_copier { /* begins zeroed, except for the first three fields */
    struct metadata *metadata;
    struct workers *control;
    int32_t node_id;

    /* private */
    struct worker_job job;
    struct metadata_op op;
    struct arena *arena; /* of the step in progress, or NULL */
    bool is_chosen;
    struct copier_key due[COPIER_KEYS_MAX];
    unsigned due_count;
    struct copier_key current; /* length 0: none */
    bool is_searching;
    struct copier_key searched; /* the search continues after this key */
    struct worker_job retry;    /* begins another search */
    bool has_failed;            /* a step, since the search began */
    bool has_search_work;       /* the search has found something to copy */
};

/* A metadata subscriber; `arg` is the struct. */
void home_copier_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

#endif
