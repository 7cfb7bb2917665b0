#include "base/log_ring.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

#define LEFT_OUT "…"

/* The linker puts the program's code and constants between these two, and all variables after them. */
extern const char program_start[] __asm__("__executable_start"), variables_start[] __asm__("__data_start");

static bool is_constant(const char *text) {
    return (uintptr_t)text >= (uintptr_t)program_start && (uintptr_t)text < (uintptr_t)variables_start;
}

static bool is_system_error(const char *text) {
    if (*text < 'A' || *text > 'Z') return false;

    for (int number = 1; number <= EDQUOT; number++) {
        char unknown[64];
        if (!strcmp(text, strerror_r(number, unknown, sizeof unknown))) return true;
    }
    return false;
}

__attribute__((format(printf, 2, 3))) static void append(struct log_ring_line *line, const char *format,
                                                         ...) {
    size_t len = strlen(line->text);
    va_list args;
    va_start(args, format);
    vsnprintf(line->text + len, sizeof line->text - len, format, args);
    va_end(args);
}

/* precision -1: none. With one, the text need not end with a NUL. */
static void append_text(struct log_ring_line *line, const char *text, int precision) {
    if (!text || !precision || !*text) return;

    if (is_constant(text) || (precision < 0 && is_system_error(text)))
        append(line, "%.*s", precision, text);
    else
        append(line, LEFT_OUT);
}

/* at: after the "%". Returns what follows the conversion; NULL if it is of a kind whose argument is not
 * known, so that no later one can be read either. */
static const char *append_conversion(struct log_ring_line *line, const char *at, va_list *args) {
    at += strspn(at, "-+ #0123456789");
    int precision = -1;
    if (*at == '.') {
        precision = at[1] == '*' ? va_arg(*args, int) : (int)strtol(at + 1, NULL, 10);
        at += strspn(at, ".*0123456789");
    }

    _Static_assert(sizeof(long) == sizeof(long long), "all long conversions take 64 bits");
    bool is_long = strspn(at, "lzjt") > 0;
    at += strspn(at, "lzjth");

    switch (*at) {
    case '%': append(line, "%%"); break;
    case 's': append_text(line, va_arg(*args, const char *), precision); break;
    case 'd': append(line, "%ld", is_long ? va_arg(*args, long) : va_arg(*args, int)); break;
    case 'u': append(line, "%lu", is_long ? va_arg(*args, unsigned long) : va_arg(*args, unsigned)); break;
    case 'f':
    case 'g': append(line, "%g", va_arg(*args, double)); break;
    default: append(line, LEFT_OUT); return NULL; /* %c and %x may show bytes of a record */
    }
    return at + 1;
}

void log_ring_add(struct log_ring *ring, enum log_level level, const char *head, const char *format,
                  va_list args) {
    size_t half = level >= LOG_WARN;
    size_t slot = half * LOG_RING_LINES + atomic_fetch_add(&ring->added_to_half[half], 1) % LOG_RING_LINES;
    if (atomic_exchange(&ring->is_busy[slot], true)) return;

    struct log_ring_line *line = &ring->lines[slot];
    line->number = atomic_fetch_add(&ring->added, 1) + 1;
    line->text[0] = 0;
    append(line, "%s", head);

    va_list rest;
    va_copy(rest, args);
    for (const char *at = is_constant(format) ? format : LEFT_OUT; at;) {
        size_t plain = strcspn(at, "%");
        append(line, "%.*s", (int)plain, at);
        at = at[plain] ? append_conversion(line, at + plain + 1, &rest) : NULL;
    }
    va_end(rest);
    atomic_store(&ring->is_busy[slot], false);
}

static int by_number(const void *x, const void *y) {
    const struct log_ring_line *a = x, *b = y;
    return (a->number > b->number) - (a->number < b->number);
}

void log_ring_read(struct log_ring *ring, struct strbuf *out) {
    struct log_ring_line *copies = xmalloc(sizeof ring->lines);
    size_t n = 0;
    for (int slot = 0; slot < 2 * LOG_RING_LINES; slot++) {
        if (atomic_exchange(&ring->is_busy[slot], true)) continue;
        if (ring->lines[slot].number) copies[n++] = ring->lines[slot];
        atomic_store(&ring->is_busy[slot], false);
    }

    qsort(copies, n, sizeof *copies, by_number);
    for (size_t i = 0; i < n; i++) strbuf_addf(out, "%s\n", copies[i].text);
    free(copies);
}
