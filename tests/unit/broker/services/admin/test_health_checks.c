/* The health checks that depend on a time series. A real series needs half an hour for a forecast, so the
 * test includes the modules' source and stores the samples itself. */
#include "broker/services/admin/rest/api_overview.c"
#include "broker/services/admin/stats/series.c"

#include "broker/broker_internal.h"
#include "broker/core/api/admin/node_health.h"
#include "broker/services/admin/stats/health_checks.h"
#include "broker/services/http/http_service.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define BYTES_A_SECOND     1e6
#define LARGE_DISK         1e12
#define STEPS_AN_HOUR      (60 * STEPS_A_MINUTE)
#define STEPS_FOR_FORECAST (STEPS_AN_HOUR / 2)

static struct broker_options test_options;
static struct broker *test_broker;
static char *test_dir;

static int start_test_broker(void **state)
{
    struct buf messages;

    (void)state;
    test_dir = temp_dir_make();
    buf_init(&messages, 4096);
    assert_int_equal(options_init(&test_options), PST_OK);
    assert_int_equal(options_set(&test_options, "listeners", "PLAINTEXT://127.0.0.1:0", "test", &messages),
                     PST_OK);
    assert_int_equal(options_set(&test_options, "penstock.http.listener", "", "test", &messages), PST_OK);
    assert_int_equal(options_set(&test_options, "log.dirs", test_dir, "test", &messages), PST_OK);
    assert_int_equal(broker_start(&test_options, &test_broker, &messages), PST_OK);
    buf_free(&messages);
    return 0;
}

static int stop_test_broker(void **state)
{
    (void)state;
    assert_int_equal(broker_stop(test_broker), PST_OK);
    options_free(&test_options);
    temp_dir_remove(test_dir);
    return 0;
}

/* The broker takes the series, and frees its old one. No thread samples it, because the test never ticks. */
static struct series *give_series(struct series *series)
{
    series_free(atomic_exchange(&admin_of(&test_broker->api)->series, series));
    return series;
}

static int64_t count_of_check(const struct api_env *api, enum health_check check)
{
    struct health_scan scan;
    int64_t count;

    health_scan_all(api, &scan);
    count = scan.health.report.counts[check];
    health_scan_free(&scan);
    return count;
}

/* Returns whether the check fails with this series. The status and the overview must agree. */
static bool fails_with(struct series *series, enum health_check check)
{
    struct node_health of_status = {.arena = arena_new(1 << 20)};
    bool fails;

    give_series(series);
    node_health_read(&test_broker->api, &of_status);
    fails = of_status.details[check] != NULL;
    arena_free(of_status.arena);
    assert_int_equal(count_of_check(&test_broker->api, check), fails);
    assert_int_equal(health_check_level(check), HEALTH_LEVEL_AT_RISK);
    return fails;
}

/* The series has an empty disk that never changes, and one of this size. */
static struct series *new_series(double total_bytes)
{
    struct series *series = calloc(1, sizeof *series);

    assert_non_null(series);
    pthread_mutex_init(&series->lock, NULL);
    series->disk_count = 2;
    series->disks = calloc(2, sizeof *series->disks);
    assert_non_null(series->disks);
    series->disks[0] = (struct sampled_disk){.path = "/empty", .now = {LARGE_DISK, LARGE_DISK}};
    series->disks[1] = (struct sampled_disk){.path = "/busy", .now.total_bytes = (int64_t)total_bytes};
    return series;
}

static void push_disk_step(struct series *series, const double values[SERIES_COUNT])
{
    series->disks[1].now.free_bytes = (int64_t)values[SERIES_FREE_BYTES];
    push_step(series, values);
}

/* Returns the count of CHECK_DISK_FILLING after `samples` samples in which `rate` bytes a second were used.
 * The last sample has room for `hours` at BYTES_A_SECOND. */
static int64_t count_filling(unsigned samples, double rate, double hours)
{
    struct series *series = new_series(LARGE_DISK);

    for (unsigned left = samples; left > 0; left--) {
        double values[SERIES_COUNT] = {0};

        values[SERIES_FREE_BYTES] = hours * 3600 * BYTES_A_SECOND + rate * SERIES_STEP_S * (left - 1);
        push_disk_step(series, values);
    }
    return fails_with(series, CHECK_DISK_FILLING);
}

