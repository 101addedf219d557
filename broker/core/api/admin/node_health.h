/* The problems of this node as a whole, each with a detail that names the path or the command.
 *
 * Thread: any that may block briefly. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_NODE_HEALTH_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_NODE_HEALTH_H

#include "common/arena.h"
#include "protocol/health_report.h"

struct api_env;

/* Set `arena` and leave the rest zero. */
struct node_health {
    struct arena *arena;
    const char *details[CHECK_COUNT]; /* of the first case of each check; NULL: it has passed */
    int64_t stray_bytes;
};

void node_health_read(const struct api_env *api, struct node_health *health);

/* Keeps the first detail of each check. */
void node_problem_add(struct node_health *health, enum health_check check, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Returns advice that is no problem and changes no health check, in the arena: what a sync takes on a slow
 * disk, and what helps. Returns NULL if there is none, or if out of memory. Never blocks. */
const char *node_hint(const struct api_env *api, struct arena *arena);

struct log_dir;

struct loss;

/* Copies the directory's losses into the arena. Returns false if out of memory. Never blocks. */
bool node_list_losses(struct arena *arena, const struct log_dir *dir, const struct loss **ret,
                      unsigned *ret_count);

struct inode_counts {
    int64_t total;
    int64_t free;
};

/* Returns false if the directory is unusable, or its file system has no limit. May block briefly. */
bool node_count_inodes(struct log_dir *dir, struct inode_counts *ret);

#endif
