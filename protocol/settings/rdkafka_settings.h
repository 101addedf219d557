/* librdkafka's settings and values that need more than an alias in options.def.  Thread: any. */
#ifndef PENSTOCK_PROTOCOL_SETTINGS_RDKAFKA_SETTINGS_H
#define PENSTOCK_PROTOCOL_SETTINGS_RDKAFKA_SETTINGS_H

#define RDKAFKA_IGNORED_MAX 64

/* Returns our spelling of a value of the setting `name`, which is usually `value` itself. */
const char *rdkafka_value(const char *name, const char *value);

/* Some settings only tune parts of librdkafka that this library does not have.  Returns the index of such a
 * setting, which is below RDKAFKA_IGNORED_MAX, or -1. */
int rdkafka_ignored_index(const char *name);
const char *rdkafka_ignored_name(int index);
/* Returns what applies instead of the setting. */
const char *rdkafka_ignored_reason(int index);

#endif
