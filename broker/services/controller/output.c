#include "broker/services/controller/output.h"

#define ERASING_TEXT "Deleting the corrupt segment" /* after any I/O error in LogLoader.recoverLog */
#define TIMEOUT_TEXT "channel manager timed out"

/* Stack frames, and the complaint of Log4j's API that it has no implementation. */
static bool is_controller_detail(struct str line)
{
    return line.at[0] == '\t' || memmem(line.at, line.length, "Log4j", 5) != NULL;
}

/* Kafka logs an error for each request that it refuses, which any user can cause. Refused heartbeats and
 * registrations are routine during an election or a restart, and the broker reports a refusal that lasts.
 * A controller that stops fails the requests that still arrive. */
static enum logger_level level_of_request_error(const struct controller_output *output, struct str line)
{
    static const char header[] = "request RequestHeader(apiKey=";
    const char *found = memmem(line.at, line.length, header, strlen(header));
    struct str api;

    if (found == NULL)
        return LOGGER_ERROR;
    found += strlen(header);
    api = str_of_bytes(found, line.length - (size_t)(found - line.at));
    if (output->is_stopping || str_starts_with(api, "CONTROLLER_REGISTRATION,") ||
        str_starts_with(api, "BROKER_HEARTBEAT,") || str_starts_with(api, "BROKER_REGISTRATION,"))
        return LOGGER_DEBUG;
    return LOGGER_WARN;
}

static enum logger_level level_of_error(const struct controller_output *output, struct str line)
{
    if (str_starts_with(line, "ControllerApis - "))
        return level_of_request_error(output, line);
    /* a slow event, and a registration that Kafka repeats until there is a quorum */
    if (str_starts_with(line, "EventPerformanceMonitor - ") ||
        (str_starts_with(line, "ControllerRegistrationManager - ") &&
         memmem(line.at, line.length, TIMEOUT_TEXT, strlen(TIMEOUT_TEXT)) != NULL))
        return LOGGER_WARN;
    return LOGGER_ERROR;
}

/* After the prefix, slf4j-simple prints " WARN Class - text". */
static enum logger_level take_message_level(const struct controller_output *output, struct str *line)
{
    if (str_take_prefix(line, " ERROR "))
        return level_of_error(output, *line);
    if (str_take_prefix(line, " WARN "))
        return LOGGER_WARN;
    return str_take_prefix(line, " INFO ") ? LOGGER_INFO : LOGGER_DEBUG;
}

/* A line without the prefix continues a message, or is the JVM's own. */
static enum logger_level level_of_other_line(const struct controller_output *output, struct str line)
{
    if (is_controller_detail(line))
        return LOGGER_DEBUG;
    if (!output->has_level || str_starts_with(line, "Terminating due to ")) /* an OutOfMemoryError */
        return LOGGER_WARN;
    return output->level;
}

/* Each level has its own call, and thereby its own rate limit. */
static void log_controller_text(enum logger_level level, struct str text, bool continues)
{
    const char *more = continues ? " continued=true" : "";

    switch (level) {
    case LOGGER_ERROR:
        LOG_ERROR("controller.log", "text=\"%.*s\"%s", STR_FORMAT(text), more);
        break;
    case LOGGER_WARN:
        LOG_WARN("controller.log", "text=\"%.*s\"%s", STR_FORMAT(text), more);
        break;
    case LOGGER_INFO:
        LOG_INFO("controller.log", "text=\"%.*s\"%s", STR_FORMAT(text), more);
        break;
    case LOGGER_DEBUG:
        LOG_DEBUG("controller.log", "text=\"%.*s\"%s", STR_FORMAT(text), more);
        break;
    }
}

static void log_controller_line(struct controller_output *output)
{
    struct str line = str_of_bytes(output->line, output->length);

    if (!str_take_prefix(&line, output->prefix)) {
        log_controller_text(level_of_other_line(output, line), line, output->has_level);
        return;
    }
    output->has_level = true;
    output->level = take_message_level(output, &line);
    if (memmem(line.at, line.length, ERASING_TEXT, strlen(ERASING_TEXT)) != NULL &&
        str_starts_with(line, "LogLoader - "))
        output->is_erasing = true;
    log_controller_text(output->level, line, false);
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
