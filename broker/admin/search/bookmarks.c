#include "broker/admin/search/bookmarks.h"

#include <pthread.h>
#include <stdlib.h>

struct bookmark {
    struct uuid id;
    struct str topic; /* this string and the next point into `bytes` */
    struct str positions;
    char bytes[];
};

struct bookmarks {
    pthread_mutex_t lock;
    struct bookmark *ring[BOOKMARKS_MAX];
    unsigned next;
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
    for (unsigned i = 0; i < BOOKMARKS_MAX; i++)
        free(bookmarks->ring[i]);
    pthread_mutex_destroy(&bookmarks->lock);
    free(bookmarks);
}

bool bookmarks_add(struct bookmarks *bookmarks, struct str topic, struct str positions, struct uuid *ret_id)
{
    struct bookmark *bookmark = malloc(sizeof *bookmark + topic.length + positions.length);

    if (bookmark == NULL)
        return false;
    bookmark->id = *ret_id = uuid_random();
    bookmark->topic = str_of_bytes(memcpy(bookmark->bytes, topic.at, topic.length), topic.length);
    bookmark->positions = str_of_bytes(memcpy(bookmark->bytes + topic.length, positions.at, positions.length),
                                       positions.length);
    pthread_mutex_lock(&bookmarks->lock);
    free(bookmarks->ring[bookmarks->next]);
    bookmarks->ring[bookmarks->next] = bookmark;
    bookmarks->next = (bookmarks->next + 1) % BOOKMARKS_MAX;
    pthread_mutex_unlock(&bookmarks->lock);
    return true;
}

struct str bookmarks_find(struct bookmarks *bookmarks, struct str topic, const struct uuid *id,
                          struct arena *arena)
{
    const char *copy = NULL;

    pthread_mutex_lock(&bookmarks->lock);
    for (unsigned i = 0; i < BOOKMARKS_MAX; i++) {
        const struct bookmark *bookmark = bookmarks->ring[i];

        if (bookmark != NULL && uuid_equal(&bookmark->id, id) && str_equal(bookmark->topic, topic))
            copy = arena_str_dup(arena, bookmark->positions);
    }
    pthread_mutex_unlock(&bookmarks->lock);
    return copy == NULL ? str_null() : str_of(copy);
}
