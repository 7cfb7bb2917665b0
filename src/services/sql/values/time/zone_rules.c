#include "services/sql/values/time/zone_rules.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/search.h"
#include "services/sql/values/time/calendar.h"

/* ---- POSIX rules ---- */

/* These move *at past what they have read. */

static bool skip(const char **at, char wanted) {
    if (**at != wanted) return false;
    ++*at;
    return true;
}

static bool parse_number(const char **at, int least, int most, int *number) {
    if (!isdigit((unsigned char)**at)) return false;

    for (*number = 0; isdigit((unsigned char)**at); ++*at) {
        *number = *number * 10 + (**at - '0');
        if (*number > most) return false;
    }
    return *number >= least;
}

/* [+-]h[:m[:s]] */
static bool parse_seconds(const char **at, int32_t *seconds) {
    bool is_negative = skip(at, '-');
    if (!is_negative) skip(at, '+');

    int hour, minute = 0, second = 0;
    if (!parse_number(at, 0, 7 * 24 - 1, &hour)) return false;
    if (skip(at, ':') && !parse_number(at, 0, 59, &minute)) return false;
    if (skip(at, ':') && !parse_number(at, 0, 60, &second)) return false;

    *seconds = (hour * 3600 + minute * 60 + second) * (is_negative ? -1 : 1);
    return true;
}

/* As in PostgreSQL, it may be empty and have nearly any characters. */
static bool parse_abbreviation(const char **at, struct sql_offset *offset) {
    bool is_quoted = skip(at, '<');
    size_t n = strcspn(*at, is_quoted ? ">" : "0123456789,+-");
    if (n >= sizeof offset->abbreviation) return false;

    memcpy(offset->abbreviation, *at, n);
    offset->abbreviation[n] = 0;
    *at += n;
    return !is_quoted || skip(at, '>');
}

/* POSIX counts westwards. */
static bool parse_offset(const char **at, struct sql_offset *offset) {
    if (!parse_seconds(at, &offset->seconds)) return false;
    offset->seconds = -offset->seconds;
    return true;
}

static bool parse_change(const char **at, struct sql_yearly_change *change) {
    *change = (struct sql_yearly_change){.seconds = 2 * 3600};
    if (!skip(at, ',')) return false;

    if (skip(at, 'M')) {
        change->form = 'M';
        if (!parse_number(at, 1, 12, &change->month) || !skip(at, '.')) return false;
        if (!parse_number(at, 1, 5, &change->week) || !skip(at, '.')) return false;
        if (!parse_number(at, 0, 6, &change->day)) return false;
    } else {
        if (skip(at, 'J')) change->form = 'J';
        if (!parse_number(at, change->form == 'J', 365, &change->day)) return false;
    }
    return !skip(at, '/') || parse_seconds(at, &change->seconds);
}

static bool parse_rule(const char *at, struct sql_zone_rules *rules) {
    if (!parse_abbreviation(&at, &rules->standard) || !parse_offset(&at, &rules->standard)) return false;
    rules->standard.is_dst = false;
    if (!*at) return true;

    rules->has_daylight = true;
    rules->daylight = (struct sql_offset){.seconds = rules->standard.seconds + 3600, .is_dst = true};
    if (!parse_abbreviation(&at, &rules->daylight) || !rules->daylight.abbreviation[0]) return false;
    if (*at && *at != ',' && !parse_offset(&at, &rules->daylight)) return false;

    if (!*at) at = ",M3.2.0,M11.1.0"; /* the dates of the United States are the default */
    return parse_change(&at, &rules->begin) && parse_change(&at, &rules->end) && !*at;
}

bool sql_zone_rules_parse(const char *text, struct sql_zone_rules *rules) {
    *rules = (struct sql_zone_rules){0};
    return parse_rule(text, rules);
}

static int64_t day_of_change(const struct sql_yearly_change *change, int year) {
    if (change->form == 'M') {
        int64_t first = calendar_days_of((struct date){year, change->month, 1});
        int64_t after = floor_mod(change->day - calendar_weekday(first), 7) + (change->week - 1) * 7;

        /* Week 5 is the last one, which may be the fourth. */
        return first + (after < calendar_month_length(year, change->month) ? after : after - 7);
    }
    if (change->form != 'J') return calendar_days_of((struct date){year, 1, change->day + 1});
    if (change->day < 60) return calendar_days_of((struct date){year, 1, change->day});
    return calendar_days_of((struct date){year, 3, change->day - 59});
}

static struct sql_period period_by_rule(const struct sql_zone_rules *rules, int64_t time) {
    struct sql_period period = {&rules->standard, INT64_MAX};
    if (!rules->has_daylight) return period;

    /* The changes nearest to the time may belong to the year before or after. */
    int this_year = calendar_date_of(floor_div(time, SQL_DAY_SECONDS)).year;
    int64_t latest = INT64_MIN;
    for (int i = 0; i < 6; i++) {
        bool is_begin = i % 2 == 0;
        const struct sql_yearly_change *change = is_begin ? &rules->begin : &rules->end;
        int32_t offset_before = is_begin ? rules->standard.seconds : rules->daylight.seconds;
        int64_t at =
            day_of_change(change, this_year - 1 + i / 2) * SQL_DAY_SECONDS + change->seconds - offset_before;

        if (at > time && at < period.end) period.end = at;
        if (at <= time && at >= latest) {
            latest = at;
            period.offset = is_begin ? &rules->daylight : &rules->standard;
        }
    }
    return period;
}

/* ---- TZif files ---- */

