/* Finds zones by their names, keeps them, and converts times with them (zone.h and local.h).
 *
 * A user's text never becomes a path: each part of a name is looked up in a listing of its folder, and the
 * path is built from the entries that matched. That also finds names in any case.
 *
 * Zones are kept in a hash table from which nothing is removed, so that it needs no lock. */
#include "services/sql/values/time/local.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/io/fs/file.h"
#include "services/sql/values/time/input.h"

#define FOLDER "/usr/share/zoneinfo"

enum {
    NAME_SIZE = 128,
    FILE_MAX = 256 * 1024, /* bytes; the largest have 4,000 */
    SLOTS = 4096,          /* the system has 600 zones; POSIX rules are without number */
    DEPTH_MAX = 3,         /* America/Argentina/Salta */
};

struct sql_zone {
    char name[NAME_SIZE];
    struct sql_zone_rules rules;
};

static _Atomic(struct sql_zone *) loaded[SLOTS];

/* These need no files. */
static const struct sql_zone built_in[] = {
    {"UTC", {.standard.abbreviation = "UTC"}},
    {"Etc/UTC", {.standard.abbreviation = "UTC"}},
    {"GMT", {.standard.abbreviation = "GMT"}},
};

/* ---- files ---- */

/* "localtime" is a link that leaves the folder, and "right" has the zones again with leap seconds. */
static bool is_hidden(const char *entry) {
    return entry[0] == '.' || !strcmp(entry, "localtime") || !strcmp(entry, "right");
}

struct search {
    char *part; /* gets the entry's spelling */
    size_t length;
    bool wants_folder, is_found;
};

static void match_entry(void *to, const char *entry, bool is_dir) {
    struct search *search = to;
    if (is_dir != search->wants_folder || is_hidden(entry) || strlen(entry) != search->length) return;
    if (strncasecmp(entry, search->part, search->length)) return;

    memcpy(search->part, entry, search->length);
    search->is_found = true;
}

/* Corrects the case of the zone's name. */
static bool read_file(struct sql_zone *zone) {
    char path[sizeof FOLDER + NAME_SIZE] = FOLDER;

    for (char *part = zone->name;;) {
        size_t length = strcspn(part, "/");
        struct search search = {part, length, .wants_folder = part[length] == '/'};
        if (fs_list(fs_real(), path, match_entry, &search) || !search.is_found) return false;

        snprintf(path, sizeof path, FOLDER "/%.*s", (int)(part + length - zone->name), zone->name);
        if (!search.wants_folder) break;
        part += length + 1;
    }

    uint8_t *bytes;
    size_t n;
    if (fs_read_all(fs_real(), path, FILE_MAX, &bytes, &n)) return false;
    int err = sql_zone_rules_read(bytes, n, &zone->rules);
    free(bytes);
    return !err;
}

/* ---- the table ---- */

static void zone_free(struct sql_zone *zone) {
    if (zone) sql_zone_rules_free(&zone->rules);
    free(zone);
}

static struct sql_zone *zone_new(const char name[NAME_SIZE]) {
    struct sql_zone *zone = calloc(1, sizeof *zone);
    if (!zone) return NULL;

    memcpy(zone->name, name, NAME_SIZE);
    if (read_file(zone)) return zone;

    for (int i = 0; name[i]; i++) zone->name[i] = (char)toupper((unsigned char)name[i]);
    if (sql_zone_rules_parse(zone->name, &zone->rules)) return zone;
    zone_free(zone);
    return NULL;
}

static int find_or_add(const char name[NAME_SIZE], const struct sql_zone **out) {
    uint32_t hash = 0;
    for (int i = 0; name[i]; i++) hash = (hash + (uint32_t)tolower((unsigned char)name[i])) * 2654435761u;

    struct sql_zone *made = NULL;
    for (uint32_t i = 0; i < SLOTS; i++) {
        _Atomic(struct sql_zone *) *slot = &loaded[((hash >> 16) + i) % SLOTS];
        struct sql_zone *zone = atomic_load(slot);

        if (!zone) {
            if (!made && !(made = zone_new(name))) return OE_NOTFOUND;
            if (atomic_compare_exchange_strong(slot, &zone, made)) {
                *out = made;
                return 0;
            }
        }
        if (!strcasecmp(zone->name, name)) {
            zone_free(made); /* another thread was quicker */
            *out = zone;
            return 0;
        }
    }
    zone_free(made);
    return OE_LIMIT;
}

