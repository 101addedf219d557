#include "broker/admin/search/bookmarks.h"

#include <pthread.h>
#include <stdlib.h>

struct bookmark {
    struct uuid id;
    struct str topic; /* this string and the next point into `bytes` */
    struct str places;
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

bool bookmarks_add(struct bookmarks *bookmarks, struct str topic, struct str places, struct uuid *ret_id)
{
    struct bookmark *mark = malloc(sizeof *mark + topic.length + places.length);

    if (mark == NULL)
        return false;
    mark->id = *ret_id = uuid_random();
    mark->topic = str_of_bytes(memcpy(mark->bytes, topic.at, topic.length), topic.length);
    mark->places = str_of_bytes(memcpy(mark->bytes + topic.length, places.at, places.length), places.length);
    pthread_mutex_lock(&bookmarks->lock);
    free(bookmarks->ring[bookmarks->next]);
    bookmarks->ring[bookmarks->next] = mark;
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
        const struct bookmark *mark = bookmarks->ring[i];

        if (mark != NULL && uuid_equal(&mark->id, id) && str_equal(mark->topic, topic))
            copy = arena_str_dup(arena, mark->places);
    }
    pthread_mutex_unlock(&bookmarks->lock);
    return copy == NULL ? str_null() : str_of(copy);
}
