/* How far a typed word is from another one, for suggestions. Pure. */
#ifndef OTTLA_BASE_TYPO_H
#define OTTLA_BASE_TYPO_H

enum { TYPO_LONGEST = 100 };

/* How many letters of a must be changed, added, removed or swapped with the next one to get b (optimal string
 * alignment). TYPO_LONGEST if a word has more bytes than that. */
int typo_distance(const char *a, const char *b);

#endif
