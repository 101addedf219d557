/* The changes that one request makes to extra settings (broker/core/metadata/configs/extra_configs.h).
 *
 * A handler takes them out of the request, serves or forwards the rest as usual, and then stores the changes
 * of the resources that have succeeded. Everything lives in the call's arena. Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_EXTRA_CHANGES_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_EXTRA_CHANGES_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/relay_links.h"
#include "broker/core/metadata/extra_room.h"
#include "broker/core/request/call.h"

/* The changes of one topic or group. */
struct extra_change {
    struct extra_change *next;
    struct metadata_altered_resource *resource; /* receives the error */
    struct uuid topic_id;                       /* for a new topic, the handler sets it before storing */
    struct str values[EXTRA_CONFIG_COUNT];      /* after the change; null: not set */
    bool is_changed[EXTRA_CONFIG_COUNT];
    int growth;                           /* how many more settings the resource has after the change */
    struct str users[EXTRA_CONFIG_COUNT]; /* the EXTRA_NOTE_USER of each changed value; null: none */
    struct str link_mark;                 /* the key of the request's own (closed_topics.h); null: none */
};

struct extra_changes { /* begins zeroed, except for `call` and `is_check` */
    struct call *call;
    void (*stored)(struct extra_changes *changes); /* see extra_changes_store */
    struct extra_change *first;
    bool is_check; /* the request only validates its changes */

    /* private */
    const struct metadata_image *image;
    struct relay_links *links;
    bool are_attached;
    bool knows_read_rights;
    bool may_read_all;                     /* the user may read every topic; valid if knows_read_rights */
    struct extra_reservation *reservation; /* NULL until the request adds a setting */
    unsigned write_count;                  /* of settings, so far */
    struct metadata_op op;
};

/* Removes the extra settings from resource->changes, validates and authorizes them, and reserves their room.
 * Sets resource->error if they are refused, or if a broker resource names a reserved setting. `is_new` means
 * that the request creates the topic. Returns the change, or NULL if there is none to store. */
struct extra_change *extra_changes_take(struct extra_changes *changes,
                                        struct metadata_altered_resource *resource, bool is_new);
/* On a standalone broker: hands a new topic its id and its settings, so that one write stores all. Call it
 * for each change of the request; extra_changes_store then only logs them. Returns false if out of memory. */
MUST_CHECK bool extra_changes_attach(struct extra_changes *changes, struct extra_change *change,
                                     struct metadata_new_topic *topic);
/* Stores the changes of the resources without an error, all or none, and calls `stored`. A failure becomes
 * the error of these resources. */
void extra_changes_store(struct extra_changes *changes);

#endif