static void a_disk_that_is_full_within_a_day_is_reported(void **state)
{
    (void)state;
    assert_int_equal(count_filling(STEPS_FOR_FORECAST, BYTES_A_SECOND, 1), 1);
    assert_int_equal(count_filling(STEPS_FOR_FORECAST, BYTES_A_SECOND, 23.9), 1);
    assert_int_equal(count_filling(7 * STEPS_AN_HOUR, BYTES_A_SECOND, 23.9), 1); /* the ring has wrapped */
}

static void a_disk_that_lasts_longer_is_not_reported(void **state)
{
    (void)state;
    assert_int_equal(count_filling(STEPS_FOR_FORECAST, BYTES_A_SECOND, 24.1), 0);
    assert_int_equal(count_filling(STEPS_FOR_FORECAST, 0, 1), 0);
    assert_int_equal(count_filling(STEPS_FOR_FORECAST, -BYTES_A_SECOND, 1), 0);
}

static void too_few_samples_give_no_forecast(void **state)
{
    (void)state;
    assert_int_equal(count_filling(STEPS_FOR_FORECAST - STEPS_A_MINUTE, BYTES_A_SECOND, 1), 0);
}

/* Returns a series of `samples` samples in which the disk lost `used` bytes a second, and the logs grew by
 * `logged`. As in a broker, only one step a minute has the size of the logs. */
static struct series *series_after(unsigned samples, double used, double logged)
{
    struct series *series = new_series(LARGE_DISK);

    for (unsigned step = 0; step < samples; step++) {
        double values[SERIES_COUNT] = {0};

        values[SERIES_FREE_BYTES] = 1e10 - used * SERIES_STEP_S * step;
        values[SERIES_LOG_BYTES] = step % STEPS_A_MINUTE == 0 ? 1e12 + logged * SERIES_STEP_S * step : NAN;
        push_disk_step(series, values);
    }
    return series;
}

static void only_a_disk_with_less_than_a_quarter_free_is_reported(void **state)
{
    (void)state;
    for (int percent = 24; percent <= 26; percent += 2) {
        struct series *series = series_after(SERIES_STEPS, BYTES_A_SECOND, 0);
        struct disks *now = &series->disks[1].now;

        now->total_bytes = now->free_bytes * 100 / percent;
        assert_int_equal(fails_with(series, CHECK_DISK_FILLING), percent < 25);
        assert_true(series_disk_forecast(series).full_in_days < 1);
    }
}

static void the_warning_names_the_disk_and_its_hours_despite_missed_samples(void **state)
{
    struct series *series = give_series(new_series(LARGE_DISK));
    struct filling_disk disk;

    (void)state;
    for (unsigned step = 0; step <= 3 * STEPS_AN_HOUR; step++) {
        double seconds = 8 * 3600 - step * SERIES_STEP_S;

        if (step / STEPS_AN_HOUR == 1)
            push_step(series, NULL);
        else
            push_disk_step(series, (double[SERIES_COUNT]){[SERIES_FREE_BYTES] = seconds * BYTES_A_SECOND});
    }
    disk = series_filling_disk(series);
    assert_string_equal(disk.path, "/busy");
    assert_true(disk.hours_left > 4.99 && disk.hours_left < 5.01);
}

/* Twelve partitions get 50 GB a day together, keep it for a day, and delete their segments of 1 GB
 * at once. */
static void a_disk_that_retention_holds_is_never_reported(void **state)
{
    struct series *series = give_series(new_series(100e9));
    double used = 0;

    (void)state;
    for (unsigned step = 0; step < 7 * 24 * STEPS_AN_HOUR; step++) {
        used += 50e9 / (24 * STEPS_AN_HOUR) - (used > 62e9 ? 12e9 : 0);
        push_disk_step(series, (double[SERIES_COUNT]){[SERIES_FREE_BYTES] = 100e9 - used});
        if (step % (10 * STEPS_A_MINUTE) == 0)
            assert_null(series_filling_disk(series).filler);
    }
}

/* The disk has lost 3.6 GB in an hour, and has 6.4 GB left. The records have 75 GB now. */
static bool warns_under_limit(double limit_bytes, double logged)
{
    struct series *series = new_series(100e9);

    series->disks[1].now.limit_bytes = (int64_t)limit_bytes;
    for (unsigned left = STEPS_AN_HOUR; left > 0; left--) {
        series->disks[1].now.limited_bytes = (int64_t)(75e9 - logged * SERIES_STEP_S * left);
        push_disk_step(series, (double[SERIES_COUNT]){[SERIES_FREE_BYTES] =
                                                          6.4e9 + BYTES_A_SECOND * SERIES_STEP_S * left});
    }
    return fails_with(series, CHECK_DISK_FILLING);
}

