#include "broker/core/metadata/extra_room.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/extra_user.h"
#include "broker/core/metadata/metadata_internal.h"
#include "common/hashmap.h"

struct extra_reservation {
    struct list link; /* in md->extra_reservations, under md->image_lock */
    struct metadata *md;
    struct arena *arena;
    struct str user;
    unsigned count;
    bool has_ended;

    /* Other requests reserve and store between the steps of this one, so these are counted again. */
    int64_t counted_offset; /* of the image; -1: none was counted */
    unsigned stored;
    unsigned own_stored;
    unsigned reserved;
    unsigned own_reserved;
    const char *refusal;
};

static struct str user_of_entry(const struct metadata_image *image, const struct extra_entry *entry)
{
    return extra_user_encoded_name(extra_note_at(image, entry->key, EXTRA_NOTE_USER));
}

static void count_stored_extras(struct extra_reservation *reservation)
{
    const struct metadata_image *image = reservation->md->image;
    struct extra_entry entry;

    if (reservation->counted_offset == metadata_image_offset(image))
        return;
    reservation->counted_offset = metadata_image_offset(image);
    reservation->stored = reservation->own_stored = 0;
    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);) {
        reservation->stored++;
        if (!str_is_null(reservation->user) && str_equal(user_of_entry(image, &entry), reservation->user))
            reservation->own_stored++;
    }
}

static void count_other_reservations(struct extra_reservation *reservation)
{
    struct metadata *md = reservation->md;

    reservation->reserved = reservation->own_reserved = 0;
    pthread_mutex_lock(&md->image_lock);
    LIST_FOR_EACH (link, &md->extra_reservations) {
        const struct extra_reservation *other = CONTAINER_OF(link, struct extra_reservation, link);

        if (other == reservation)
            continue;
        reservation->reserved += other->count;
        if (str_equal(other->user, reservation->user))
            reservation->own_reserved += other->count;
    }
    pthread_mutex_unlock(&md->image_lock);
}

void extra_reservation_end(struct extra_reservation *reservation)
{
    if (reservation == NULL || reservation->has_ended)
        return;
    reservation->has_ended = true;
    pthread_mutex_lock(&reservation->md->image_lock);
    list_remove(&reservation->link);
    pthread_mutex_unlock(&reservation->md->image_lock);
}

static void clear_extra_reservation(void *reservation)
{
    extra_reservation_end(reservation);
}

struct extra_reservation *extra_reservation_new(struct metadata *md, struct str user, struct arena *arena)
{
    struct extra_reservation *reservation = arena_alloc(arena, sizeof *reservation);

    if (reservation == NULL || arena_on_clear(arena, clear_extra_reservation, reservation) != PST_OK)
        return NULL;
    *reservation = (struct extra_reservation){.md = md, .arena = arena, .user = user, .counted_offset = -1};
    pthread_mutex_lock(&md->image_lock);
    list_push_back(&md->extra_reservations, &reservation->link);
    pthread_mutex_unlock(&md->image_lock);
    return reservation;
}

/* Returns how many the user with the most extra settings has. The caller passes in *ret_user the name
 * that stands for those without a user, or a null string to leave them out. */
static unsigned find_largest_user(const struct metadata_image *image, struct str *ret_user)
{
    struct hashmap *counts = hashmap_new();
    struct str others = *ret_user;
    struct extra_entry entry;
    uintptr_t most = 0;

    for (unsigned cursor = 0; counts != NULL && extra_config_next(image, &cursor, &entry);) {
        struct str user = user_of_entry(image, &entry);
        uintptr_t count;

        if (str_is_null(user))
            user = others;
        if (str_is_null(user))
            continue;
        count = (uintptr_t)hashmap_get(counts, user) + 1;
        if (hashmap_put(counts, user, (void *)count) == PST_OK && count > most) {
            most = count;
            *ret_user = user;
        }
    }
    hashmap_free(counts);
    return (unsigned)most;
}

unsigned extra_room_shortage(const struct metadata_image *image)
{
    struct str largest = str_null();
    struct extra_entry entry;
    unsigned needed = find_largest_user(image, &largest) + 2 * EXTRA_ROOM_SPARE;

    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);)
        needed++;
    return needed <= EXTRA_CONFIGS_MAX ? 0 : (needed - EXTRA_CONFIGS_MAX + 1) / 2;
}

static const char *describe_lack_of_room(const struct extra_reservation *reservation)
{
    struct str largest = STR_LITERAL("administrators and earlier releases");
    unsigned most = find_largest_user(reservation->md->image, &largest);
    const char *share = "";
    const char *text;

    if (!str_is_null(reservation->user))
        share = arena_printf(reservation->arena, " A user may have as many as remain free, and you have %u.",
                             reservation->own_stored);
    text = arena_printf(reservation->arena,
                        "There is no room for more penstock.* and errors.* settings. The cluster has %u of "
                        "at most %d, and %u of them are from %.*s.%s Delete some, or add fewer at a time.",
                        reservation->stored, EXTRA_CONFIGS_MAX, most, STR_FORMAT(largest),
                        share == NULL ? "" : share);
    return text == NULL ? "There is no room for more penstock.* and errors.* settings." : text;
}

static bool has_extra_room(const struct extra_reservation *reservation, unsigned count)
{
    unsigned brokers =
        metadata_is_standalone(reservation->md) ? 1 : metadata_broker_count(reservation->md->image);
    int64_t free_count = (int64_t)EXTRA_CONFIGS_MAX - reservation->stored -
                         (reservation->reserved - reservation->own_reserved);
    int64_t added = (int64_t)reservation->own_reserved + reservation->count + count;

    if (str_is_null(reservation->user))
        return added <= free_count;
    if (brokers > 1)
        added *= brokers;
    return reservation->own_stored + added <= free_count - added;
}

/* Far from the limit, it is enough to take all cluster-wide settings for the user's own. */
static void estimate_stored_extras(struct extra_reservation *reservation)
{
    const struct metadata_configs *all =
        metadata_configs_find(reservation->md->image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));

    reservation->stored = reservation->own_stored = all == NULL ? 0 : all->count;
}

const char *extra_reserve(struct extra_reservation *reservation, unsigned count)
{
    count_other_reservations(reservation);
    if (reservation->counted_offset == -1)
        estimate_stored_extras(reservation);
    if (reservation->counted_offset != -1 || !has_extra_room(reservation, count))
        count_stored_extras(reservation);
    if (has_extra_room(reservation, count)) {
        reservation->count += count;
        return NULL;
    }
    if (reservation->refusal == NULL)
        reservation->refusal = describe_lack_of_room(reservation);
    return reservation->refusal;
}
