#include "tests/sim/broker/known.h"

#include "common/bug.h"
#include "tests/harness/c/temp_dir.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>

#define MET_BY "\nmet_by = "

static struct known_entry entries[32];
static unsigned entry_count;

static void read_section(const char *section)
{
    const char *met_by = strstr(section, MET_BY);
    struct known_entry *entry = &entries[entry_count];

    if (strstr(section, "\nkind = simulations\n") == NULL)
        return;
    BUG_ON(entry_count++ == COUNT_OF(entries));
    snprintf(entry->name, sizeof entry->name, "%.*s", (int)strcspn(section, "]"), section);
    if (met_by == NULL)
        errx(2, KNOWN_LIST ": give [%s] the key met_by", entry->name);
    met_by += strlen(MET_BY);
    snprintf(entry->met_by, sizeof entry->met_by, "%.*s", (int)strcspn(met_by, "\n"), met_by);
}

void known_load(void)
{
    size_t length;
    char *list = file_get(KNOWN_LIST, &length);

    for (char *next = strstr(list, "\n["); next != NULL;) {
        const char *section = next + 2;

        next = strstr(section, "\n[");
        if (next != NULL)
            *next = '\0';
        read_section(section);
    }
    free(list);
}

void known_finding(const char *kind)
{
    unsigned index = 0;

    trace("known finding: %s", kind);
    while (index < entry_count && strcmp(entries[index].name, kind) != 0)
        index++;
    if (index < entry_count)
        run->known_met |= UINT32_C(1) << index;
    if (run->reports_known || index == entry_count)
        finding(kind, "this fault is or was listed in " KNOWN_LIST);
}

const struct known_entry *known_at(unsigned index)
{
    return index < entry_count ? &entries[index] : NULL;
}
