#include "services/sql/continuous/problems.h"

#include <inttypes.h>

const struct sql_problem_words sql_problem_words[SQL_PROBLEMS] = {
    [SQL_LATE] = {"late", "records arrived after their window had closed",
                  "The option grace keeps windows open for longer."},
    [SQL_MISFIT] = {"misfit", "records do not fit the types of their columns",
                    "Their odd values were converted, or read as NULL. A SELECT of the record says which."},
    [SQL_LOOKUP_MISFIT] =
        {"lookup_misfit", "records of a joined table do not fit the types of their columns",
         "Their odd values were converted, or read as NULL. A SELECT of the record says which."},
    [SQL_NO_TIME] = {"timeless", "records are in no window",
                     "Their time is NULL, infinite, or further ahead than the topic's retention."},
    [SQL_LOST_DELETE] =
        {"undeleted", "tombstones could not be passed on",
         "A delete arrives only if the query writes a _key that it makes from the record's _key."},
};

/* Whoever may use a query's group can write its counts, so a sum may be too large. */
void sql_tally_add(struct sql_tally *tally, struct sql_tally more) {
    if (!tally->records)
        *tally = more;
    else if (__builtin_add_overflow(tally->records, more.records, &tally->records))
        tally->records = INT64_MAX;
}

void sql_tally_describe(const struct sql_tally *tally, enum sql_problem problem, int64_t news,
                        struct sql_error *warning) {
    const struct sql_problem_words *words = &sql_problem_words[problem];
    if (news)
        sql_fail(warning, "01000", "%s: %" PRId64 ", and %" PRId64 " in all", words->what, news,
                 tally->records);
    else
        sql_fail(warning, "01000", "%s: %" PRId64, words->what, tally->records);

    if (tally->offset >= 0)
        sql_add_detail(warning, "The first in partition %" PRId64 " is at offset %" PRId64 ".",
                       tally->partition, tally->offset);
    sql_add_hint(warning, "%s", words->hint);
}

bool sql_take_misfits(struct sql_warnings *warnings) {
    bool has_misfit = false;
    for (struct sql_warning warning; sql_warnings_take(warnings, &warning);)
        has_misfit |= warning.records > 0;
    return has_misfit;
}
