/* Reading dates, times and intervals from text, with DateStyle's default order: month, day, year. The text is
 * first split into tokens (tokens.c), whose meanings then follow from their shapes and their order
 * (datetime_input.c, interval_input.c). Any thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TIME_INPUT_H
#define OTTLA_SERVICES_SQL_VALUES_TIME_INPUT_H

#include "services/sql/values/time/local.h"

enum sql_input_fault {
    SQL_INPUT_OK,
    SQL_INPUT_SYNTAX,
    SQL_INPUT_FIELD,  /* a field is out of its range */
    SQL_INPUT_OFFSET, /* the offset from UTC is */
    SQL_INPUT_RANGE,  /* the whole value is */
    SQL_INPUT_ZONE,   /* it names a zone that there is not */
};

/* type: date, time, timestamp or timestamptz. */
enum sql_input_fault sql_parse_datetime(uint32_t type, struct kstr text, const struct sql_context *context,
                                        int64_t *out);
/* fields: those that the type keeps (calendar.h). They say what a number without a unit is. */
enum sql_input_fault sql_parse_interval(struct kstr text, int fields, struct sql_interval *out);
/* "+02", "-0330", "+05:45:30", as seconds east of UTC. */
enum sql_input_fault sql_parse_offset(const char *text, int32_t *seconds);
/* Fills in PostgreSQL's error for a fault in a text of that type. */
int sql_fail_input(struct sql_error *error, enum sql_input_fault fault, uint32_t type, struct kstr text);

/* ---- tokens ---- */

enum sql_time_token_kind {
    SQL_TIME_TOKEN_NUMBER, /* 20240330, 1.5 */
    SQL_TIME_TOKEN_CLOCK,  /* 12:30:00.5 */
    SQL_TIME_TOKEN_JOINED, /* 2024-03-30, 30-mar-2024, europe/oslo, utc+3 */
    SQL_TIME_TOKEN_SIGNED, /* +02, -1:30, -1.5 */
    SQL_TIME_TOKEN_WORD,   /* march, -infinity */
};

enum { SQL_TIME_TOKENS_MAX = 25 };

struct sql_time_tokens {
    struct sql_time_token {
        enum sql_time_token_kind kind;
        char *text; /* in lower case, in `letters` */
    } at[SQL_TIME_TOKENS_MAX];
    int n;
    char letters[256];
};

/* false: the text has a character that no token has, or is too long. */
bool sql_split_tokens(struct kstr text, struct sql_time_tokens *tokens);
/* Reads digits, perhaps none, and moves *at past them. false: they are more than `most`. */
bool sql_parse_digits(const char **at, int64_t most, int64_t *number);
/* The whole text is a point and perhaps digits. */
bool sql_parse_fraction(const char *text, double *fraction);
/* h:m, h:m:s, h:m:s.f or m:s.f, with any number of hours. prefers_seconds: two numbers are m:s. */
enum sql_input_fault sql_parse_clock(const char *text, bool prefers_seconds, struct sql_clock *clock);

/* ---- words ---- */

/* Only the first ten letters of a word count. */
enum { SQL_WORD_SIZE = 11 };

/* In lower case. */
void sql_word_of(struct kstr text, char word[SQL_WORD_SIZE]);

enum sql_unit {
    SQL_UNIT_NONE,
    SQL_UNIT_MICROSECOND,
    SQL_UNIT_MILLISECOND,
    SQL_UNIT_SECOND,
    SQL_UNIT_MINUTE,
    SQL_UNIT_HOUR,
    SQL_UNIT_DAY,
    SQL_UNIT_WEEK,
    SQL_UNIT_MONTH,
    SQL_UNIT_QUARTER,
    SQL_UNIT_YEAR,
    SQL_UNIT_DECADE,
    SQL_UNIT_CENTURY,
    SQL_UNIT_MILLENNIUM,
    SQL_UNIT_ZONE,
    SQL_UNIT_ZONE_HOUR,
    SQL_UNIT_ZONE_MINUTE,
    /* Only extract knows these. */
    SQL_UNIT_DOW,
    SQL_UNIT_ISODOW,
    SQL_UNIT_DOY,
    SQL_UNIT_ISOYEAR,
    SQL_UNIT_JULIAN,
    SQL_UNIT_EPOCH,
};

/* By any of its spellings, in any case. */
enum sql_unit sql_unit_find(struct kstr name);

enum sql_word_kind {
    SQL_WORD_UNKNOWN,
    SQL_WORD_NOISE,    /* at, on */
    SQL_WORD_MONTH,    /* the value is from 1 */
    SQL_WORD_WEEKDAY,  /* has no effect */
    SQL_WORD_MERIDIEM, /* the value is the hours that it adds */
    SQL_WORD_ERA,      /* 1: BC */
    SQL_WORD_DAY,      /* the value is the days from today */
    SQL_WORD_NOW,
    SQL_WORD_MIDNIGHT,
    SQL_WORD_CONSTANT, /* 0: epoch; otherwise the sign of an infinity */
    SQL_WORD_T,        /* a time follows */
    SQL_WORD_JULIAN,   /* a Julian day follows */
};

struct sql_word {
    enum sql_word_kind kind;
    int value;
};

/* A word of dates and times, in lower case. */
struct sql_word sql_word_find(const char *text);

#endif
