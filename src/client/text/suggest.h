/* Guesses what the user meant by an unknown word: a typing error, the plural, or another tool's name for the
 * same thing. */
#ifndef OTTLA_CLIENT_TEXT_SUGGEST_H
#define OTTLA_CLIENT_TEXT_SUGGEST_H

#include <stdbool.h>

/* Pass all candidates one by one, then read `best`. */
struct suggestion {
    const char *word;  /* as typed, without dashes */
    const char *best;  /* the most similar candidate; NULL: none is similar */
    const char *value; /* the value that the word implies for the option `best`; NULL: none */
    int distance;      /* how far `best` is from the word */

    bool is_name;
    bool is_known;   /* the name is one of the candidates; then `best` is NULL */
    char offer[300]; /* for suggest_offer */
};

/* Ignores dashes at the beginning of the word. */
struct suggestion suggest_for(const char *word);
/* For the name of a topic, a user, a setting or the like, to which other tools' habits do not apply. */
struct suggestion suggest_for_name(const char *name);
/* Borrows the candidate. */
void suggest_try(struct suggestion *s, const char *candidate);

/* "; did you mean 'orders'?", or "" if nothing is similar. The text is in *s. */
const char *suggest_offer(struct suggestion *s);
/* Is a new name more likely a typing error than a sibling of `best`, as orders-2 is of orders-1? */
bool suggest_is_typo(const struct suggestion *s);

#endif