enum { HEADER_SIZE = 44, OFFSET_SIZE = 6, OFFSET_MAX = 26 * 3600, FOOTER_MAX = 128 };

/* A file has two blocks, with times of 4 and of 8 bytes. */
struct block {
    size_t leaps_n, times_n, offsets_n, letters_n;
    const uint8_t *times, *indexes, *offsets, *letters, *end;
};

static bool find_block(const uint8_t *at, const uint8_t *end, size_t time_size, struct block *block) {
    if (end - at < HEADER_SIZE || memcmp(at, "TZif", 4) || at[4] < '2') return false;

    size_t flags_n = (size_t)get_u32(at + 20) + get_u32(at + 24);
    block->leaps_n = get_u32(at + 28);
    block->times_n = get_u32(at + 32);
    block->offsets_n = get_u32(at + 36);
    block->letters_n = get_u32(at + 40);
    size_t size = block->times_n * (time_size + 1) + block->offsets_n * OFFSET_SIZE + block->letters_n +
                  block->leaps_n * (time_size + 4) + flags_n;
    if (size > (size_t)(end - at - HEADER_SIZE)) return false;

    block->times = at + HEADER_SIZE;
    block->indexes = block->times + block->times_n * time_size;
    block->offsets = block->indexes + block->times_n;
    block->letters = block->offsets + block->offsets_n * OFFSET_SIZE;
    block->end = block->times + size;
    return true;
}

static bool read_offsets(const struct block *block, struct sql_zone_rules *rules) {
    for (size_t i = 0; i < block->offsets_n; i++) {
        const uint8_t *bytes = block->offsets + i * OFFSET_SIZE;
        struct sql_offset *offset = &rules->offsets[i];

        *offset = (struct sql_offset){.seconds = get_i32(bytes), .is_dst = bytes[4]};
        if (offset->seconds < -OFFSET_MAX || offset->seconds > OFFSET_MAX) return false;
        if (bytes[5] >= block->letters_n) return false;

        const char *letters = (const char *)block->letters + bytes[5];
        size_t n = strnlen(letters, block->letters_n - bytes[5]);
        if (n >= sizeof offset->abbreviation) return false;
        memcpy(offset->abbreviation, letters, n);
    }
    return true;
}

static bool read_transitions(const struct block *block, struct sql_zone_rules *rules) {
    rules->standard = rules->offsets[0];
    for (size_t i = 0; i < block->times_n; i++) {
        rules->times[i] = get_i64(block->times + i * 8);
        rules->indexes[i] = block->indexes[i];
        if (rules->indexes[i] >= block->offsets_n) return false;
        if (i > 0 && rules->times[i] <= rules->times[i - 1]) return false;

        rules->standard = rules->offsets[rules->indexes[i]];
    }
    rules->transitions_n = (int)block->times_n;
    return true;
}

/* A rule between two newlines. If it is empty, the last offset stays. */
static bool read_footer(const uint8_t *at, const uint8_t *end, struct sql_zone_rules *rules) {
    if (end - at < 2 || end - at > FOOTER_MAX || at[0] != '\n' || end[-1] != '\n') return false;

    char text[FOOTER_MAX] = "";
    memcpy(text, at + 1, (size_t)(end - at - 2));
    return !text[0] || parse_rule(text, rules);
}

int sql_zone_rules_read(const uint8_t *bytes, size_t n, struct sql_zone_rules *rules) {
    const uint8_t *end = bytes + n;
    struct block block;

    *rules = (struct sql_zone_rules){0};
    if (!find_block(bytes, end, 4, &block) || !find_block(block.end, end, 8, &block)) return OE_MALFORMED;
    if (block.leaps_n || !block.offsets_n) return OE_MALFORMED;

    rules->times = calloc(block.times_n + 1, sizeof *rules->times);
    rules->indexes = calloc(block.times_n + 1, sizeof *rules->indexes);
    rules->offsets = calloc(block.offsets_n, sizeof *rules->offsets);

    int err = 0;
    if (!rules->times || !rules->indexes || !rules->offsets)
        err = OE_NOMEM;
    else if (!read_offsets(&block, rules) || !read_transitions(&block, rules) ||
             !read_footer(block.end, end, rules))
        err = OE_MALFORMED;
    if (err) sql_zone_rules_free(rules);
    return err;
}

void sql_zone_rules_free(struct sql_zone_rules *rules) {
    free(rules->times);
    free(rules->indexes);
    free(rules->offsets);
    *rules = (struct sql_zone_rules){0};
}

/* ---- look-ups ---- */

/* How many transitions are at or before the time. */
static int count_passed(const struct sql_zone_rules *rules, int64_t time) {
    return lower_bound(i, rules->transitions_n, rules->times[i] <= time);
}

struct sql_period sql_zone_rules_period(const struct sql_zone_rules *rules, int64_t time) {
    int passed = count_passed(rules, time);
    if (passed == rules->transitions_n) return period_by_rule(rules, time);

    return (struct sql_period){&rules->offsets[passed ? rules->indexes[passed - 1] : 0],
                               rules->times[passed]};
}

const struct sql_offset *sql_zone_rules_meaning(const struct sql_zone_rules *rules, const char *abbreviation,
                                                int64_t time) {
    int passed = count_passed(rules, time);

    /* Backwards from the time, and then forwards from it. */
    for (int i = 0; i < rules->transitions_n; i++) {
        const struct sql_offset *offset = &rules->offsets[rules->indexes[i < passed ? passed - 1 - i : i]];
        if (!strcasecmp(offset->abbreviation, abbreviation)) return offset;
    }
    return NULL;
}
