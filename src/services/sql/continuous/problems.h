/* Records that a streaming query could not use in full. They do not stop it, so it counts them, and shows
 * the user where to find the first. No I/O. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_PROBLEMS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_PROBLEMS_H

#include "services/sql/tables/warnings.h"

enum sql_problem {
    SQL_LATE,
    SQL_MISFIT,
    SQL_LOOKUP_MISFIT,
    SQL_NO_TIME,
    SQL_LOST_DELETE,
    SQL_TRUNCATED,
    SQL_DELETED,
    SQL_PROBLEMS
};

struct sql_problem_words {
    const char *key; /* in the metadata of an offset */
    const char *what;
    const char *hint; /* NULL: it follows from the oddities */
};

extern const struct sql_problem_words sql_problem_words[SQL_PROBLEMS];

/* The records with one problem. {0}: there are none. */
struct sql_tally {
    int64_t records;
    int64_t partition, offset; /* where the first record is; offset -1: it is not known */
    int64_t oddities;          /* for misfits: a bit for each enum sql_oddity among them */
};

/* Adds records that come after those of the tally. */
void sql_tally_add(struct sql_tally *tally, struct sql_tally more);

/* Fills in a warning. news: how many of the records the user has not been warned of; 0 leaves that out. */
void sql_tally_describe(const struct sql_tally *tally, enum sql_problem problem, int64_t news,
                        struct sql_error *warning);

/* Removes all warnings. Returns the oddities of those about records, as in a tally. */
unsigned sql_take_misfits(struct sql_warnings *warnings);

#endif
