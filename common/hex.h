/* Hexadecimal digits.  Any thread. */
#ifndef PENSTOCK_COMMON_HEX_H
#define PENSTOCK_COMMON_HEX_H

/* Returns 0 to 15 for a digit in either case, or -1 for any other character. */
static inline int hex_digit_value(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

#endif