int sql_zone_load(struct kstr name, const struct sql_zone **out) {
    char text[NAME_SIZE] = "";
    if (name.len <= 0 || name.len >= NAME_SIZE) return OE_NOTFOUND;
    memcpy(text, name.s, (size_t)name.len);

    for (size_t i = 0; i < sizeof built_in / sizeof *built_in; i++) {
        if (strcasecmp(built_in[i].name, text)) continue;
        *out = &built_in[i];
        return 0;
    }
    return find_or_add(text, out);
}

static int fail_too_many(struct sql_error *error) {
    return sql_fail(error, "54000", "a session can use at most %d time zones", SLOTS);
}

int sql_zone_spec_find(struct kstr name, struct sql_zone_spec *spec, struct sql_error *error) {
    char word[SQL_WORD_SIZE];
    sql_word_of(name, word);
    if (sql_zone_abbreviation(word, spec)) return 0;

    *spec = (struct sql_zone_spec){0};
    int err = sql_zone_load(name, &spec->zone);
    if (err == OE_LIMIT) return fail_too_many(error);
    if (err) return sql_fail(error, "22023", "time zone \"%.*s\" not recognized", name.len, name.s);
    return 0;
}

/* ---- the setting ---- */

/* A number of hours or INTERVAL '…', which unlike POSIX rules count eastwards. */
static bool parse_setting_offset(const char *text, double *seconds) {
    if (strncasecmp(text, "interval", 8)) {
        char *end;
        *seconds = strtod(text, &end) * 3600;
        return end != text && !*end;
    }

    const char *quoted = text + 8 + strspn(text + 8, " ");
    size_t length = strlen(quoted);
    if (length < 2 || quoted[0] != '\'' || quoted[length - 1] != '\'') return false;

    struct sql_interval interval;
    struct kstr inner = {quoted + 1, (int32_t)length - 2};
    if (sql_parse_interval(inner, SQL_KEEPS_ALL, &interval) || interval.months || interval.days) return false;
    *seconds = (double)interval.us / SQL_SECOND_US;
    return true;
}

/* "<+05:30>-05:30" */
static void print_rule_of_offset(int seconds, char rule[NAME_SIZE]) {
    int size = abs(seconds);
    char clock[32];

    snprintf(clock, sizeof clock, "%02d:%02d:%02d", size / 3600, size / 60 % 60, size % 60);
    if (size % 60 == 0) clock[strlen(clock) - (size % 3600 ? 3 : 6)] = 0;
    snprintf(rule, NAME_SIZE, seconds < 0 ? "<-%s>+%s" : "<+%s>-%s", clock, clock);
}

int sql_zone_find(struct kstr name, const struct sql_zone **out, struct sql_error *error) {
    char text[NAME_SIZE] = "";
    if (name.len > 0 && name.len < NAME_SIZE) memcpy(text, name.s, (size_t)name.len);

    double seconds;
    bool is_offset = parse_setting_offset(text, &seconds);
    if (is_offset && fabs(seconds) < 7 * SQL_DAY_SECONDS)
        print_rule_of_offset((int)seconds, text);
    else if (is_offset || !strncasecmp(text, "interval", 8))
        text[0] = 0;

    const struct sql_zone *zone = NULL;
    int err = sql_zone_load(kstr_of(text), &zone);
    if (err == OE_LIMIT) return fail_too_many(error);

    /* PostgreSQL takes an odd offset in the year 2000 for a sign of leap seconds. */
    if (err || (!is_offset && sql_zone_offset(zone, SQL_DAYS_TO_2000 * SQL_DAY_US)->seconds % 60))
        return sql_fail(error, "22023", "invalid value for parameter \"TimeZone\": \"%.*s\"", name.len,
                        name.s);
    *out = zone;
    return 0;
}

const char *sql_zone_name(const struct sql_zone *zone) { return zone ? zone->name : "UTC"; }

/* ---- the listing ---- */

struct listing {
    const char *prefix; /* "" or "Europe/" */
    int depth;
    int64_t at_us;
    void (*each)(void *to, const struct sql_zone_row *row);
    void *to;
};

