#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cache_line.h"

static void *checked(void *p) {
    if (!p) {
        fputs("FATAL out of memory\n", stderr);
        abort();
    }
    return p;
}

void *xmalloc(size_t n) { return checked(malloc(n ? n : 1)); }
void *xcalloc(size_t count, size_t size) { return checked(calloc(count ? count : 1, size ? size : 1)); }
void *xrealloc(void *p, size_t n) { return checked(realloc(p, n ? n : 1)); }

void *xcalloc_lines(size_t size) {
    size_t whole = size ? (size + CACHE_LINE - 1) / CACHE_LINE * CACHE_LINE : CACHE_LINE;
    return memset(checked(aligned_alloc(CACHE_LINE, whole)), 0, whole);
}

void *xroom(void *first, size_t size, int count, int *cap, int *gone) {
    size_t before = (size_t)*gone * size;
    char *all = first ? (char *)first - before : NULL;
    if (count < *cap) return first;
    if (*gone > count) {
        memmove(all, first, (size_t)count * size);
        *cap += *gone;
        *gone = 0;
        return all;
    }
    *cap = *cap ? 2 * *cap : 1;

    /* The last item is often one that changes, such as a log's active segment. */
    char *larger = xcalloc_lines(before + (size_t)*cap * size);
    if (count) memcpy(larger + before, first, (size_t)count * size);
    free(all);
    return larger + before;
}

char *xstrdup(const char *s) { return checked(strdup(s)); }
char *xstrndup(const char *s, size_t n) {
    char *copy = xmalloc(n + 1);
    if (n) memcpy(copy, s, n);
    copy[n] = 0;
    return copy;
}

char *xasprintf(const char *format, ...) {
    char *s = NULL;
    va_list args;
    va_start(args, format);
    int n = vasprintf(&s, format, args);
    va_end(args);
    return checked(n < 0 ? NULL : s);
}
