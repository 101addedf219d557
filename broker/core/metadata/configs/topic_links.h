/* Links: the settings by which the broker moves records into or out of a topic other than the setting's own.
 * They are penstock.copy.of, penstock.deliver.to and a group's errors.deadletterqueue.topic.name.
 *
 * A link acts for the user who has set it, and works while that user exists and may move the records. A link
 * that no authorizer has checked, or that an earlier release has stored, has no such user. It works only with
 * the topic that had the name when a broker with an authorizer first saw the link (reconfig/extra_sweep.h).
 *
 * `owner` is the topic or group that has the setting. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_TOPIC_LINKS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_TOPIC_LINKS_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/extra_user.h"
#include "broker/core/security/authorizer.h"

enum link_state {
    LINK_ALLOWED,
    LINK_READ_DENIED,
    LINK_WRITE_DENIED,
    LINK_TOPIC_REPLACED,
    LINK_USER_DELETED,
    LINK_PAUSED,     /* penstock.share.dead.letters.paused */
    LINK_ACLS_STALE, /* no image shows that; see quorum_may_be_stale */
};

static inline bool extra_config_is_link(enum extra_config which)
{
    return which == EXTRA_TOPIC_COPY_OF || which == EXTRA_TOPIC_DELIVER_TO ||
           which == EXTRA_GROUP_DEAD_LETTERS_TOPIC;
}

/* Gets the user who has set the link. Returns false if that is unknown. */
bool topic_link_user(const struct metadata_image *image, enum extra_config which, struct str owner,
                     struct extra_user *ret);
/* Decides whether records may move. A missing or invalid setting counts as allowed, and so does every link
 * that is not paused if the authorizer is NULL. */
enum link_state topic_link_state(const struct metadata_image *image, const struct authorizer *authorizer,
                                 enum extra_config which, struct str owner);
/* The same for a group's dead letters from one topic. If they are copies, the user who has turned copies on
 * must be allowed to read that topic. */
enum link_state dead_letter_link_state(const struct metadata_image *image,
                                       const struct authorizer *authorizer, struct str group,
                                       struct str source);
/* Returns a static text that says why the link has stopped and what to do, or NULL for LINK_ALLOWED. */
const char *topic_link_problem(enum link_state state);

/* Returns true if the link has neither a checked user nor an EXTRA_NOTE_TOPIC. */
bool topic_link_is_unbound(const struct metadata_image *image, enum extra_config which, struct str owner);
/* Returns the EXTRA_NOTE_TOPIC that binds a link to the topic that has this name now, or to none. It is in
 * the arena, or null if out of memory. */
struct str topic_link_binding(const struct metadata_image *image, struct str topic, struct arena *arena);

/* Returns whether the user for whom a queue moves its delayed jobs or dead letters may no longer do so. */
bool queue_links_are_stopped(const struct metadata_image *image, const struct authorizer *authorizer,
                             struct str name);

/* ---- the links of a topic ---- */

struct link_end {
    struct str topic;
    enum extra_config which;
    struct str owner;
    struct str other; /* the topic or group at the other end */
    bool is_incoming; /* the records go into `topic` */
};

struct link_ends {
    struct link_end *at; /* sorted by topic */
    size_t count;
};

/* What one user may see of a link. */
struct link_description {
    struct str other;    /* null if the viewer may not describe it */
    struct str user;     /* null then too, or if it is unknown */
    const char *problem; /* of topic_link_problem */
    struct extra_user room;
};

/* Lists both ends of all links, in the arena. The names point into the image. Returns false if out
 * of memory. */
MUST_CHECK bool link_ends_read(const struct metadata_image *image, struct arena *arena,
                               struct link_ends *ret);
/* Returns the part of `all` that belongs to one topic. */
struct link_ends link_ends_of(const struct link_ends *all, struct str topic);
void link_end_describe(const struct link_end *end, const struct metadata_image *image,
                       const struct authorizer *authorizer, const struct principal *viewer,
                       struct link_description *ret);

#define DELIVERY_HOPS_MAX 32 /* of a chain of delay topics; also ends a cycle */

#endif
