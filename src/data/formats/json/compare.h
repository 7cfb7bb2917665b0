/* Compatibility: does a reader accept every value that a writer accepts? That cannot be decided in general,
 * so the answer is yes only where it can be shown, keyword by keyword. Conflicts have the names and paths of
 * Confluent's registry. Four of its habits are kept although they let values through that the reader refuses,
 * because its users build on them:
 *
 *   1. A property that becomes required is no conflict if it has a default.
 *   2. A reader's oneOf counts as anyOf, so that alternatives can be added which overlap.
 *   3. Two schemas with "connect.type": "bytes" may differ in type (Kafka Connect's decimals).
 *   4. For a reader's unevaluatedProperties and unevaluatedItems, every alternative counts as taken.
 *
 * None of them applies where the comparison is `exact`: below `not` and `if`, where they would turn around.
 *
 *   compare.c          the writer as a conjunction; allOf, anyOf, oneOf, not, if; recursion; reports
 *   compare_values.c   types, enums, numbers, strings, arrays
 *   compare_objects.c  properties
 *
 * Each function first runs quietly, to decide, and a second time only to report a conflict. */
#ifndef OTTLA_DATA_FORMATS_JSON_COMPARE_H
#define OTTLA_DATA_FORMATS_JSON_COMPARE_H

#include "data/formats/json/model.h"

struct nodes {
    const struct node **at;
    uint32_t n, room;
};

/* The values of these types that fit all of these nodes. Whatever a node includes by $ref or allOf is in the
 * list too. Leaving a node out only widens the writer, which is safe. */
struct writer {
    struct nodes all;
    uint32_t decided; /* the anyOf and oneOf of the nodes before this one are not looked into again */
    uint32_t branch;  /* the alternative that was chosen last: the reader's is probably at the same index */
    unsigned types;
};
#define WRITER_ANY ((struct writer){.types = T_ANY})

struct verdict;
struct question;

struct comparison {
    struct arena arena;
    struct budget budget;
    struct hashmap verdicts;
    struct verdict *proven; /* newest first */
    struct question *postponed;
    const struct schema_conflicts *to;
    const char *reader, *writer; /* "new" and "old", or the reverse */
    bool dynamic;                /* a dynamic reference may lead elsewhere than to its first target */
    bool exact, loud;
    bool failed; /* the question at hand has a conflict */
    int reported;
};

/* A step down from a place. */
#define AT_KEYWORD(up, keyword) (&(struct jplace){up, keyword, NULL, -1})
#define AT_NAME(up, keyword, name) (&(struct jplace){up, keyword, name, -1})
#define AT_INDEX(up, keyword, index) (&(struct jplace){up, keyword, NULL, (int32_t)(index)})

/* ---- compare.c ---- */

/* Pays a step. false: there is no need or no budget to look further. */
bool goes_on(struct comparison *c);
void conflict(struct comparison *c, const char *rule, const struct jplace *at, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Narrows the writer by a node, which may be NULL. Use writer_copy to copy a writer. */
void writer_add(struct comparison *c, struct writer *w, const struct node *n);
struct writer writer_copy(const struct writer *w);
struct writer writer_of(struct comparison *c, const struct node *n);
/* Pays for the answer: a number's type depends on all of its digits. */
bool writer_has_type_of(struct comparison *c, const struct writer *w, const struct jvalue *v);
/* The node and those that it applies in place: all that may apply, or only those that surely do. */
struct nodes family_of(struct comparison *c, const struct node *n, bool surely);
/* Notes the conflicts between them. A reader of NULL accepts anything. */
void compare(struct comparison *c, const struct node *reader, const struct writer *w,
             const struct jplace *at);
/* Only asks. */
bool covers(struct comparison *c, const struct node *reader, const struct writer *w);
/* Whether they accept the same values, exactly. */
bool equivalent(struct comparison *c, const struct node *a, const struct node *b);

/* ---- compare_values.c, compare_objects.c ---- */

/* The reader's keywords that apply no node in place. */
void compare_keywords(struct comparison *c, const struct node *r, const struct writer *w,
                      const struct jplace *at);
/* min: a lower limit; the upper one is compared too. */
void compare_counts(struct comparison *c, const struct node *r, const struct writer *w, enum count min,
                    const struct jplace *at);
void compare_objects(struct comparison *c, const struct node *r, const struct writer *w,
                     const struct jplace *at);

#endif
