/* Chooses the provider. The tools do not link this file, and so link no code that connects to controllers. */
#include "broker/core/metadata/metadata_internal.h"

#include "broker/core/peers/in_cluster.h"

enum pst_status metadata_open(const struct metadata_settings *settings, struct metadata **ret,
                              char **ret_text)
{
    *ret_text = NULL;
    return in_cluster(settings->peers) ? quorum_open(settings, ret, ret_text)
                                       : metadata_open_standalone(settings, ret, ret_text);
}
