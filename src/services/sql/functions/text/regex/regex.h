/* PostgreSQL's regular expressions ("advanced" ones), except for back references.
 *
 * They differ from Perl's in what they match, not only in syntax: the whole match is the longest at the first
 * place that has one, or the shortest if the first quantifier is lazy, and only then is it divided among the
 * groups. Neither PCRE2 nor RE2 does that, and their classes of letters are not the locale's. So a pattern
 * becomes an automaton of our own, which takes time in proportion to the text for one search.
 *
 * A compiled pattern has its scratch memory in it: one thread uses it. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_TEXT_REGEX_REGEX_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_TEXT_REGEX_REGEX_H

#include "services/sql/functions/function.h"

enum sql_regex_option {
    SQL_REGEX_IGNORES_CASE = 1,
    SQL_REGEX_STOPS_AT_NEWLINE = 2, /* "." and [^a] do not match one */
    SQL_REGEX_ANCHORS_LINES = 4,    /* "^" and "$" match beside a newline, too */
    SQL_REGEX_EXPANDED = 8,         /* blanks and # comments mean nothing */
    SQL_REGEX_LITERAL = 16,
    SQL_REGEX_OLD_SYNTAX = 32, /* POSIX's basic or extended one, which is refused */
};

/* Applies a letter such as "i" to the options. false: there is no such option. */
bool sql_regex_apply_option(char letter, unsigned *options);

struct sql_regex;

/* 2201B: it is invalid, or too large; 0A000: it has what is not supported. The pattern is not borrowed. */
int sql_regex_compile(struct kstr pattern, unsigned options, struct sql_regex **out, struct sql_error *error);
void sql_regex_free(struct sql_regex *regex); /* NULL: nothing */
/* Was it compiled from these? */
bool sql_regex_is(const struct sql_regex *regex, struct kstr pattern, unsigned options);
/* How many groups capture. */
int sql_regex_groups(const struct sql_regex *regex);

/* Bytes of a text; begin -1: nothing has matched. */
struct sql_span {
    int32_t begin, end;
};

/* These fail if the statement is cancelled, or without memory. The text has passed sql_check_letters. */
int sql_regex_occurs(struct sql_regex *regex, const struct sql_call *call, struct kstr text, bool *occurs);
/* The first match that begins at the byte `from` or later. */
int sql_regex_find(struct sql_regex *regex, const struct sql_call *call, struct kstr text, int32_t from,
                   struct sql_span *match);
/* Divides a match. (*groups)[0] is the match, and (*groups)[n] group n, until the pattern's next use. */
int sql_regex_capture(struct sql_regex *regex, const struct sql_call *call, struct kstr text,
                      struct sql_span match, const struct sql_span **groups);

#endif
