#include "broker/core/service/service.h"

const struct service missing_service = {0};

const struct service_row *service_rows(const struct api_env *api)
{
    static const struct service_row end = {0};

    return api->services == NULL ? &end : api->services->rows;
}

void *service_state(const struct api_env *api, const char *name)
{
    FOR_EACH_SERVICE (row, service_rows(api)) {
        if (strcmp(row->name, name) == 0)
            return api->services->states[row - api->services->rows];
    }
    return NULL;
}

enum pst_status services_start(struct services *services, enum service_start step,
                               const struct service_host *host)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; services->rows[i].name != NULL && status == PST_OK; i++) {
        if (services->rows[i].service->start[step] != NULL)
            status = services->rows[i].service->start[step](host, &services->states[i]);
    }
    return status;
}

void services_stop(const struct services *services, enum service_stop step)
{
    for (size_t i = SERVICES_MAX; i-- > 0;) {
        if (services->states[i] != NULL && services->rows[i].service->stop[step] != NULL)
            services->rows[i].service->stop[step](services->states[i]);
    }
}

bool services_have_unfinished_work(const struct services *services)
{
    for (size_t i = 0; i < SERVICES_MAX; i++) {
        if (services->states[i] != NULL && services->rows[i].service->has_unfinished_work != NULL &&
            services->rows[i].service->has_unfinished_work(services->states[i]))
            return true;
    }
    return false;
}

void services_announce(const struct services *services)
{
    for (size_t i = 0; services->rows[i].name != NULL; i++) {
        if (services->states[i] != NULL && services->rows[i].service->announce != NULL)
            services->rows[i].service->announce(services->states[i]);
    }
}

void services_tick(const struct services *services, const struct api_env *api)
{
    for (size_t i = 0; services->rows[i].name != NULL; i++) {
        if (services->states[i] != NULL && services->rows[i].service->tick != NULL)
            services->rows[i].service->tick(services->states[i], api);
    }
}

void services_apply_options(const struct services *services, const struct broker_options *options)
{
    for (size_t i = 0; services->rows[i].name != NULL; i++) {
        if (services->states[i] != NULL && services->rows[i].service->on_options != NULL)
            services->rows[i].service->on_options(services->states[i], options);
    }
}

void services_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    const struct services *services = arg;

    for (size_t i = 0; services->rows[i].name != NULL; i++) {
        if (services->states[i] != NULL && services->rows[i].service->on_metadata != NULL)
            services->rows[i].service->on_metadata(services->states[i], image, delta);
    }
}
