#include "common/os/conditions.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

static pthread_mutex_t conditions_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list listed_conditions = {.next = &listed_conditions, .previous = &listed_conditions};

static bool has_stopped_recurring(const struct condition *condition, int64_t now_us)
{
    return now_us - condition->last_us > CONDITION_LASTING_US / 2;
}

PRINTF_LIKE(5, 0)
static void list_condition(struct condition *condition, bool recurs, int64_t now_us, int kind,
                           const char *format, va_list arguments)
{
    pthread_mutex_lock(&conditions_lock);
    if (!condition->is_listed || has_stopped_recurring(condition, now_us))
        condition->first_us = now_us;
    if (!condition->is_listed)
        list_push_back(&listed_conditions, &condition->link);
    condition->is_listed = true;
    condition->recurs = recurs;
    condition->kind = kind;
    condition->last_us = now_us;
    vsnprintf(condition->text, sizeof condition->text, format, arguments);
    pthread_mutex_unlock(&conditions_lock);
}

void condition_raise(struct condition *condition, int kind, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    list_condition(condition, false, 0, kind, format, arguments);
    va_end(arguments);
}

void condition_recur(struct condition *condition, int64_t now_us, int kind, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    list_condition(condition, true, now_us, kind, format, arguments);
    va_end(arguments);
}

void condition_clear(struct condition *condition)
{
    pthread_mutex_lock(&conditions_lock);
    if (condition->is_listed)
        list_remove(&condition->link);
    condition->is_listed = false;
    pthread_mutex_unlock(&conditions_lock);
}

void conditions_each(int64_t now_us, void (*fn)(void *arg, int kind, const char *text), void *arg)
{
    pthread_mutex_lock(&conditions_lock);
    LIST_FOR_EACH (link, &listed_conditions) {
        const struct condition *condition = CONTAINER_OF(link, struct condition, link);

        if (!condition->recurs || (condition->last_us - condition->first_us >= CONDITION_LASTING_US &&
                                   !has_stopped_recurring(condition, now_us)))
            fn(arg, condition->kind, condition->text);
    }
    pthread_mutex_unlock(&conditions_lock);
}
