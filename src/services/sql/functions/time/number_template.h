/* The templates of numbers, for to_char and to_number: "FM999,990.00", "S9999", "9.99EEEE". Any thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_TIME_NUMBER_TEMPLATE_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_TIME_NUMBER_TEMPLATE_H

#include "services/sql/functions/time/template.h"

enum sql_number_pattern {
    SQL_NUMBER_END,
    SQL_NUMBER_LITERAL,
    SQL_NUMBER_NINE,
    SQL_NUMBER_ZERO,
    SQL_NUMBER_POINT,    /* . and D */
    SQL_NUMBER_GROUP,    /* , and G */
    SQL_NUMBER_CURRENCY, /* L */
    SQL_NUMBER_MINUS,    /* MI */
    SQL_NUMBER_PLUS,     /* PL */
    SQL_NUMBER_SIGN,     /* SG */
    SQL_NUMBER_ORDINAL,  /* TH */
    SQL_NUMBER_ROMAN,    /* RN */
    /* These act on the whole number, and take no place of their own. */
    SQL_NUMBER_ANCHORED_SIGN, /* S */
    SQL_NUMBER_BRACKETS,      /* PR */
    SQL_NUMBER_UNPADDED,      /* FM */
    SQL_NUMBER_SHIFT,         /* V */
    SQL_NUMBER_EXPONENT,      /* EEEE */
    SQL_NUMBER_IGNORED,       /* B, C and SP */
};

struct sql_number_item {
    enum sql_number_pattern pattern;
    struct kstr text;
};

struct sql_number_template {
    struct kstr text;
    unsigned patterns; /* a bit for each that it has */
    int before, after; /* digits before and after the point */
    int shift;         /* digits after V */
    int first_zero;    /* the index of the first 0 among the digits before the point; -1: there is none */
    int last_zero;     /* the number of digits up to the last 0 */
    int before_sign;   /* digits before S; -1: it follows the point, or there is none */
    int n;
    struct sql_number_item items[]; /* and one of SQL_NUMBER_END after them */
};

static inline bool sql_number_template_has(const struct sql_number_template *template,
                                           enum sql_number_pattern pattern) {
    return template->patterns >> pattern & 1;
}

/* It is kept in the call, until that gets another template. NULL: the call's error is filled in. */
const struct sql_number_template *sql_number_template_of_call(struct sql_call *call, struct kstr text);

#endif
