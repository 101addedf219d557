#include "common/store/libcurl.h"

#include <dlfcn.h>
#include <link.h>
#include <pthread.h>
#include <string.h>
#include <sys/auxv.h>

struct libcurl libcurl;

static char problem[256];

bool libcurl_is_loadable(void)
{
    const ElfW(Phdr) *headers = (const void *)getauxval(AT_PHDR);

    for (size_t i = 0; i < getauxval(AT_PHNUM); i++)
        if (headers[i].p_type == PT_INTERP)
            return true;
    return false;
}

static void find_function(void *library, const char *name, void *field)
{
    void *function = dlsym(library, name);

    if (function == NULL)
        snprintf(problem, sizeof problem, "it lacks %s", name);
    memcpy(field, &function, sizeof function);
}

static void load(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

    if (library == NULL) {
        snprintf(problem, sizeof problem, "%s", dlerror());
        return;
    }
#define FIND(name) find_function(library, "curl_" #name, &libcurl.name);
    LIBCURL_FUNCTIONS(FIND)
#undef FIND
    if (problem[0] == '\0' && libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        snprintf(problem, sizeof problem, "curl_global_init failed");
}

const char *libcurl_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, load);
    return problem[0] == '\0' ? NULL : problem;
}
