#include "broker/controller/output.h"

#define ERASING_TEXT "Deleting the corrupt segment" /* after any I/O error in LogLoader.recoverLog */

static bool take_line_prefix(struct str *line, const char *prefix)
{
    size_t length = strlen(prefix);

    if (line->length < length || memcmp(line->at, prefix, length) != 0)
        return false;
    *line = str_of_bytes(line->at + length, line->length - length);
    return true;
}

/* Stack frames, and the complaint of Log4j's API that it has no implementation. */
static bool is_controller_detail(struct str line)
{
    return line.at[0] == '\t' || memmem(line.at, line.length, "Log4j", 5) != NULL;
}

/* Kafka logs an error for each heartbeat and registration that it refuses, which is routine during an
 * election or a restart. The broker reports a refusal that lasts. */
static bool is_refusal_of_broker(struct str line)
{
    static const char *const starts[] = {"request RequestHeader(apiKey=BROKER_HEARTBEAT,",
                                         "request RequestHeader(apiKey=BROKER_REGISTRATION,"};
    const char *found = memmem(line.at, line.length, "request ", 8);

    if (found == NULL || !take_line_prefix(&(struct str){line.at, line.length}, "ControllerApis - "))
        return false;
    line = str_of_bytes(found, line.length - (size_t)(found - line.at));
    return take_line_prefix(&line, starts[0]) || take_line_prefix(&line, starts[1]);
}

/* slf4j-simple prints "WARN Class - text". The JVM's own lines have no level. */
static enum logger_level take_line_level(struct controller_output *output, struct str *line)
{
    static const char *const prefixes[] = {[LOGGER_ERROR] = "ERROR ",
                                           [LOGGER_WARN] = "WARN ",
                                           [LOGGER_INFO] = "INFO ",
                                           [LOGGER_DEBUG] = "DEBUG "};

    for (enum logger_level level = LOGGER_ERROR; level <= LOGGER_DEBUG; level++) {
        if (take_line_prefix(line, prefixes[level])) {
            output->has_level = true;
            return output->level = is_refusal_of_broker(*line) ? LOGGER_DEBUG : level;
        }
    }
    if (is_controller_detail(*line))
        return LOGGER_DEBUG;
    if (take_line_prefix(line, "Terminating due to ")) /* an OutOfMemoryError */
        return LOGGER_ERROR;
    return output->has_level ? output->level : LOGGER_WARN;
}

/* Each level has its own call, and thereby its own rate limit. */
static void log_controller_line(struct controller_output *output)
{
    struct str line = str_of_bytes(output->line, output->length);

    output->is_erasing |= memmem(line.at, line.length, ERASING_TEXT, strlen(ERASING_TEXT)) != NULL &&
                          take_line_prefix(&(struct str){line.at, line.length}, "WARN LogLoader - ");
    switch (take_line_level(output, &line)) {
    case LOGGER_ERROR:
        LOG_ERROR("controller.log", "text=\"%.*s\"", STR_FORMAT(line));
        break;
    case LOGGER_WARN:
        LOG_WARN("controller.log", "text=\"%.*s\"", STR_FORMAT(line));
        break;
    case LOGGER_INFO:
        LOG_INFO("controller.log", "text=\"%.*s\"", STR_FORMAT(line));
        break;
    case LOGGER_DEBUG:
        LOG_DEBUG("controller.log", "text=\"%.*s\"", STR_FORMAT(line));
        break;
    }
}

void controller_output_take(struct controller_output *output, struct str bytes)
{
    for (size_t i = 0; i < bytes.length; i++) {
        if (bytes.at[i] == '\n') {
            if (output->length > 0)
                log_controller_line(output);
            output->length = 0;
        } else if (output->length < sizeof output->line) {
            /* a quote could end the value, so that a client's text would become a field of the event */
            output->line[output->length++] = bytes.at[i] == '"' ? '\'' : bytes.at[i];
        }
    }
}
