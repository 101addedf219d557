#include "broker/admin/metrics/metrics_quorum.h"

#include "broker/metadata/quorum_state.h"
#include "common/text/prometheus.h"

void metrics_write_quorum(struct metadata *md, struct buf *to)
{
    struct quorum_state state = quorum_state_of(md);

    metric_family(
        to, "penstock_controller_silence_seconds", "gauge",
        "Time since an active controller last sent this broker a usable response; 0 for a single node.");
    metric_name(to, "penstock_controller_silence_seconds");
    metric_value_seconds(to, state.silence_us);
    metric_single(to, "penstock_metadata_lag_records", "gauge",
                  "Committed metadata records that this broker knows of and has not applied yet.",
                  state.lag_records);
}
