/* The alternatives of a regular expression, such as "orders" and "pay.*" in "orders|pay.*". People list
 * topics in this way, and a misspelled one goes unnoticed if another matches. Pure; one thread. */
#ifndef OTTLA_CLIENT_TEXT_ALTERNATIVES_H
#define OTTLA_CLIENT_TEXT_ALTERNATIVES_H

#include "base/vec.h"

struct arena;
struct metadata_response;
struct regex;

struct alternative {
    char *text;
    struct regex *regex;
};

/* It owns their texts and expressions. */
struct alternatives {
    VEC_OF(struct alternative);
};

/* There are none if the pattern is NULL, has only one, or has a "(?", which may change the meaning of the
 * later ones. Alternatives within parentheses stay together. */
struct alternatives alternatives_split(const char *pattern);
/* Removes those that match the whole name. */
void alternatives_remove_matching(struct alternatives *alternatives, const char *name);
void alternatives_free(struct alternatives *alternatives);

/* For a text that matches nothing: "; did you mean 'orders'?" with the nearest topic of n lists, or "". */
const char *alternatives_offer_topic(struct arena *arena, const char *text,
                                     const struct metadata_response *lists, int n);

#endif
