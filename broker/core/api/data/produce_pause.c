#include "broker/core/api/data/produce_pause.h"

#include "broker/core/log/files/disk_backlog.h"
#include "broker/core/request/session.h"

void produce_slow_down(const struct call *call, int64_t pause_us)
{
    struct session *session = call->session;
    int64_t now_us;

    if (pause_us == 0 || session == NULL)
        return;
    now_us = clock_monotonic_us(call->env->clock);
    disk_pause_extend(&session->disk_pause, now_us, pause_us);
    conn_mute(session->conn, disk_pause_left_ms(&session->disk_pause, now_us));
}
