#include "broker/services/tier/metrics_store.h"

#include "broker/core/service/store_health.h"
#include "common/text/prometheus.h"

void metrics_write_store_age(struct buf *to, const char *name, int64_t ms, const char *help)
{
    metric_family(to, name, "gauge", help);
    if (ms < 0)
        return;
    metric_name(to, name);
    metric_value_seconds(to, ms * 1000);
}

static void write_store_counts(const struct store_health *store, struct buf *to)
{
    const struct {
        const char *name;
        const char *type;
        int64_t value;
        const char *help;
    } families[] = {
        {"penstock_store_requests_total", "counter", store->requests, "Requests to the object store."},
        {"penstock_store_errors_total", "counter", store->errors, "Requests to the store that failed."},
        {"penstock_store_uploaded_bytes_total", "counter", store->uploaded_bytes, "Bytes sent to the store."},
        {"penstock_store_downloaded_bytes_total", "counter", store->downloaded_bytes,
         "Bytes read from the store."},
        {"penstock_store_cache_bytes", "gauge", store->cache_bytes, "Disk space of downloaded chunks."},
    };

    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        metric_family(to, families[i].name, families[i].type, families[i].help);
        if (!store->is_used)
            continue;
        metric_name(to, families[i].name);
        metric_value(to, families[i].value);
    }
}

void metrics_write_store(const struct api_env *env, struct buf *to)
{
    struct store_health store;

    store_health_read(env, &store);
    metric_family(to, "penstock_store_problem", "gauge",
                  "1 if this broker fails this health check of the object store.");
    for (unsigned i = 0; store.is_used && i < STORE_CHECK_COUNT; i++) {
        metric_name(to, "penstock_store_problem");
        metric_label(to, "check", str_of(health_check_name(store.checks[i].check)));
        metric_value(to, store.checks[i].fails);
    }
    metrics_write_store_age(to, "penstock_upload_backlog_seconds", store.is_used ? store.backlog_ms : -1,
                            "How long the oldest sealed segment has waited for its upload.");
    write_store_counts(&store, to);
}
