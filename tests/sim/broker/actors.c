#include "tests/sim/broker/actors.h"

#include "tests/sim/broker/scheduler.h"
#include "tests/sim/broker/settings.h"

static struct actor_thread {
    bool has_started, must_end;
    pthread_t id;
    void (*ended)(void);
    const struct step *step; /* NULL while it is free */
} actors[ACTOR_MACHINE];

static void run_step(const struct step *step)
{
    struct client client;

    client_init(&client, step->actor - step->kind->actor);
    client.dice = dice_of(step->seed);
    client.topic = step->topic;
    trace("STEP %u: %s", step->number, step->kind->name);
    step->kind->run(&client);
    arena_free(client.arena);
}

static void *run_actor(void *arg)
{
    struct actor_thread *actor = arg;

    scheduler_never_preempt(); /* the broker must not stop while a client is inside it to connect */
    while (actor->step != NULL || !actor->must_end) {
        if (actor->step == NULL) {
            scheduler_wait(actor, NEVER);
            continue;
        }
        run_step(actor->step);
        actor->ended();
        actor->step = NULL;
        scheduler_wake_all(actor);
    }
    return NULL;
}

void actors_begin_step(const struct step *step, void (*ended)(void))
{
    struct actor_thread *actor = actors + step->actor;

    run->chance = dice_of(step->seed + 1);
    if (step->actor == ACTOR_MACHINE) {
        run_step(step);
        return;
    }
    if (!actor->has_started)
        actor->has_started = pthread_create(&actor->id, NULL, run_actor, actor) == 0;
    while (actor->step != NULL)
        scheduler_wait(actor, NEVER);
    actor->step = step;
    actor->ended = ended;
    scheduler_wake_all(actor);
    if (step->pause_us > 0)
        scheduler_wait(actor, now_us() + step->pause_us);
}

void actors_finish(void)
{
    for (struct actor_thread *actor = actors; actor < actors + ACTOR_MACHINE; actor++) {
        actor->must_end = true;
        scheduler_wake_all(actor);
        if (actor->has_started)
            pthread_join(actor->id, NULL);
        actor->has_started = false;
    }
}
