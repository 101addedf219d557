#include "common/text/prometheus.h"

#include "common/json/emit.h"
#include "common/utf8.h"

#include <stdio.h>
#include <string.h>

void metric_family(struct buf *to, const char *name, const char *type, const char *help)
{
    buf_printf(to, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void metric_name(struct buf *to, const char *name)
{
    buf_append_text(to, name);
}

/* ---- labels ---- */

static bool is_plain(uint8_t byte)
{
    return byte >= ' ' && byte < 0x7f && byte != '"' && byte != '\\';
}

static void append_label_text(struct buf *to, struct str value)
{
    const uint8_t *at = (const uint8_t *)value.at;
    size_t left = value.length;

    while (left > 0) {
        size_t length = 0;

        while (length < left && is_plain(at[length]))
            length++;
        if (length == 0)
            length = utf8_length(at, left);
        if (length == 0)
            buf_printf(to, "\\\\x%02x", *at);
        else if (*at == '\n')
            buf_append_text(to, "\\n");
        else if (*at == '"' || *at == '\\')
            buf_printf(to, "\\%c", *at);
        else
            buf_append(to, at, length);
        if (length == 0)
            length = 1;
        at += length;
        left -= length;
    }
}

/* The first label opens the braces, the value closes them. */
static void begin_label(struct buf *to, const char *label)
{
    bool first = to->length > 0 && to->at[to->length - 1] != '"';

    buf_append(to, first ? "{" : ",", 1);
    buf_append_text(to, label);
    buf_append(to, "=\"", 2);
}

void metric_label(struct buf *to, const char *label, struct str value)
{
    begin_label(to, label);
    append_label_text(to, value);
    buf_append(to, "\"", 1);
}

void metric_label_number(struct buf *to, const char *label, int64_t value)
{
    begin_label(to, label);
    emit_signed(to, value);
    buf_append(to, "\"", 1);
}

/* ---- values ---- */

static void begin_metric_value(struct buf *to)
{
    if (to->length > 0 && to->at[to->length - 1] == '"')
        buf_append(to, "} ", 2);
    else
        buf_append(to, " ", 1);
}

void metric_value(struct buf *to, int64_t value)
{
    begin_metric_value(to);
    emit_signed(to, value);
    buf_append(to, "\n", 1);
}

void metric_value_seconds(struct buf *to, int64_t us)
{
    begin_metric_value(to);
    buf_printf(to, "%.6f\n", (double)us / 1e6);
}

void metric_single(struct buf *to, const char *name, const char *type, const char *help, int64_t value)
{
    metric_family(to, name, type, help);
    metric_name(to, name);
    metric_value(to, value);
}

/* ---- histograms ---- */

static void begin_part(struct buf *to, const char *name, const char *part, const struct metric_tag *tags,
                       unsigned tag_count)
{
    metric_name(to, name);
    metric_name(to, part);
    for (unsigned i = 0; i < tag_count; i++)
        metric_label(to, tags[i].label, tags[i].value);
}

void metric_durations(struct buf *to, const char *name, const struct metric_tag *tags, unsigned tag_count,
                      const struct duration_sums *sums)
{
    uint64_t below = 0;

    for (unsigned i = 0; i < DURATION_BOUNDS; i++) {
        char bound[16];

        below += sums->counts[i];
        snprintf(bound, sizeof bound, "%g", (double)duration_bounds_us[i] / 1e6);
        begin_part(to, name, "_bucket", tags, tag_count);
        metric_label(to, "le", str_of(bound));
        metric_value(to, (int64_t)below);
    }
    begin_part(to, name, "_bucket", tags, tag_count);
    metric_label(to, "le", STR_LITERAL("+Inf"));
    metric_value(to, (int64_t)sums->count);
    begin_part(to, name, "_sum", tags, tag_count);
    metric_value_seconds(to, (int64_t)sums->sum_us);
    begin_part(to, name, "_count", tags, tag_count);
    metric_value(to, (int64_t)sums->count);
}
