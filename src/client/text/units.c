#include "client/text/units.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"

#define DIGITS "0123456789"

enum { TEXT_MAX = 64, MINUTE_MS = 60000, FEW_BYTES = 10000 };

struct unit {
    const char *names; /* separated by spaces */
    int64_t factor;
};

static const struct unit time_units[] = {{"ms millisecond milliseconds", 1},
                                         {"s sec secs second seconds", 1000},
                                         {"m min mins minute minutes", MINUTE_MS},
                                         {"h hr hrs hour hours", 3600000},
                                         {"d day days", 86400000},
                                         {"w week weeks", 604800000},
                                         {0}};
static const struct unit size_units[] = {{"b byte bytes", 1},
                                         {"k ki kib", INT64_C(1) << 10},
                                         {"m mi mib", INT64_C(1) << 20},
                                         {"g gi gib", INT64_C(1) << 30},
                                         {"t ti tib", INT64_C(1) << 40},
                                         {"kb", 1000},
                                         {"mb", 1000000},
                                         {"gb", 1000000000},
                                         {"tb", 1000000000000},
                                         {0}};

static bool ends_with(struct kstr text, const char *suffix) {
    int32_t n = (int32_t)strlen(suffix);
    return text.len >= n && !memcmp(text.s + text.len - n, suffix, (size_t)n);
}

/* 0: there is no such unit. A capital M could be months, so it is no unit of time. */
static int64_t factor_of(const struct unit *units, const char *word, size_t n) {
    if (units == time_units && n == 1 && *word == 'M') return 0;

    for (const struct unit *unit = units; unit->names; unit++)
        for (const char *name = unit->names; *name; name += strspn(name, " ")) {
            size_t length = strcspn(name, " ");
            if (length == n && !strncasecmp(name, word, n)) return unit->factor;
            name += length;
        }
    return 0;
}

/* Adds up terms like "1.5 h". -1: the text is something else, or too large. */
static int64_t parse_terms(const char *text, const struct unit *units) {
    double sum = 0;
    do {
        size_t n = strspn(text, DIGITS);
        if (!n) return -1;
        if (text[n] == '.') n += 1 + strspn(text + n + 1, DIGITS);

        char *end;
        double number = strtod(text, &end);
        if (end != text + n) return -1; /* an exponent, or hexadecimal */

        const char *word = end + strspn(end, " ");
        n = strcspn(word, DIGITS " ");
        int64_t factor = factor_of(units, word, n);
        if (!factor) return -1;

        sum += number * (double)factor;
        text = word + n + strspn(word + n, " ");
    } while (*text);

    return sum < 0x1p63 ? (int64_t)(sum + 0.5) : -1;
}

int64_t units_duration_ms(const char *text) { return parse_terms(text, time_units); }

/* As for Java's String.trim, and so for brokers: also the CR that a script with CRLF passes on. */
static bool is_blank(char c) { return (unsigned char)c <= ' '; }

/* Copies the value without the blanks around it. false: it is null, or too long to be a quantity. */
static bool copy_trimmed(struct kstr value, char text[TEXT_MAX]) {
    while (value.len > 0 && is_blank(value.s[0])) value = (struct kstr){value.s + 1, value.len - 1};
    while (value.len > 0 && is_blank(value.s[value.len - 1])) value.len--;
    if (value.len <= 0 || value.len >= TEXT_MAX) return false;

    memcpy(text, value.s, (size_t)value.len);
    text[value.len] = 0;
    return true;
}

struct kstr units_resolve(struct arena *arena, struct kstr key, struct kstr value) {
    char text[TEXT_MAX];
    bool is_time = ends_with(key, ".ms");
    if (!(is_time || ends_with(key, ".bytes")) || !copy_trimmed(value, text)) return value;

    bool is_retention = ends_with(key, "retention.ms") || ends_with(key, "retention.bytes");
    if (is_retention && (!strcasecmp(text, "forever") || !strcasecmp(text, "unlimited"))) return KSTR("-1");

    int64_t number = parse_terms(text, is_time ? time_units : size_units);
    const char *plain = number < 0 ? NULL : arena_printf(arena, "%lld", (long long)number);
    return plain ? kstr_of(plain) : value;
}

const char *units_doubt(struct arena *arena, struct kstr key, struct kstr value) {
    char text[TEXT_MAX];
    bool is_time = kstr_is(key, "retention.ms") || kstr_is(key, "log.retention.ms");
    bool is_size = kstr_is(key, "retention.bytes") || kstr_is(key, "log.retention.bytes");
    if (!(is_time || is_size) || !copy_trimmed(value, text) || text[strspn(text, DIGITS)]) return NULL;

    long long n = strtoll(text, NULL, 10);
    if (!n || n >= (is_time ? MINUTE_MS : FEW_BYTES)) return NULL;
    if (is_size)
        return arena_printf(arena, "%.*s=%lld means %lld bytes; for GiB or MiB write %lldg or %lldm", key.len,
                            key.s, n, n, n, n);
    return arena_printf(arena, "%.*s=%lld means %lld milliseconds; for days or hours write %lldd or %lldh",
                        key.len, key.s, n, n, n, n);
}
