#include "client/text/units.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/prefix.h"
#include "base/quantity.h"
#include "base/split.h"
#include "base/time/duration.h"

#define DIGITS "0123456789"

enum { TEXT_MAX = 64, MINUTE_MS = 60000, FEW_BYTES = 10000 };

static const struct quantity_unit size_units[] = {{"b byte bytes", 1},
                                                  {"k ki kib", INT64_C(1) << 10},
                                                  {"m mi mib", INT64_C(1) << 20},
                                                  {"g gi gib", INT64_C(1) << 30},
                                                  {"t ti tib", INT64_C(1) << 40},
                                                  {"kb", 1000},
                                                  {"mb", 1000000},
                                                  {"gb", 1000000000},
                                                  {"tb", 1000000000000},
                                                  {0}};

/* Copies the value without the blanks around it. false: it is null, or too long to be a quantity. */
static bool copy_trimmed(struct kstr value, char text[TEXT_MAX]) {
    value = kstr_trim(value); /* as brokers do: also the CR that a script with CRLF passes on */
    if (value.len <= 0 || value.len >= TEXT_MAX) return false;

    memcpy(text, value.s, (size_t)value.len);
    text[value.len] = 0;
    return true;
}

struct kstr units_resolve(struct arena *arena, struct kstr key, struct kstr value) {
    char text[TEXT_MAX];
    bool is_time = kstr_ends_with(key, ".ms");
    if (!(is_time || kstr_ends_with(key, ".bytes")) || !copy_trimmed(value, text)) return value;

    bool is_retention = kstr_ends_with(key, "retention.ms") || kstr_ends_with(key, "retention.bytes");
    if (is_retention && (!strcasecmp(text, "forever") || !strcasecmp(text, "unlimited"))) return KSTR("-1");

    int64_t number;
    bool has_units = is_time ? !duration_parse(kstr_of(text), &number)
                             : !quantity_parse(kstr_of(text), size_units, &number);
    const char *plain = has_units ? arena_printf(arena, "%lld", (long long)number) : NULL;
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
