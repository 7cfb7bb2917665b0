/* Finds where statements end in lines of SQL: at a semicolon outside quotes, comments and brackets. Pure. */
#ifndef OTTLA_CLI_SQL_SPLITTER_H
#define OTTLA_CLI_SQL_SPLITTER_H

#include <stdbool.h>
#include <stddef.h>

/* {0} stands before a statement. */
struct splitter {
    char quote; /* ' or ", or $; 0: outside of all */
    bool takes_escapes;
    size_t tag_at, tag_len; /* the position and length of $tag$ in the text */
    int comments, brackets; /* that are open */
    bool has_words;         /* more than blanks and comments */
    size_t at;              /* bytes that have been looked at */
};

/* text: whole lines from the statement's beginning; it may have grown since the last call. true: the
 * statement is its first `at` bytes. */
bool splitter_find_end(struct splitter *splitter, const char *text);
static inline bool splitter_is_blank(const struct splitter *s) { return !s->has_words && !s->comments; }

#endif
