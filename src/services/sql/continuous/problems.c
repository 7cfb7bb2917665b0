#include "services/sql/continuous/problems.h"

#include <inttypes.h>

#include "base/strbuf.h"

const struct sql_problem_words sql_problem_words[SQL_PROBLEMS] = {
    [SQL_LATE] = {"late", "records arrived after their window had closed",
                  "The option grace keeps windows open for longer."},
    [SQL_MISFIT] = {"misfit", "records do not fit the types of their columns"},
    [SQL_LOOKUP_MISFIT] = {"lookup_misfit",
                           "records of a joined table do not fit the types of their columns"},
    [SQL_NO_TIME] = {"timeless", "records are in no window",
                     "Their time is NULL, infinite, or further ahead than the topic's retention."},
    [SQL_LOST_DELETE] =
        {"undeleted", "tombstones could not be passed on",
         "A delete arrives only if the query writes a _key that it makes from the record's _key."},
    [SQL_TRUNCATED] =
        {"truncated", "records that the query had read no longer exist, because their log was cut",
         "The target keeps their rows. The query has read the records that took their offsets."},
    [SQL_DELETED] =
        {"deleted", "records were deleted from the topic while their windows still needed them",
         "Windows that were open lack them. Check the producers' clocks, and the topic's retention."},
};

/* Whoever may use a query's group can write its counts, so a sum may be too large. */
void sql_tally_add(struct sql_tally *tally, struct sql_tally more) {
    if (!tally->records)
        *tally = more;
    else if (__builtin_add_overflow(tally->records, more.records, &tally->records))
        tally->records = INT64_MAX;
    tally->oddities |= more.oddities;
}

static void explain_oddities(int64_t oddities, struct sql_error *warning) {
    static const char *const effects[] = {
        [SQL_ODD_UNREADABLE] = "A record had no readable fields.",
        [SQL_ODD_MISFIT] = "A value was read as NULL.",
        [SQL_ODD_CONVERTED] = "A value of another JSON type was converted.",
        [SQL_ODD_ROUNDED] = "A value was rounded.",
        [SQL_ODD_NANOSECONDS] = "A time kept only its microseconds.",
        [SQL_ODD_CHARACTER] = "NUL or invalid characters were replaced.",
    };
    struct strbuf text;
    strbuf_init(&text, sizeof warning->hint);
    for (size_t i = 0; i < sizeof effects / sizeof *effects; i++)
        if (oddities >> i & 1) strbuf_addf(&text, "%s ", effects[i]);

    sql_add_hint(warning, "%sA SELECT names the field.", strbuf_str(&text));
    strbuf_free(&text);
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
    if (words->hint)
        sql_add_hint(warning, "%s", words->hint);
    else
        explain_oddities(tally->oddities, warning);
}

unsigned sql_take_misfits(struct sql_warnings *warnings) {
    unsigned oddities = 0;
    for (struct sql_warning warning; sql_warnings_take(warnings, &warning);)
        if (warning.records) oddities |= 1U << warning.oddity;
    return oddities;
}
