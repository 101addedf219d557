/* Streams topologies and metadata images from one line of text. Any failure aborts the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_TOPOLOGIES_H
#define PENSTOCK_TESTS_SUPPORT_TOPOLOGIES_H

#include "broker/core/group/streams/sticky_assignor.h"
#include "broker/core/group/streams/topology.h"

#include "msg/streams_group_heartbeat.h"

/* Parses "0 <a >r; 1 <b* ~r/4* =c". A subtopology is an id followed by topics: `<` marks a source, `>` a
 * repartition topic that it writes, `~` one that it reads, and `=` a changelog, which gets
 * cleanup.policy=compact. `/4` is a partition count, and `*` puts an input into the subtopology's
 * co-partition group. The result is in the arena and borrows the text. */
struct streams_group_heartbeat_request_topology *sent_topology(const char *text, struct arena *arena);
/* The text must be a valid topology. Free the result with topology_free. */
struct topology *topology_of_text(const char *text);
/* Calls topology_configure with an image that has these topics: "a/2 b/4". */
void configure_with_topics(struct topology *topology, const char *topics);

/* Calls sticky_assign, checks what it promises about any result, and makes the result the members' previous
 * assignment. Returns the number of active tasks that have a new owner. */
size_t assign_and_verify(const struct topology *topology, struct sticky_member *members, uint32_t count,
                         int32_t standby_replicas, struct arena *arena);

#endif
