#include "broker/services/admin/search/bookmarks.h"

#include <pthread.h>
#include <stdlib.h>

struct bookmark {
    struct uuid id;
    uint64_t user;    /* a hash of the name */
    struct str topic; /* this string and the next point into `bytes` */
    struct str positions;
    char bytes[];
};

struct bookmarks {
    pthread_mutex_t lock;
    struct bookmark *all[BOOKMARKS_MAX + 1]; /* oldest first */
    unsigned count;
};

struct bookmarks *bookmarks_new(void)
{
    struct bookmarks *bookmarks = calloc(1, sizeof *bookmarks);

    if (bookmarks != NULL)
        pthread_mutex_init(&bookmarks->lock, NULL);
    return bookmarks;
}

void bookmarks_free(struct bookmarks *bookmarks)
{
    if (bookmarks == NULL)
        return;
    for (unsigned i = 0; i < bookmarks->count; i++)
        free(bookmarks->all[i]);
    pthread_mutex_destroy(&bookmarks->lock);
    free(bookmarks);
}

static unsigned count_bookmarks_of(const struct bookmarks *bookmarks, uint64_t user)
{
    unsigned count = 0;

    for (unsigned i = 0; i < bookmarks->count; i++) {
        if (bookmarks->all[i]->user == user)
            count++;
    }
    return count;
}

static void evict_bookmark(struct bookmarks *bookmarks)
{
    unsigned victim = 0, most = 0;

    for (unsigned i = 0; i < bookmarks->count; i++) {
        unsigned count = count_bookmarks_of(bookmarks, bookmarks->all[i]->user);

        if (count > most) {
            most = count;
            victim = i;
        }
    }
    free(bookmarks->all[victim]);
    bookmarks->count--;
    for (unsigned i = victim; i < bookmarks->count; i++)
        bookmarks->all[i] = bookmarks->all[i + 1];
}

bool bookmarks_add(struct bookmarks *bookmarks, struct str user, struct str topic, struct str positions,
                   struct uuid *ret_id)
{
    struct bookmark *bookmark = malloc(sizeof *bookmark + topic.length + positions.length);

    if (bookmark == NULL)
        return false;
    bookmark->user = str_hash(user);
    bookmark->id = *ret_id = uuid_random();
    bookmark->topic = str_of_bytes(memcpy(bookmark->bytes, topic.at, topic.length), topic.length);
    bookmark->positions = str_of_bytes(memcpy(bookmark->bytes + topic.length, positions.at, positions.length),
                                       positions.length);
    pthread_mutex_lock(&bookmarks->lock);
    bookmarks->all[bookmarks->count++] = bookmark;
    if (bookmarks->count > BOOKMARKS_MAX)
        evict_bookmark(bookmarks);
    pthread_mutex_unlock(&bookmarks->lock);
    return true;
}

struct str bookmarks_find(struct bookmarks *bookmarks, struct str topic, const struct uuid *id,
                          struct arena *arena)
{
    const char *copy = NULL;

    pthread_mutex_lock(&bookmarks->lock);
    for (unsigned i = 0; i < bookmarks->count; i++) {
        const struct bookmark *bookmark = bookmarks->all[i];

        if (uuid_equal(&bookmark->id, id) && str_equal(bookmark->topic, topic))
            copy = arena_str_dup(arena, bookmark->positions);
    }
    pthread_mutex_unlock(&bookmarks->lock);
    return copy == NULL ? str_null() : str_of(copy);
}
