/* What the templates of to_char, to_timestamp and to_number share, and those of dates and times in
 * particular: "YYYY-MM-DD", "FMDay, FMDDth". Names are English, and numbers are those of the locale C. Any
 * thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_TIME_TEMPLATE_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_TIME_TEMPLATE_H

#include "services/sql/functions/text/text.h"
#include "services/sql/functions/time/shared.h"

enum { SQL_TEMPLATE_MAX = 10000 }; /* bytes */

/* 54000 for a template that is too long. */
int sql_template_check_length(struct sql_call *call, struct kstr template);

/* Takes the next character of a template as one that stands for itself. A quotation mark gives an empty
 * text, and changes *is_quoted. */
struct kstr sql_template_next_literal(struct kstr *rest, bool *is_quoted);
/* "st", "nd", "rd" or "th", for the digits that end the text. */
const char *sql_ordinal_suffix(struct kstr digits, bool is_upper);

enum { SQL_ROMAN_SIZE = 16 };
/* number: from 1 to 3999. */
void sql_roman_numeral(int number, bool is_upper, char text[SQL_ROMAN_SIZE]);

/* ---- dates and times ---- */

enum sql_pattern {
    SQL_PATTERN_END,
    SQL_PATTERN_LITERAL,
    SQL_PATTERN_SEPARATOR, /* a space or a punctuation mark that is not in quotes */
    SQL_PATTERN_FX,

    /* These need no calendar, so intervals have them too. */
    SQL_PATTERN_HOUR24,
    SQL_PATTERN_HOUR12,
    SQL_PATTERN_MINUTE,
    SQL_PATTERN_SECOND,
    SQL_PATTERN_SECOND_OF_DAY,
    SQL_PATTERN_FRACTION,  /* MS and US */
    SQL_PATTERN_PRECISION, /* FF1 to FF6 */
    SQL_PATTERN_YEAR,
    SQL_PATTERN_YEAR_WITH_COMMA,
    SQL_PATTERN_CENTURY,
    SQL_PATTERN_QUARTER,
    SQL_PATTERN_MONTH,
    SQL_PATTERN_DAY,
    SQL_PATTERN_DAY_OF_YEAR,
    SQL_PATTERN_WEEK_OF_MONTH,
    SQL_PATTERN_WEEK,
    SQL_PATTERN_MERIDIEM,
    SQL_PATTERN_ROMAN_MONTH,

    SQL_PATTERN_JULIAN,
    SQL_PATTERN_ISO_YEAR,
    SQL_PATTERN_ISO_WEEK,
    SQL_PATTERN_ISO_DAY_OF_YEAR,

    SQL_PATTERN_ISO_WEEKDAY,
    SQL_PATTERN_WEEKDAY,
    SQL_PATTERN_WEEKDAY_NAME,
    SQL_PATTERN_MONTH_NAME,
    SQL_PATTERN_ERA,
    SQL_PATTERN_ZONE_NAME,
    SQL_PATTERN_OFFSET,
    SQL_PATTERN_OFFSET_HOUR,
    SQL_PATTERN_OFFSET_MINUTE,
};

enum sql_letter_case { SQL_CASE_UPPER, SQL_CASE_LOWER, SQL_CASE_CAPITAL };

struct sql_template_item {
    enum sql_pattern pattern;
    struct kstr text; /* as the template has it, without prefix and suffix */
    int width;        /* the digits of a number, or the letters of a name */
    enum sql_letter_case letter_case;
    bool is_unpadded;   /* FM */
    bool is_translated; /* TM */
    bool is_ordinal, is_ordinal_upper;
};

struct sql_template {
    struct kstr text;
    int n;
    struct sql_template_item items[]; /* and one of SQL_PATTERN_END after them */
};

/* It is kept in the call, until that gets another template. NULL: the call's error is filled in. */
const struct sql_template *sql_template_of_call(struct sql_call *call, struct kstr text);

#endif
