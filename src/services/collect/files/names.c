#include "services/collect/files/names.h"

#include <stdio.h>
#include <string.h>

enum { NUMBER_DIGITS_MAX = 5, DATE_DIGITS_MIN = 6, DAY_DIGITS = 8, SECONDS_DIGITS = 10 };
enum { NANOSECONDS_DIGITS_MIN = 10 };

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

static bool strip_ending(const char *name, size_t *len, const char *ending) {
    size_t n = strlen(ending);
    if (*len <= n || memcmp(name + *len - n, ending, n) != 0) return false;
    *len -= n;
    return true;
}

/* Takes the ending of a compressed file off *len. */
static enum name_compression strip_compression(const char *name, size_t *len) {
    static const struct {
        const char *ending;
        enum name_compression format;
    } formats[] = {{".gz", NAME_GZIP},
                   {".deflate", NAME_ZLIB},
                   {".zip", NAME_ZIP},
                   {".zst", NAME_ZSTD},
                   {".lz4", NAME_LZ4},
                   {".bz2", NAME_BZIP2},
                   {".xz", NAME_XZ},
                   {".lzo", NAME_OTHER_COMPRESSION},
                   {".Z", NAME_OTHER_COMPRESSION}};

    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        if (strip_ending(name, len, formats[i].ending)) return formats[i].format;
    return NAME_UNCOMPRESSED;
}

/* Leaves any stamp as part of the base. */
static struct rotated_name parse_endings(const char *name) {
    struct rotated_name parsed = {.suffix = NAME_BARE};
    size_t len = strlen(name), digits = 0;
    parsed.is_temporary = strip_ending(name, &len, ".tmp");

    /* Nanoseconds that follow a stamp cannot be told from it, and stay. */
    while (parsed.is_temporary && digits + 1 < len && is_digit(name[len - 1 - digits])) digits++;
    parsed.has_nanoseconds = digits >= NANOSECONDS_DIGITS_MIN;
    if (parsed.has_nanoseconds && !strchr(".-_T", name[len - 1 - digits])) len -= digits;

    parsed.compression = strip_compression(name, &len);
    parsed.base_len = len;
    return parsed;
}

size_t name_plain_length(const char *name) { return parse_endings(name).base_len; }

/* A year and more digits, with separators; or the seconds since 1970. */
static bool is_date(const char *text, size_t len) {
    size_t digits = 0, leading = 0;
    for (size_t i = 0; i < len; i++) {
        if (!is_digit(text[i]) && !strchr("-_.:TZ", text[i])) return false;
        digits += is_digit(text[i]);
        if (digits == i + 1) leading = digits;
    }

    if (leading == SECONDS_DIGITS && text[0] == '1') return true;
    return leading >= 4 && digits >= DATE_DIGITS_MIN && text[0] == '2' && text[1] == '0';
}

/* These return where the separator before the stamp is; 0: there is none. */

static size_t find_date(const char *name, size_t len) {
    for (size_t at = len > NAME_STAMP_MAX ? len - NAME_STAMP_MAX : 1; at + DATE_DIGITS_MIN < len; at++) {
        bool is_separator = name[at] == '-' || name[at] == '.' || name[at] == '_';
        if (is_separator && is_date(name + at + 1, len - at - 1)) return at;
    }
    return 0;
}

static size_t find_number(const char *name, size_t len, const char *separators) {
    size_t digits = 0;
    while (digits < len && is_digit(name[len - 1 - digits])) digits++;

    if (digits == 0 || digits > NUMBER_DIGITS_MAX || digits == len) return 0;
    return strchr(separators, name[len - 1 - digits]) ? len - 1 - digits : 0;
}

/* Takes the stamp with which the first `len` bytes end. separators: what may stand before a number. */
static bool take_stamp(const char *name, size_t len, const char *separators, struct rotated_name *parsed) {
    if (len == 0 || (!is_digit(name[len - 1]) && name[len - 1] != 'Z')) return false;

    size_t date = find_date(name, len), at = date ? date : find_number(name, len, separators);
    if (!at) return false;

    parsed->suffix = date ? NAME_DATED : NAME_NUMBERED;
    parsed->base_len = at;
    memcpy(parsed->stamp, name + at + 1, len - at - 1);
    return true;
}

struct rotated_name name_parse(const char *name) {
    struct rotated_name parsed = parse_endings(name);
    take_stamp(name, parsed.base_len, ".", &parsed);
    return parsed;
}

bool name_parse_inner(const char *name, struct rotated_name *parsed, char base[NAME_BYTES]) {
    *parsed = name_parse(name);
    size_t len = parsed->base_len;
    const char *ending = memrchr(name, '.', len);
    if (parsed->suffix != NAME_BARE || !ending || len >= NAME_BYTES) return false;

    size_t stem_len = (size_t)(ending - name);
    if (!take_stamp(name, stem_len, ".-_", parsed)) return false;
    snprintf(base, NAME_BYTES, "%.*s%.*s", (int)parsed->base_len, name, (int)(len - stem_len), ending);
    return true;
}

bool name_has_base(const char *name, const char *base) {
    struct rotated_name parsed = name_parse(name);
    char inner[NAME_BYTES];
    if (parsed.base_len == strlen(base) && !memcmp(name, base, parsed.base_len)) return true;
    return name_parse_inner(name, &parsed, inner) && !strcmp(inner, base);
}

bool name_is_lock(const char *name) {
    size_t len = strlen(name);
    return strip_ending(name, &len, ".lck") || strip_ending(name, &len, ".lock");
}

int name_compare_age(const struct rotated_name *a, const struct rotated_name *b) {
    if (a->suffix != b->suffix) return (int)a->suffix - (int)b->suffix;

    int order = a->suffix == NAME_NUMBERED ? strverscmp(b->stamp, a->stamp) : strverscmp(a->stamp, b->stamp);
    return order ? order : (int)a->compression - (int)b->compression;
}

bool name_differs_in_count(const struct rotated_name *a, const struct rotated_name *b) {
    if (a->suffix != b->suffix || !strcmp(a->stamp, b->stamp)) return false;
    if (a->suffix == NAME_NUMBERED) return true;

    size_t at = find_number(a->stamp, strlen(a->stamp), ".-_"), digits = 0;
    for (size_t i = 0; i < at; i++) digits += is_digit(a->stamp[i]);
    return digits >= DAY_DIGITS && at == find_number(b->stamp, strlen(b->stamp), ".-_") &&
           !memcmp(a->stamp, b->stamp, at + 1);
}
