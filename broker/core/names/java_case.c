#include "broker/core/names/java_case.h"

#include <limits.h>
#include <locale.h>
#include <wchar.h>
#include <wctype.h>

#define SHARP_S      0x00DF
#define DOTTED_I     0x0130
#define SIGMA        0x03A3
#define FINAL_SIGMA  0x03C2
#define COMBINED_DOT 0x0307

static void put(wchar_t letter, struct buf *to)
{
    mbstate_t state = {0};
    char bytes[MB_LEN_MAX];
    size_t length = wcrtomb(bytes, letter, &state);

    if (length != (size_t)-1)
        buf_append(to, bytes, length);
}

/* Returns WEOF, and takes nothing, if the text does not begin with valid UTF-8. */
static wint_t take(struct str *text)
{
    mbstate_t state = {0};
    wchar_t letter = 0;
    size_t length = mbrtowc(&letter, text->at, text->length, &state);

    if (length > text->length)
        return WEOF;
    if (length == 0) /* a NUL is one byte */
        length = 1;
    *text = str_of_bytes(text->at + length, text->length - length);
    return (wint_t)letter;
}

/* Most letters map to one letter. A few map to two, and a sigma at the end of a word has a special form. */
static void put_changed(wchar_t letter, bool upper, bool ends_word, struct buf *to)
{
    if (upper && letter == SHARP_S) {
        buf_append_text(to, "SS");
    } else if (!upper && letter == DOTTED_I) {
        put('i', to);
        put(COMBINED_DOT, to);
    } else if (!upper && letter == SIGMA && ends_word) {
        put(FINAL_SIGMA, to);
    } else {
        put((wchar_t)(upper ? towupper((wint_t)letter) : towlower((wint_t)letter)), to);
    }
}

static enum pst_status change_letters(struct str text, bool upper, struct buf *to)
{
    bool in_word = false;

    while (text.length > 0) {
        wint_t letter = take(&text);
        struct str rest = text;

        if (letter == WEOF)
            return PST_INVALID;
        put_changed((wchar_t)letter, upper, in_word && (text.length == 0 || !iswalpha(take(&rest))), to);
        in_word = iswalpha(letter);
    }
    return to->status;
}

enum pst_status java_change_case(struct str text, bool upper, struct buf *to)
{
    locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    enum pst_status status;
    locale_t before;

    if (unicode == (locale_t)0)
        return PST_NOT_FOUND;
    before = uselocale(unicode); /* affects only this thread */
    status = change_letters(text, upper, to);
    uselocale(before);
    freelocale(unicode);
    return status;
}
