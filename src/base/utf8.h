/* Tells UTF-8 from other bytes, for formats that take nothing else. */
#ifndef OTTLA_BASE_UTF8_H
#define OTTLA_BASE_UTF8_H

#include <stddef.h>

/* Length of the valid UTF-8 sequence at p (2..4), or 0; p[0] is not ASCII. */
static inline size_t utf8_sequence(const unsigned char *p, size_t left) {
    size_t n = p[0] >= 0xc2 && p[0] < 0xe0   ? 2
               : (p[0] & 0xf0) == 0xe0       ? 3
               : p[0] >= 0xf0 && p[0] < 0xf5 ? 4
                                             : 0;
    if (!n || n > left) return 0;
    for (size_t i = 1; i < n; i++)
        if ((p[i] & 0xc0) != 0x80) return 0;
    if (n == 3 && ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] >= 0xa0))) return 0;
    if (n == 4 && ((p[0] == 0xf0 && p[1] < 0x90) || (p[0] == 0xf4 && p[1] >= 0x90))) return 0;
    return n;
}

#endif
