#include "broker/services/admin/health.h"

#include "broker/core/request/health.h"
#include "broker/services/http/http_call.h"

#define PLAIN_TEXT "text/plain; charset=utf-8"

void handle_get_health_live(struct http_call *call)
{
    buf_append_text(&call->response_body, "ok\n");
    http_respond(call, 200, PLAIN_TEXT);
}

static void describe_recovery(const struct health *health, struct buf *to)
{
    int64_t total = health->total_bytes;
    int64_t verified = health->verified_bytes;

    buf_printf(to, "recovering, %d %%\n", total <= 0 ? 0 : (int)(100.0 * (double)verified / (double)total));
}

static const char *const memberships[] = {
    [MEMBERSHIP_FULL] = "ok\n",
    [MEMBERSHIP_CATCHING_UP] = "catching up: some replicas have not joined the ISR since the start\n",
    [MEMBERSHIP_CONTROLLER_BEHIND] = "catching up: this node's controller is not an up-to-date voter yet\n",
    [MEMBERSHIP_CONTROLLER_DOWN] = "this node's controller is down or has fallen behind\n",
    [MEMBERSHIP_CUT_OFF] = "cut off: this node does not reach the rest of the cluster\n",
    [MEMBERSHIP_FENCED] = "fenced by the controllers\n",
    [MEMBERSHIP_UNREGISTERED] = "unregistered, or replaced by another broker with this node.id\n",
};

void handle_get_health(struct http_call *call)
{
    int state = call->health->state;
    int membership = call->health->membership;
    bool is_stalled = call->health->do_appends_hang;
    bool is_behind = call->health->is_control_behind;
    bool is_ready = state == HEALTH_SERVING && membership == MEMBERSHIP_FULL && !is_stalled && !is_behind;

    switch ((enum health_state)state) {
    case HEALTH_STARTING:
        buf_append_text(&call->response_body, "starting\n");
        break;
    case HEALTH_RECOVERING:
        describe_recovery(call->health, &call->response_body);
        break;
    case HEALTH_SERVING:
        if (is_stalled)
            buf_append_text(&call->response_body, "stalled: the disk of a log directory does not respond\n");
        else if (is_behind)
            buf_append_text(&call->response_body, "behind: the control thread applies no metadata\n");
        else
            buf_append_text(&call->response_body, memberships[membership]);
        break;
    case HEALTH_FAILED:
        buf_append_text(&call->response_body, "every log directory has failed\n");
        break;
    case HEALTH_STOPPING:
        buf_append_text(&call->response_body, "stopping\n");
        break;
    }
    http_respond(call, is_ready ? 200 : 503, PLAIN_TEXT);
}
