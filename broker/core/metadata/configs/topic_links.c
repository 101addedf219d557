#include "broker/core/metadata/configs/topic_links.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "common/bisect.h"

#include <stdlib.h>

bool topic_link_user(const struct metadata_image *image, enum extra_config which, struct str owner,
                     struct extra_user *ret)
{
    return extra_user_parse(extra_note_of(image, which, owner, EXTRA_NOTE_USER),
                            extra_config_stored(image, which, owner), ret);
}

static bool has_checked_user(const struct metadata_image *image, enum extra_config which, struct str owner,
                             struct extra_user *ret)
{
    return topic_link_user(image, which, owner, ret) && ret->was_checked;
}

/* ---- links without a user: the note is "NAME,ID", and the id is zero if the topic did not exist ---- */

struct str topic_link_binding(const struct metadata_image *image, struct str topic, struct arena *arena)
{
    const struct metadata_topic *found = metadata_topic_find(image, topic);
    const struct uuid none = {{0}};
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(found == NULL ? &none : &found->id, id);
    return str_of(arena_printf(arena, "%.*s,%s", STR_FORMAT(topic), id));
}

static bool find_bound_topic(const struct metadata_image *image, enum extra_config which, struct str owner,
                             struct uuid *ret)
{
    struct str note = extra_note_of(image, which, owner, EXTRA_NOTE_TOPIC);
    struct str name;

    return str_next_item(&note, &name) && str_equal(name, extra_config_text(image, which, owner)) &&
           note.length == UUID_TEXT_LENGTH && uuid_parse(note, ret);
}

bool topic_link_is_unbound(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    struct extra_user user;
    struct uuid id;

    return extra_config_text(image, which, owner).length > 0 &&
           !has_checked_user(image, which, owner, &user) && !find_bound_topic(image, which, owner, &id);
}

/* ---- deciding ---- */

/* A super user, or a user whom an ACL for everybody covers, would still be authorized. */
static bool is_link_user_deleted(const struct metadata_image *image, const struct extra_user *user)
{
    return user->had_password && !extra_user_has_password(image, &user->principal);
}

enum link_state topic_link_state(const struct metadata_image *image, const struct authorizer *authorizer,
                                 enum extra_config which, struct str owner)
{
    struct str other = extra_config_text(image, which, owner);
    struct str from = which == EXTRA_TOPIC_COPY_OF ? other : owner;
    struct str to = which == EXTRA_TOPIC_COPY_OF ? owner : other;
    struct extra_user user;
    struct uuid id;

    if (which == EXTRA_GROUP_DEAD_LETTERS_TOPIC &&
        extra_config_number(image, EXTRA_GROUP_DEAD_LETTERS_PAUSED, owner) != 0)
        return LINK_PAUSED;
    if (authorizer == NULL || other.length == 0)
        return LINK_ALLOWED;
    if (!has_checked_user(image, which, owner, &user)) {
        bool is_gone =
            find_bound_topic(image, which, owner, &id) && metadata_topic_find_by_id(image, &id) == NULL;

        return is_gone ? LINK_TOPIC_REPLACED : LINK_ALLOWED;
    }
    if (is_link_user_deleted(image, &user))
        return LINK_USER_DELETED;
    if (which != EXTRA_GROUP_DEAD_LETTERS_TOPIC &&
        !authorize(authorizer, &user.principal, ACL_READ, ACL_TOPIC, from))
        return LINK_READ_DENIED;
    return authorize(authorizer, &user.principal, ACL_WRITE, ACL_TOPIC, to) ? LINK_ALLOWED
                                                                            : LINK_WRITE_DENIED;
}

enum link_state dead_letter_link_state(const struct metadata_image *image,
                                       const struct authorizer *authorizer, struct str group,
                                       struct str source)
{
    struct extra_user user;

    if (authorizer != NULL && extra_config_number(image, EXTRA_GROUP_DEAD_LETTERS_COPY, group) != 0 &&
        has_checked_user(image, EXTRA_GROUP_DEAD_LETTERS_COPY, group, &user)) {
        if (is_link_user_deleted(image, &user))
            return LINK_USER_DELETED;
        if (!authorize(authorizer, &user.principal, ACL_READ, ACL_TOPIC, source))
            return LINK_READ_DENIED;
    }
    return topic_link_state(image, authorizer, EXTRA_GROUP_DEAD_LETTERS_TOPIC, group);
}

const char *topic_link_problem(enum link_state state)
{
    switch (state) {
    case LINK_READ_DENIED:
        return "the user who set the link may not read its source; allow that user Read, or set the link "
               "again as another user";
    case LINK_WRITE_DENIED:
        return "the user who set the link may not write to its target; allow that user Write, or set the "
               "link again as another user";
    case LINK_USER_DELETED:
        return "the user who set the link was deleted; set the link again as another user";
    case LINK_PAUSED:
        return "the dead letters are paused; if their readers may get them, delete the group's setting "
               "penstock.share.dead.letters.paused";
    case LINK_ACLS_STALE:
        return "the link is paused, because this broker's ACLs may be out of date; check that the broker is "
               "ready and reaches the controllers";
    case LINK_TOPIC_REPLACED:
        return "the link's topic was deleted or did not exist at the upgrade, and its user is unknown; set "
               "the "
               "link again through an upgraded broker";
    default:
        return NULL;
    }
}