static void list_entry(void *to, const char *entry, bool is_dir) {
    const struct listing *listing = to;
    char name[NAME_SIZE];

    /* Other files, and the copies in "posix", begin with a small letter. */
    if (!isupper((unsigned char)entry[0])) return;
    if (snprintf(name, sizeof name, "%s%s%s", listing->prefix, entry, is_dir ? "/" : "") >= NAME_SIZE) return;

    const struct sql_zone *zone;
    if (is_dir && listing->depth < DEPTH_MAX) {
        struct listing inner = {name, listing->depth + 1, listing->at_us, listing->each, listing->to};
        char path[sizeof FOLDER + NAME_SIZE];

        snprintf(path, sizeof path, FOLDER "/%s", name);
        fs_list(fs_real(), path, list_entry, &inner);
    } else if (!is_dir && !sql_zone_load(kstr_of(name), &zone)) {
        const struct sql_offset *offset = sql_zone_offset(zone, listing->at_us);
        struct sql_zone_row row = {zone->name, offset->abbreviation, offset->seconds, offset->is_dst};
        listing->each(listing->to, &row);
    }
}

void sql_zone_list(int64_t at_us, void (*each)(void *to, const struct sql_zone_row *row), void *to) {
    struct listing listing = {"", 1, at_us, each, to};
    if (!fs_list(fs_real(), FOLDER, list_entry, &listing)) return;

    for (size_t i = 0; i < sizeof built_in / sizeof *built_in; i++)
        each(to, &(struct sql_zone_row){built_in[i].name, built_in[i].rules.standard.abbreviation});
}

/* ---- conversions ---- */

bool sql_zone_is_fixed(const struct sql_zone *zone) {
    return !zone || (!zone->rules.transitions_n && !zone->rules.has_daylight);
}

const struct sql_offset *sql_zone_offset(const struct sql_zone *zone, int64_t utc_us) {
    if (!zone) zone = &built_in[0];
    if (sql_zone_is_fixed(zone)) return &zone->rules.standard;

    return sql_zone_rules_period(&zone->rules, floor_div(utc_us, SQL_SECOND_US)).offset;
}

/* `offset` is the zone's own at that time. */
static int32_t offset_by_abbreviation(struct sql_zone_spec spec, int64_t time, int32_t offset) {
    if (!spec.abbreviation) return offset;

    const struct sql_offset *meaning = sql_zone_rules_meaning(&spec.zone->rules, spec.abbreviation, time);
    return meaning ? meaning->seconds : offset;
}

int64_t sql_to_local(struct sql_zone_spec spec, int64_t utc_us) {
    if (!spec.zone) return utc_us + spec.offset * SQL_SECOND_US;

    int32_t offset = sql_zone_offset(spec.zone, utc_us)->seconds;
    return utc_us + offset_by_abbreviation(spec, floor_div(utc_us, SQL_SECOND_US), offset) * SQL_SECOND_US;
}

int64_t sql_to_utc(struct sql_zone_spec spec, int64_t local_us) {
    if (!spec.zone) return local_us - spec.offset * SQL_SECOND_US;

    /* Offsets are less than a day, and two changes lie at least two days apart. So only the first change
     * after the day before can matter, and it does if the time, read by the new offset, is not before it. */
    int64_t local = floor_div(local_us, SQL_SECOND_US);
    struct sql_period period = sql_zone_rules_period(&spec.zone->rules, local - SQL_DAY_SECONDS);
    int32_t offset = period.offset->seconds;
    if (period.end <= local + 7 * SQL_DAY_SECONDS) {
        int32_t next = sql_zone_rules_period(&spec.zone->rules, period.end).offset->seconds;
        if (local - next >= period.end) offset = next;
    }
    return local_us - offset_by_abbreviation(spec, local - offset, offset) * SQL_SECOND_US;
}

bool sql_timestamp_of(struct sql_zone_spec spec, int64_t days, int64_t time_us, int64_t *utc_us) {
    if (days < SQL_FIRST_DAY - 1 || days > SQL_LAST_TIMESTAMP_DAY + 1) return false;

    *utc_us = sql_to_utc(spec, days * SQL_DAY_US + time_us);
    return sql_timestamp_in_range(*utc_us);
}
