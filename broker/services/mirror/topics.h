/* Creates the copies of the source's topics, and makes their partitions and settings follow the source. Only
 * the live broker with the lowest id does that.
 *
 * Thread: the reactor's, unless a comment says otherwise. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_TOPICS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_TOPICS_H

#include "broker/services/mirror/source.h"
#include "protocol/mirror_state.h"

struct api_env;
struct arena;
struct describe_log_dirs_response;
struct mirror_topics;

/* Starts to work when the source's metadata arrives. Borrows all but the pattern. Returns NULL if memory
 * runs out. */
struct mirror_topics *mirror_topics_new(const struct api_env *api, struct reactor *reactor,
                                        struct mirror_source *source, const char *pattern);
/* Call it after source_stop, while the reactor runs. It ends the thread.
 * Any thread but the reactor's and the control thread. Accepts NULL. */
void mirror_topics_stop(struct mirror_topics *topics);
/* Any thread, after the reactor has stopped. Accepts NULL. */
void mirror_topics_free(struct mirror_topics *topics);

/* Whether a copy always has the value that is in effect at the source. Any thread. */
bool mirror_follows_setting(struct str name);

/* Calls `fn` for each topic of the source that matches the pattern, and that is not copied or whose
 * partitions or settings do not follow the source. A null name stands for all topics. Other brokers than
 * the one with the lowest id report nothing. `delivers_to` is NULL except for a delay topic. `fn` runs under
 * a lock. Any thread. */
void mirror_topics_each_problem(struct mirror_topics *topics,
                                void (*fn)(void *arg, struct str topic, enum mirror_refusal kind,
                                           const char *reason, const char *delivers_to),
                                void *arg);
/* Returns the age of the source's last listing that this broker has worked through, or -1. */
int64_t mirror_topics_age_ms(const struct mirror_topics *topics);
/* Makes the next pass look at every topic and group. With `for_attach`, it also compares the ends of the
 * topics that may be attached. Any thread. */
void mirror_topics_refresh(struct mirror_topics *topics, bool for_attach);
/* Fills in MirrorAttachable, which is empty on other brokers than the one with the lowest id. Returns false
 * if the arena is full. Any thread. */
MUST_CHECK bool mirror_topics_list_attachable(struct mirror_topics *topics, struct arena *arena,
                                              struct describe_log_dirs_response *response);

#endif