static void a_disk_that_its_limit_holds_is_not_reported(void **state)
{
    struct log_dir_limit *limit = log_dir_limit(log_manager_dir(test_broker->api.logs, 0));

    (void)state;
    assert_false(warns_under_limit(80e9, BYTES_A_SECOND));
    assert_true(warns_under_limit(80e9, 0)); /* other files grow */
    assert_true(warns_under_limit(90e9, BYTES_A_SECOND));
    limit->bytes = 1000;
    limit->used_bytes = 1100;
    assert_int_equal(disk_of_dir(test_broker->api.logs, 0).limit_bytes, 1000);
    limit->used_bytes = 1101;
    assert_int_equal(disk_of_dir(test_broker->api.logs, 0).limit_bytes, 0);
    limit->bytes = 0;
}

/* A job writes at the start of each period, but only `runs` times. In the end, the disk has room for `hours`
 * at the job's average rate. */
static bool warns_of_job(unsigned period_minutes, unsigned periods, unsigned runs, double hours)
{
    const unsigned period = period_minutes * STEPS_A_MINUTE;
    const double run_bytes = 60.0 * period_minutes * BYTES_A_SECOND;
    double values[SERIES_COUNT] = {[SERIES_FREE_BYTES] = hours * 3600 * BYTES_A_SECOND + runs * run_bytes};
    struct series *series = series_after(0, 0, 0);

    for (unsigned step = 0; step < periods * period; step++) {
        if (step % period == 1 && step / period < runs) {
            values[SERIES_FREE_BYTES] -= run_bytes;
            values[SERIES_LOG_BYTES] += run_bytes;
        }
        push_disk_step(series, values);
    }
    return fails_with(series, CHECK_DISK_FILLING);
}

static void a_periodic_job_is_reported_while_it_runs(void **state)
{
    static const unsigned minutes[] = {15, 22, 30, 60, 120};

    (void)state;
    for (size_t i = 0; i < sizeof minutes / sizeof *minutes; i++) {
        assert_true(warns_of_job(minutes[i], 7, 7, 20));
        assert_true(warns_of_job(minutes[i], 200, 200, 20));
        assert_false(warns_of_job(minutes[i], 200, 200, 30));
        assert_false(warns_of_job(minutes[i], 7 + TREND_MINUTES / minutes[i] + 1, 7, 1));
    }
}

/* The topics grow for a day. Then their retention deletes as much as is written, every `deletion` steps. */
static void the_warning_ends_with_the_growth(void **state)
{
    const unsigned hour = 60 * STEPS_A_MINUTE, day = 24 * hour;

    (void)state;
    for (unsigned deletion = 1; deletion < hour / 2; deletion += 7 * STEPS_A_MINUTE)
        for (unsigned hours = 0; hours < 12; hours += 4) {
            struct series *series = series_after(0, 0, 0);

            for (unsigned step = 0; step < day + hours * hour; step++) {
                unsigned kept = step < day ? step : day - deletion + step % deletion;
                double values[SERIES_COUNT] = {[SERIES_LOG_BYTES] = kept * SERIES_STEP_S * BYTES_A_SECOND};

                values[SERIES_FREE_BYTES] = 34 * 3600 * BYTES_A_SECOND - values[SERIES_LOG_BYTES];
                push_disk_step(series, values);
            }
            assert_int_equal(fails_with(series, CHECK_DISK_FILLING), hours == 0);
        }
}

static void one_deletion_does_not_hide_steady_growth(void **state)
{
    struct series *series = series_after(SERIES_STEPS, BYTES_A_SECOND, BYTES_A_SECOND);

    (void)state;
    for (unsigned minute = 0; minute < 17; minute++)
        series->disks[1].free_bytes.bytes[minute] -= 1e9;
    assert_true(fails_with(series, CHECK_DISK_FILLING));
}

