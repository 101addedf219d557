#include "protocol/access/principal.h"

#include <stdlib.h>

struct principal principal_anonymous = {
    .type = {"User", 4}, .name = {"ANONYMOUS", 9}, .host = {"", 0}, .references = 0};

struct principal *principal_new(struct str type, struct str name, struct str host)
{
    struct principal *principal = malloc(sizeof *principal + type.length + name.length + host.length);
    struct str *to[3];
    const struct str from[3] = {type, name, host};
    char *at;

    if (principal == NULL)
        return NULL;
    principal->references = 1;
    to[0] = &principal->type;
    to[1] = &principal->name;
    to[2] = &principal->host;
    at = (char *)(principal + 1);
    for (int i = 0; i < 3; i++) {
        if (from[i].length > 0)
            memcpy(at, from[i].at, from[i].length);
        *to[i] = str_of_bytes(at, from[i].length);
        at += from[i].length;
    }
    return principal;
}

struct principal *principal_ref(struct principal *principal)
{
    if (principal->references > 0)
        principal->references++;
    return principal;
}

void principal_unref(struct principal *principal)
{
    if (principal != NULL && principal->references > 0 && --principal->references == 0)
        free(principal);
}