/* ---- the links of a topic ---- */

static int compare_link_ends(const void *a, const void *b)
{
    const struct link_end *first = a;
    const struct link_end *second = b;
    int order = str_compare(first->topic, second->topic);

    if (order == 0)
        order = (int)second->is_incoming - (int)first->is_incoming;
    if (order == 0)
        order = str_compare(first->other, second->other);
    return order != 0 ? order : (int)first->which - (int)second->which;
}

static void add_link_ends(const struct metadata_image *image, const struct extra_entry *entry,
                          struct link_ends *ends)
{
    struct str owner = extra_entry_owner(image, entry);
    bool copies = entry->which == EXTRA_TOPIC_COPY_OF;
    struct str other = str_is_null(owner) ? owner : extra_config_text(image, entry->which, owner);

    if (other.length == 0)
        return;
    ends->at[ends->count++] = (struct link_end){
        .topic = other, .which = entry->which, .owner = owner, .other = owner, .is_incoming = !copies};
    if (str_is_null(entry->group))
        ends->at[ends->count++] = (struct link_end){
            .topic = owner, .which = entry->which, .owner = owner, .other = other, .is_incoming = copies};
}

struct home_links {
    const struct metadata_image *image;
    struct link_ends *ends; /* NULL: the links are only counted */
    size_t count;
};

/* Adds the link of a group whose dead letter topic only Kafka has stored. */
static bool add_home_link(void *arg, const struct metadata_configs *own)
{
    const struct extra_entry entry = {.which = EXTRA_GROUP_DEAD_LETTERS_TOPIC, .group = own->name};
    struct home_links *links = arg;

    if (own->type != METADATA_RESOURCE_GROUP ||
        !str_is_null(extra_config_places(links->image, entry.which, own->name).extra))
        return true;
    links->count++;
    if (links->ends != NULL)
        add_link_ends(links->image, &entry, links->ends);
    return true;
}

bool link_ends_read(const struct metadata_image *image, struct arena *arena, struct link_ends *ret)
{
    struct extra_entry entry;
    struct home_links homes = {.image = image};
    size_t links = 0;

    metadata_configs_each(image, add_home_link, &homes);
    for (unsigned cursor = 0; extra_config_next_if(image, extra_config_is_link, &cursor, &entry);)
        links++;
    *ret = (struct link_ends){.at = arena_array(arena, 2 * links + homes.count, sizeof *ret->at)};
    if (ret->at == NULL)
        return false;
    for (unsigned cursor = 0; extra_config_next_if(image, extra_config_is_link, &cursor, &entry);)
        add_link_ends(image, &entry, ret);
    homes.ends = ret;
    metadata_configs_each(image, add_home_link, &homes);
    qsort(ret->at, ret->count, sizeof *ret->at, compare_link_ends);
    return true;
}

struct link_ends link_ends_of(const struct link_ends *all, struct str topic)
{
    size_t first, end;

    BISECT(first, all->count, str_compare(all->at[first].topic, topic) < 0);
    end = first;
    while (end < all->count && str_equal(all->at[end].topic, topic))
        end++;
    return (struct link_ends){all->at + first, end - first};
}

/* Only of a queue's group is it known which topic it reads. */
static enum link_state link_end_state(const struct link_end *end, const struct metadata_image *image,
                                      const struct authorizer *authorizer)
{
    if (end->which == EXTRA_GROUP_DEAD_LETTERS_TOPIC && topic_is_of_queue(image, end->owner, QUEUE_JOBS))
        return dead_letter_link_state(image, authorizer, end->owner, end->owner);
    return topic_link_state(image, authorizer, end->which, end->owner);
}

void link_end_describe(const struct link_end *end, const struct metadata_image *image,
                       const struct authorizer *authorizer, const struct principal *viewer,
                       struct link_description *ret)
{
    enum acl_resource resource = end->which == EXTRA_GROUP_DEAD_LETTERS_TOPIC ? ACL_GROUP : ACL_TOPIC;
    bool is_visible = authorize(authorizer, viewer, ACL_DESCRIBE, resource, end->other);

    ret->other = is_visible ? end->other : str_null();
    ret->user = str_null();
    if (is_visible && topic_link_user(image, end->which, end->owner, &ret->room))
        ret->user = ret->room.full_name;
    ret->problem = topic_link_problem(link_end_state(end, image, authorizer));
}

bool queue_links_are_stopped(const struct metadata_image *image, const struct authorizer *authorizer,
                             struct str name)
{
    char room[QUEUE_TOPIC_BYTES];
    struct str delay_topic = queue_topic_name(name, QUEUE_DELAYED, room);

    return topic_link_state(image, authorizer, EXTRA_TOPIC_DELIVER_TO, delay_topic) != LINK_ALLOWED ||
           dead_letter_link_state(image, authorizer, name, name) != LINK_ALLOWED;
}
