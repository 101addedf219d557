#include "broker/services/relay/offset_set.h"

#include <stdlib.h>
#include <string.h>

#define PAGE_WORDS   512
#define PAGE_OFFSETS (PAGE_WORDS * 64)

struct offset_page {
    unsigned count;
    uint64_t words[PAGE_WORDS];
};

void offset_set_free(struct offset_set *set)
{
    for (size_t i = 0; i < set->page_count; i++)
        free(set->pages[i]);
    free(set->pages);
    *set = (struct offset_set){0};
}

static struct offset_page *page_of_offset(const struct offset_set *set, int64_t offset)
{
    int64_t index = offset / PAGE_OFFSETS - set->first_page;

    return offset < 0 || index < 0 || index >= (int64_t)set->page_count ? NULL : set->pages[index];
}

static uint64_t *word_of_offset(struct offset_page *page, int64_t offset)
{
    return &page->words[offset % PAGE_OFFSETS / 64];
}

static uint64_t bit_of_offset(int64_t offset)
{
    return (uint64_t)1 << (offset % 64);
}

static struct offset_page *add_offset_page(struct offset_set *set, int64_t number)
{
    int64_t first = set->page_count == 0 ? number : set->first_page;
    size_t before = number < first ? (size_t)(first - number) : 0;
    size_t count = before + set->page_count;
    struct offset_page *page = calloc(1, sizeof *page);
    struct offset_page **pages;

    first -= (int64_t)before;
    if ((size_t)(number - first) >= count)
        count = (size_t)(number - first) + 1;
    pages = page == NULL ? NULL : calloc(count, sizeof(struct offset_page *));
    if (pages == NULL) {
        free(page);
        return NULL;
    }
    if (set->page_count > 0)
        memcpy(pages + before, set->pages, set->page_count * sizeof(struct offset_page *));
    free(set->pages);
    pages[number - first] = page;
    set->pages = pages;
    set->page_count = count;
    set->first_page = first;
    return page;
}

bool offset_set_has(const struct offset_set *set, int64_t offset)
{
    struct offset_page *page = page_of_offset(set, offset);

    return page != NULL && (*word_of_offset(page, offset) & bit_of_offset(offset)) != 0;
}

bool offset_set_add(struct offset_set *set, int64_t offset)
{
    struct offset_page *page = page_of_offset(set, offset);

    if (offset_set_has(set, offset))
        return true;
    if (page == NULL)
        page = add_offset_page(set, offset / PAGE_OFFSETS);
    if (page == NULL)
        return false;
    *word_of_offset(page, offset) |= bit_of_offset(offset);
    page->count++;
    set->count++;
    return true;
}

bool offset_set_remove(struct offset_set *set, int64_t offset)
{
    struct offset_page *page = page_of_offset(set, offset);
    size_t empty = 0;

    if (!offset_set_has(set, offset))
        return false;
    *word_of_offset(page, offset) &= ~bit_of_offset(offset);
    set->count--;
    if (--page->count > 0)
        return true;
    free(page);
    set->pages[offset / PAGE_OFFSETS - set->first_page] = NULL;
    while (empty < set->page_count && set->pages[empty] == NULL)
        empty++;
    set->page_count -= empty;
    set->first_page += (int64_t)empty;
    memmove(set->pages, set->pages + empty, set->page_count * sizeof(struct offset_page *));
    return true;
}

/* Returns PAGE_OFFSETS if no bit is set from `bit` on. */
static int64_t next_bit_in_page(const struct offset_page *page, int64_t bit)
{
    uint64_t mask = ~(bit_of_offset(bit) - 1);

    for (int64_t i = bit / 64; page != NULL && i < PAGE_WORDS; i++, mask = UINT64_MAX) {
        if ((page->words[i] & mask) != 0)
            return i * 64 + __builtin_ctzll(page->words[i] & mask);
    }
    return PAGE_OFFSETS;
}

int64_t offset_set_next(const struct offset_set *set, int64_t offset)
{
    int64_t first = offset / PAGE_OFFSETS - set->first_page;

    for (int64_t i = first < 0 ? 0 : first; i < (int64_t)set->page_count; i++) {
        int64_t bit = next_bit_in_page(set->pages[i], i == first ? offset % PAGE_OFFSETS : 0);

        if (bit < PAGE_OFFSETS)
            return (set->first_page + i) * PAGE_OFFSETS + bit;
    }
    return INT64_MAX;
}

int64_t offset_set_first(const struct offset_set *set)
{
    return offset_set_next(set, 0);
}
