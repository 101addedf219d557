#include "common/shared_library.h"

#include <dlfcn.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>

bool shared_libraries_are_loadable(void)
{
    const ElfW(Phdr) *headers = (const void *)getauxval(AT_PHDR);

    for (size_t i = 0; i < getauxval(AT_PHNUM); i++)
        if (headers[i].p_type == PT_INTERP)
            return true;
    return false;
}

void shared_library_open(struct shared_library *library, const char *soname)
{
    library->handle = dlopen(soname, RTLD_NOW | RTLD_LOCAL);
    if (library->handle == NULL)
        snprintf(library->problem, sizeof library->problem, "%s", dlerror());
}

void shared_library_find(struct shared_library *library, const char *name, void *field)
{
    void *symbol;

    if (library->problem[0] != '\0')
        return;
    symbol = dlsym(library->handle, name);
    if (symbol == NULL)
        snprintf(library->problem, sizeof library->problem, "it lacks %s", name);
    memcpy(field, &symbol, sizeof symbol);
}
