#include "broker/services/schemas/schema_health.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/options/options.h"
#include "broker/services/schemas/schema_store.h"
#include "broker/services/schemas/schema_topic.h"
#include "common/text/prometheus.h"

void schema_health_read(const struct api_env *api, struct node_health *health)
{
    struct schema_store *store = schema_store_of(api);
    struct schema_state *state;
    const char *flaw;
    int32_t lost_id;

    if (store == NULL || !OPTION_NOW(api->options, registry_enable))
        return;
    if (schema_topic_is_foreign(api)) {
        if (store->changes > 0)
            node_problem_add(health, CHECK_REGISTRY_BROKEN,
                             "the topic _schemas has lost flush.messages=1, so it is unprotected and the "
                             "registry refuses changes: set that again, or set "
                             "penstock.registry.enable=false if another registry has taken over");
        return;
    }
    flaw = schema_topic_flaw(api);
    if (flaw != NULL)
        node_problem_add(health, CHECK_REGISTRY_BROKEN, "the topic _schemas %s", flaw);
    if (store->is_unreadable)
        node_problem_add(
            health, CHECK_REGISTRY_BROKEN,
            "the last request could not read the topic _schemas: it is damaged, or its disk has failed");
    lost_id = store->last_id.lost_id;
    state = schema_store_known(store);
    if (lost_id > 0 && state != NULL && schemas_with_id(state, lost_id)->count == 0)
        node_problem_add(
            health, CHECK_REGISTRY_BROKEN,
            "the topic _schemas has lost schemas up to id %d: import them under their old ids. If no record "
            "needs them, raise the next id with `penstock schemas next-id` and restart the broker",
            lost_id);
    schema_state_release(state);
}

/* A negative value is not known, and gets no sample. */
static void write_registry_metric(struct buf *to, const char *name, int64_t value, const char *help)
{
    metric_family(to, name, text_ends_with(name, "_total") ? "counter" : "gauge", help);
    if (value < 0)
        return;
    metric_name(to, name);
    metric_value(to, value);
}

void schema_metrics_write(const struct api_env *api, struct buf *to)
{
    struct schema_store *store = schema_store_of(api);
    struct schema_state *state = schema_store_known(store);

    write_registry_metric(to, "penstock_registry_subjects",
                          state == NULL ? -1 : (int64_t)state->lists[SCHEMAS_BY_SUBJECT].count,
                          "Subjects, including softly deleted ones.");
    write_registry_metric(to, "penstock_registry_schemas",
                          state == NULL ? -1 : (int64_t)state->lists[SCHEMAS_BY_ID].count,
                          "Schema ids that the registry serves.");
    write_registry_metric(to, "penstock_registry_size_bytes", state == NULL ? -1 : (int64_t)state->size_bytes,
                          "Memory of all schemas and settings.");
    write_registry_metric(to, "penstock_registry_changes_total", store->changes,
                          "Registrations, deletions and settings that this broker has stored.");
    write_registry_metric(to, "penstock_registry_failures_total", store->failed_requests,
                          "Requests that the registry could not serve through no fault of the client.");
    schema_state_release(state);
}
