#include "client/core/events.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct queued_event {
    struct list link;
    struct pst_event event;
    char text[2 * PST_ERROR_TEXT_BYTES];
    char names[]; /* the address and the topic */
};

const char *pst_event_name(enum pst_event_type type)
{
    switch (type) {
    case PST_EVENT_CONNECTED:
        return "connected";
    case PST_EVENT_DISCONNECTED:
        return "disconnected";
    case PST_EVENT_REFUSED:
        return "refused";
    case PST_EVENT_THROTTLED:
        return "throttled";
    case PST_EVENT_COMMIT_FAILED:
        return "commit-failed";
    case PST_EVENT_OFFSET_RESET:
        return "offset-reset";
    case PST_EVENT_TRUNCATED:
        return "truncated";
    case PST_EVENT_GROUP:
        return "group";
    case PST_EVENT_FATAL:
        return "fatal";
    case PST_EVENT_IGNORED_SETTING:
        return "ignored-setting";
    case PST_EVENT_REQUEST:
        return "request";
    case PST_EVENT_STILL_PAUSED:
        return "still-paused";
    case PST_EVENT_PAUSE_ENDED:
        return "pause-ended";
    }
    return "unknown";
}

static void deliver_client_events(struct mail *mail)
{
    struct events *events = CONTAINER_OF(mail, struct events, wake);

    pthread_mutex_lock(&events->lock);
    while (!list_is_empty(&events->queue)) {
        struct queued_event *queued = CONTAINER_OF(events->queue.next, struct queued_event, link);

        list_remove(&queued->link);
        pthread_mutex_unlock(&events->lock);
        events->config->on_event(&queued->event, events->config->event_arg);
        free(queued);
        pthread_mutex_lock(&events->lock);
    }
    events->wake_posted = false;
    pthread_mutex_unlock(&events->lock);
}

void events_open(struct events *events, struct reactor *reactor, const struct pst_config *config)
{
    *events = (struct events){.reactor = reactor, .config = config, .wake.deliver = deliver_client_events};
    pthread_mutex_init(&events->lock, NULL);
    list_init(&events->queue);
}

void events_stop(struct events *events)
{
    pthread_mutex_lock(&events->lock);
    events->stopped = true;
    pthread_mutex_unlock(&events->lock);
}

void events_close(struct events *events)
{
    pthread_mutex_destroy(&events->lock);
}

static struct queued_event *copy_client_event(const struct pst_event *event)
{
    size_t address_bytes = event->address == NULL ? 0 : strlen(event->address) + 1;
    size_t topic_bytes = event->topic == NULL ? 0 : strlen(event->topic) + 1;
    struct queued_event *queued = malloc(sizeof *queued + address_bytes + topic_bytes);

    if (queued == NULL)
        return NULL;
    queued->event = *event;
    queued->event.text = queued->text;
    if (event->address != NULL)
        queued->event.address = memcpy(queued->names, event->address, address_bytes);
    if (event->topic != NULL)
        queued->event.topic = memcpy(queued->names + address_bytes, event->topic, topic_bytes);
    else
        queued->event.partition = -1;
    return queued;
}

void events_emit(struct events *events, struct pst_event event, const char *format, ...)
{
    struct queued_event *queued = events->config->on_event == NULL ? NULL : copy_client_event(&event);
    va_list arguments;

    if (queued == NULL)
        return;
    va_start(arguments, format);
    vsnprintf(queued->text, sizeof queued->text, format, arguments);
    va_end(arguments);
    pthread_mutex_lock(&events->lock);
    if (events->stopped) {
        free(queued);
    } else {
        list_push_back(&events->queue, &queued->link);
        if (!events->wake_posted)
            reactor_post(events->reactor, &events->wake);
        events->wake_posted = true;
    }
    pthread_mutex_unlock(&events->lock);
}
