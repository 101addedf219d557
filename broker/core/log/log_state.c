#include "broker/core/log/log_state.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"

/* clang-format off */
static const unsigned allowed_operations[LOG_STATE_COUNT] = {
    [LOG_SHORT]       =              LOG_REPLICATE | LOG_ROLL | LOG_TRUNCATE | LOG_REWRITE | LOG_SAVE | LOG_SCAN,
    [LOG_SEALING_GAP] =                              LOG_ROLL | LOG_TRUNCATE | LOG_REWRITE | LOG_SAVE | LOG_SCAN,
    [LOG_TRUNCATING]  =                                                        LOG_REWRITE | LOG_SAVE | LOG_SCAN,
    [LOG_STOPPING]    = LOG_APPEND | LOG_REPLICATE | LOG_ROLL | LOG_TRUNCATE | LOG_REWRITE | LOG_SAVE,
    [LOG_PAUSING]     =                                                                      LOG_SAVE,
    [LOG_PAUSED]      = 0,
    [LOG_OFFLINE]     = 0,
    [LOG_DELETED]     = 0,
};
/* clang-format on */

#define FINAL_STATES      (1u << LOG_OFFLINE | 1u << LOG_DELETED)
#define CONCURRENT_STATES (FINAL_STATES | 1u << LOG_STOPPING | 1u << LOG_PAUSING)

static unsigned current_log_states(const struct log *log)
{
    return log->states | (log->dir != NULL && log_dir_is_offline(log->dir) ? 1u << LOG_OFFLINE : 0);
}

static enum pst_status permit_in_states(unsigned states, enum log_operation operation)
{
    for (unsigned rest = states; rest != 0; rest &= rest - 1)
        if ((allowed_operations[__builtin_ctz(rest)] & operation) == 0)
            return (states & FINAL_STATES) != 0 ? PST_OFFLINE : PST_AGAIN;
    return PST_OK;
}

enum pst_status log_permit(const struct log *log, enum log_operation operation)
{
    return permit_in_states(current_log_states(log), operation);
}

bool log_may(const struct log *log, enum log_operation operation)
{
    return log_permit(log, operation) == PST_OK;
}

bool log_may_finish(const struct log *log, enum log_operation operation)
{
    return permit_in_states(log->states & ~CONCURRENT_STATES, operation) == PST_OK;
}

bool log_is_in(const struct log *log, enum log_state state)
{
    return ((state == LOG_OFFLINE ? current_log_states(log) : log->states) & 1u << state) != 0;
}

bool log_enter(struct log *log, enum log_state state)
{
    return (atomic_fetch_or(&log->states, 1u << state) & 1u << state) == 0;
}

void log_leave(struct log *log, enum log_state state)
{
    ASSERT((FINAL_STATES & 1u << state) == 0);
    atomic_fetch_and(&log->states, ~(1u << state));
}

bool log_is_offline(const struct log *log)
{
    return log_is_in(log, LOG_OFFLINE);
}

bool log_is_paused(const struct log *log)
{
    return (log->states & (1u << LOG_PAUSING | 1u << LOG_PAUSED)) != 0;
}
