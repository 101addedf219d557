/* What `promote` and `attach` know of the cluster at one moment: each topic's penstock.mirror, and what the
 * brokers report of the mirror. They also change that setting here. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_MIRROR_VIEW_H
#define PENSTOCK_CLIENT_CLI_MIRROR_MIRROR_VIEW_H

#include "client/cli/core/cli.h"
#include "protocol/mirror_setting.h"
#include "protocol/mirror_state.h"
#include "protocol/ops/sender.h"

#include "msg/describe_log_dirs.h"

#define VIEW_PROBLEM_BYTES    400
#define VIEW_ALTER_VERSION    1
#define VIEW_OPERATION_DELETE 1
#define FILTER_SETTING        "penstock.copy.filter"

struct viewed_partition {
    int32_t leader; /* -1: none */
    const struct describe_log_dirs_response_mirror_partition
        *row;         /* NULL unless the leader has reported it */
    int64_t asked_us; /* when the leader was asked; cli_now_us */
};

struct viewed_topic {
    struct str name; /* must be first */
    struct mirror_setting setting;
    bool has_zero_size_limit; /* max.message.bytes=0, with which the mirror creates a copy */
    int32_t partition_count;
    struct viewed_partition *partitions;
    bool is_chosen; /* for the caller; false at first */
};

struct viewed_broker {
    int32_t id;
    int64_t asked_us;
    const char *problem; /* why there is no response; NULL: there is one */
    struct describe_log_dirs_response response;
};

/* All data is in the arena. A zeroed view is empty. */
struct mirror_view {
    struct arena *arena;
    struct viewed_topic *topics; /* sorted by name: those of the command line, or else all that are listed */
    size_t topic_count;
    struct viewed_broker *brokers;
    size_t broker_count;
    char problem[VIEW_PROBLEM_BYTES]; /* after a failure */
};

enum view_outcome {
    VIEW_DONE,
    VIEW_RETRY,  /* a broker or the controller is away; view->problem says which */
    VIEW_FAILED, /* trying again does not help, and an error was printed */
};

/* Returns NULL if there is a response, and otherwise the reason. */
const char *mirror_view_send(const struct cli *cli, const struct outgoing_request *outgoing);
/* Whether the command line names the topic, or none at all. */
bool mirror_names_topic(const struct cli *cli, struct str topic);

/* Replaces the view. A broker that does not respond is no failure. `request` goes to each broker. A named
 * topic must exist, unless it asks for the attachable ones. */
enum view_outcome mirror_view_take(const struct cli *cli, struct describe_log_dirs_request *request,
                                   struct mirror_view *view);
void mirror_view_free(struct mirror_view *view);
/* Returns NULL if the view lacks the topic. */
struct viewed_topic *mirror_view_find(const struct mirror_view *view, struct str name);
/* Returns the broker that compares the topics with the source's, or else any that has responded, or NULL. */
const struct viewed_broker *mirror_view_planner(const struct mirror_view *view);
/* Gives each chosen topic its `setting` with this stage. With `only_checks`, it changes nothing. After a
 * failure, some of the topics may have changed. MIRROR_STAGE_PROMOTED also removes a size limit of zero, and
 * MIRROR_STAGE_COPYING a filtered topic's link. */
enum view_outcome mirror_view_set_stage(const struct cli *cli, struct mirror_view *view,
                                        enum mirror_stage stage, bool only_checks);

#endif
