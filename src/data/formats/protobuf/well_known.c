/* Ranges and spellings are those of the ProtoJSON format: timestamps from the year 1 to 9999, durations up to
 * 10,000 years, and fractions of 0, 3, 6 or 9 digits. */
#include "data/formats/protobuf/well_known.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/time/calendar.h"

enum { NANOS = 1000000000 };
static const int64_t year_1 = -62135596800, year_10000 = 253402300800, longest = 315576000000;

static bool in_range(enum pb_special kind, struct pb_time t) {
    if (kind == PB_TIMESTAMP)
        return t.seconds >= year_1 && t.seconds < year_10000 && t.nanos >= 0 && t.nanos < NANOS;
    return t.seconds >= -longest && t.seconds <= longest && t.nanos > (t.seconds > 0 ? -1 : -NANOS) &&
           t.nanos < (t.seconds < 0 ? 1 : NANOS);
}

static void print_moment(int64_t seconds, struct strbuf *out) {
    struct date date = calendar_date_of(floor_div(seconds, CALENDAR_DAY_SECONDS));
    int time = (int)floor_mod(seconds, CALENDAR_DAY_SECONDS);
    strbuf_addf(out, "%04d-%02d-%02dT%02d:%02d:%02d", date.year, date.month, date.day, time / 3600,
                time / 60 % 60, time % 60);
}

bool pb_time_print(enum pb_special kind, struct pb_time t, struct strbuf *out) {
    if (!in_range(kind, t)) return false;
    if (kind == PB_TIMESTAMP) {
        print_moment(t.seconds, out);
    } else {
        strbuf_addf(out, "%s%lld", t.seconds < 0 || t.nanos < 0 ? "-" : "", llabs(t.seconds));
    }
    int fraction = abs(t.nanos), digits = 9;
    for (; digits && fraction % 1000 == 0; digits -= 3) fraction /= 1000;
    if (digits) strbuf_addf(out, ".%0*d", digits, fraction);
    strbuf_adds(out, kind == PB_TIMESTAMP ? "Z" : "s");
    return true;
}

/* Each 0 of the pattern is a digit. Stores each run of digits as a number. Returns what follows, or NULL. */
static const char *match(const char *text, const char *pattern, int *numbers) {
    for (; *pattern; pattern++, text++) {
        if (*pattern == '0' ? !isdigit((unsigned char)*text) : toupper((unsigned char)*text) != *pattern)
            return NULL;
        if (*pattern == '0')
            *numbers = *numbers * 10 + (*text - '0');
        else
            numbers++;
    }
    return text;
}

static const char *read_fraction(const char *text, int32_t *nanos) {
    *nanos = 0;
    if (*text != '.' || !isdigit((unsigned char)text[1])) return text;
    text++;
    for (int32_t unit = NANOS / 10; unit && isdigit((unsigned char)*text); unit /= 10)
        *nanos += unit * (*text++ - '0');
    return text;
}

static bool parse_timestamp(const char *text, struct pb_time *t) {
    int n[6] = {0}, zone[2] = {0};
    if (!(text = match(text, "0000-00-00T00:00:00", n))) return false;
    struct date date = {n[0], n[1], n[2]};
    if (date.year < 1 || !calendar_has(date) || n[3] > 23 || n[4] > 59 || n[5] > 59) return false;
    t->seconds = calendar_days_of(date) * CALENDAR_DAY_SECONDS + (n[3] * 3600 + n[4] * 60 + n[5]);
    text = read_fraction(text, &t->nanos);
    char sign = *text++;
    if (sign == '+' || sign == '-')
        text = match(text, "00:00", zone);
    else if (sign != 'Z' && sign != 'z')
        return false;
    t->seconds += (int64_t)(sign == '-' ? 60 : -60) * (zone[0] * 60 + zone[1]);
    return text && !*text && zone[0] < 24 && zone[1] < 60;
}

static bool parse_duration(const char *text, struct pb_time *t) {
    int sign = *text == '-' ? -1 : 1;
    text += sign < 0;
    if (!isdigit((unsigned char)*text)) return false;
    char *end;
    t->seconds = sign * strtoll(text, &end, 10);
    text = read_fraction(end, &t->nanos);
    t->nanos *= sign;
    return !strcmp(text, "s");
}

bool pb_time_parse(enum pb_special kind, const char *text, struct pb_time *t) {
    return (kind == PB_TIMESTAMP ? parse_timestamp(text, t) : parse_duration(text, t)) && in_range(kind, *t);
}

void pb_path_to_json(struct pb_datum path, struct strbuf *out) {
    for (size_t i = 0; i < path.n; i++) {
        bool joins = path.bytes[i] == '_' && i + 1 < path.n && islower(path.bytes[i + 1]);
        i += joins;
        strbuf_add(out, &(char){(char)(joins ? toupper(path.bytes[i]) : path.bytes[i])}, 1);
    }
}

void pb_path_from_json(struct pb_datum path, struct strbuf *out) {
    for (size_t i = 0; i < path.n; i++) {
        if (isupper(path.bytes[i])) strbuf_adds(out, "_");
        strbuf_add(out, &(char){(char)tolower(path.bytes[i])}, 1);
    }
}

const struct pb_message *pb_type_of_url(const struct pb_file *file, struct pb_datum url) {
    char name[PB_NAME_MAX + 1];
    const uint8_t *slash = url.n ? memrchr(url.bytes, '/', url.n) : NULL;
    size_t len = slash ? url.n - (size_t)(slash + 1 - url.bytes) : 0;
    if (!len || len > PB_NAME_MAX) return NULL;
    memcpy(name, slash + 1, len);
    name[len] = '\0';
    const struct pb_symbol *s = strlen(name) == len ? pb_find_symbol(file, name) : NULL;
    return s ? s->message : NULL;
}
