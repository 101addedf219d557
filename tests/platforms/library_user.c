/* Sends one record with libpenstock: library_user NAME=VALUE... */
#include <penstock/penstock.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
    struct pst_config *config = pst_config_new();
    struct pst_record record = PST_RECORD_INIT;
    struct pst_error error = {0};
    struct pst_client *client = NULL;
    struct pst_producer *producer = NULL;
    int64_t offset;

    record.topic = "orders";
    for (int i = 1; i < argc && error.code == PST_ERR_NONE; i++) {
        char *value = argv[i] + strcspn(argv[i], "=");

        if (*value != '\0')
            *value++ = '\0';
        error.code = pst_config_set(config, argv[i], value, &error);
    }
    if (error.code || pst_client_new(config, &client, &error) ||
        pst_producer_new(client, NULL, NULL, &producer, &error) ||
        pst_produce_wait(producer, &record, NULL, &offset, &error))
        fprintf(stderr, "%s\n", error.text);
    pst_producer_free(producer);
    pst_client_free(client);
    pst_config_free(config);
    return error.code != PST_ERR_NONE;
}