static void requests_must_fail_for_a_minute(void **state)
{
    (void)state;
    for (unsigned steps = STEPS_A_MINUTE - 1; steps <= STEPS_A_MINUTE; steps++) {
        struct series *series = series_after(10, 0, 0);

        for (unsigned i = 0; i < steps; i++)
            push_step(series, (double[SERIES_COUNT]){[SERIES_BROKER_ERRORS] = 1});
        assert_int_equal(fails_with(series, CHECK_REQUESTS_FAILING), steps == STEPS_A_MINUTE);
    }
}

static void a_broker_without_http_samples_its_disks(void **state)
{
    struct series *series = admin_of(&test_broker->api)->series;

    (void)state;
    for (int i = 0; i < 2; i++) {
        series->due_us = 0;
        services_tick(&test_broker->services, &test_broker->api);
        workers_drain(test_broker->api.workers);
    }
    assert_true(series_latest(series, SERIES_FREE_BYTES) > 0);
}

static void a_stuck_control_thread_is_reported(void **state)
{
    struct health stuck = {.is_control_behind = true}; /* the broker's watch would reset its own flag */
    struct api_env api = test_broker->api;

    (void)state;
    api.health = &stuck;
    assert_int_equal(count_of_check(&api, CHECK_METADATA_BEHIND), 1);
}

static struct disk_forecast forecast_after(unsigned samples, double used, double logged)
{
    struct series *series = series_after(samples, used, logged);
    struct disk_forecast forecast = series_disk_forecast(series);

    series_free(series);
    return forecast;
}

static void the_forecast_says_what_fills_the_disk(void **state)
{
    static const unsigned samples[] = {STEPS_FOR_RATES, STEPS_FOR_FORECAST, SERIES_STEPS + 3};

    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        struct disk_forecast forecast = forecast_after(samples[i], 1000, 499);

        assert_true(forecast.used_bytes_per_s == 1000 && forecast.log_bytes_per_s == 499);
        assert_string_equal(forecast.filler->name, "other_files");
        assert_string_equal(forecast_after(samples[i], 1000, -5000).filler->name, "other_files");
        assert_string_equal(forecast_after(samples[i], 1000, 500).filler->name, "topics");
        assert_string_equal(forecast_after(samples[i], 1000, 5000).filler->name, "topics");
        assert_null(forecast_after(samples[i], -1000, 500).filler);
    }
    assert_true(isnan(forecast_after(0, 1000, 0).used_bytes_per_s));
}

static void assert_overview_says(double logged, const char *text)
{
    struct admin admin = {.api = &test_broker->api};
    struct http_call call = {.admin = &admin,
                             .series = give_series(series_after(STEPS_FOR_FORECAST, BYTES_A_SECOND, logged))};

    buf_init(&call.response_body, 1 << 16);
    json_open(&call.response_body, NULL, '{');
    put_health(&call);
    assert_non_null(memmem(call.response_body.at, call.response_body.length, text, strlen(text)));
    buf_free(&call.response_body);
}

static void the_overview_names_the_cause_after_the_warning(void **state)
{
    (void)state;
    assert_overview_says(BYTES_A_SECOND,
                         "within a day at the current rate. The broker's topics cause most of the "
                         "growth, so shorten their retention or add space\"");
    assert_overview_says(
        0, "within a day at the current rate. Most of the growth is not in the broker's topics, "
           "so look for other programs that write to the disk\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_broker_without_http_samples_its_disks),
        cmocka_unit_test(only_a_disk_with_less_than_a_quarter_free_is_reported),
        cmocka_unit_test(the_warning_names_the_disk_and_its_hours_despite_missed_samples),
        cmocka_unit_test(a_disk_that_its_limit_holds_is_not_reported),
        cmocka_unit_test(a_disk_that_retention_holds_is_never_reported),
        cmocka_unit_test(a_periodic_job_is_reported_while_it_runs),
        cmocka_unit_test(the_warning_ends_with_the_growth),
        cmocka_unit_test(one_deletion_does_not_hide_steady_growth),
        cmocka_unit_test(requests_must_fail_for_a_minute),
        cmocka_unit_test(a_stuck_control_thread_is_reported),
        cmocka_unit_test(a_disk_that_is_full_within_a_day_is_reported),
        cmocka_unit_test(a_disk_that_lasts_longer_is_not_reported),
        cmocka_unit_test(too_few_samples_give_no_forecast),
        cmocka_unit_test(the_forecast_says_what_fills_the_disk),
        cmocka_unit_test(the_overview_names_the_cause_after_the_warning),
    };

    return cmocka_run_group_tests(tests, start_test_broker, stop_test_broker);
}
