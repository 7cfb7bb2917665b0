#include "services/sql/tables/warnings.h"

#include <stdio.h>

#include "base/mem.h"
#include "services/sql/values/type.h"

enum { NOTED_MAX = 1000 }; /* further warnings of one statement are dropped */

struct sql_noted_warning {
    int64_t records;
    struct sql_odd_record first; /* if there are records; its names point to those below */
    char topic[256], column[72];
    struct sql_error report; /* if there are none */
};

void sql_warnings_init(struct sql_warnings *warnings) {
    *warnings = (struct sql_warnings){0};
    mutex_init(&warnings->lock);
}

void sql_warnings_clear(struct sql_warnings *warnings) {
    mutex_lock(&warnings->lock);
    vec_each (noted, &warnings->noted) free(*noted);
    vec_free(&warnings->noted);
    mutex_unlock(&warnings->lock);
}

void sql_warnings_free(struct sql_warnings *warnings) {
    sql_warnings_clear(warnings);
    mutex_destroy(&warnings->lock);
}

/* ---- the list; these need the lock ---- */

/* NULL: the list is full. */
static struct sql_noted_warning *append_noted(struct sql_warnings *warnings) {
    if (warnings->noted.n == NOTED_MAX) return NULL;

    struct sql_noted_warning *noted = xcalloc(1, sizeof *noted);
    vec_push(&warnings->noted, noted);
    return noted;
}

static void remove_noted(struct sql_warnings *warnings, int index) {
    free(warnings->noted.at[index]);
    warnings->noted.n--;
    for (int i = index; i < warnings->noted.n; i++) warnings->noted.at[i] = warnings->noted.at[i + 1];
}

static bool has_same_cause(const struct sql_noted_warning *noted, const struct sql_odd_record *odd) {
    return noted->records && noted->first.oddity == odd->oddity && !strcmp(noted->column, odd->column) &&
           !strcmp(noted->topic, odd->topic);
}

/* NULL: the list is full. */
static struct sql_noted_warning *find_counter(struct sql_warnings *warnings,
                                              const struct sql_odd_record *odd) {
    vec_each (noted, &warnings->noted) {
        if ((*noted)->first.scan == odd->scan && has_same_cause(*noted, odd)) return *noted;
    }

    struct sql_noted_warning *added = append_noted(warnings);
    if (!added) return NULL;
    snprintf(added->topic, sizeof added->topic, "%s", odd->topic);
    snprintf(added->column, sizeof added->column, "%s", odd->column);
    added->first = *odd;
    added->first.topic = added->topic;
    added->first.column = added->column;
    return added;
}

/* -1: no warning has this message. */
static int find_report(const struct sql_warnings *warnings, const struct sql_error *report) {
    for (int i = 0; i < warnings->noted.n; i++)
        if (!strcmp(warnings->noted.at[i]->report.message, report->message)) return i;
    return -1;
}

/* ---- adding ---- */

/* Threads meet records in any order, so the first is chosen by its place. The offset -1 comes last. */
static void keep_earlier_place(struct sql_odd_record *first, const struct sql_odd_record *other) {
    if (other->partition > first->partition) return;
    if (other->partition == first->partition && (uint64_t)other->offset > (uint64_t)first->offset) return;

    first->partition = other->partition;
    first->offset = other->offset;
}

void sql_warnings_count(struct sql_warnings *warnings, const struct sql_odd_record *odd) {
    mutex_lock(&warnings->lock);
    struct sql_noted_warning *noted = find_counter(warnings, odd);
    if (noted) {
        noted->records++;
        keep_earlier_place(&noted->first, odd);
    }
    mutex_unlock(&warnings->lock);
}

void sql_warnings_add(struct sql_warnings *warnings, const struct sql_error *report) {
    mutex_lock(&warnings->lock);
    if (find_report(warnings, report) < 0) {
        struct sql_noted_warning *noted = append_noted(warnings);
        if (noted) noted->report = *report;
    }
    mutex_unlock(&warnings->lock);
}

void sql_warnings_withdraw(struct sql_warnings *warnings, const struct sql_error *report) {
    mutex_lock(&warnings->lock);
    int index = find_report(warnings, report);
    if (index >= 0) remove_noted(warnings, index);
    mutex_unlock(&warnings->lock);
}

/* ---- taking ---- */

/* Many clients show only a warning's message, so that has the number and the place. */
static void describe_records(const struct sql_odd_record *first, int64_t records, struct sql_error *report) {
    static const char *const effects[] = {
        [SQL_ODD_MISFIT] = "was read as NULL because it does not fit the type",
        [SQL_ODD_CONVERTED] = "has another JSON type and was converted to",
        [SQL_ODD_ROUNDED] = "was rounded to fit the type",
        [SQL_ODD_NANOSECONDS] = "was rounded to microseconds to fit the type",
        [SQL_ODD_CHARACTER] = "had NUL or invalid characters replaced to fit the type",
    };
    char what[200] = "value cannot be decoded into fields, so all fields were read as NULL";
    if (first->oddity != SQL_ODD_UNREADABLE)
        snprintf(what, sizeof what, "field \"%s\" %s %s", first->column, effects[first->oddity],
                 sql_type_label(first->type));

    char place[80] = "a row of this transaction";
    if (first->offset >= 0)
        snprintf(place, sizeof place, "in partition %d at offset %lld", first->partition,
                 (long long)first->offset);

    sql_fail(report, "01000", "topic \"%s\" has %lld record%s whose %s; the first is %s", first->topic,
             (long long)records, records == 1 ? "" : "s", what, place);
    sql_add_hint(report, "The column _value has the whole record.");
}

/* With the lock. Where several scans have counted the same cause, the largest count stands. */
static void merge_other_scans(struct sql_warnings *warnings, struct sql_noted_warning *oldest) {
    for (int i = warnings->noted.n - 1; i > 0; i--) {
        const struct sql_noted_warning *other = warnings->noted.at[i];
        if (!has_same_cause(other, &oldest->first)) continue;

        if (other->records > oldest->records) oldest->records = other->records;
        keep_earlier_place(&oldest->first, &other->first);
        remove_noted(warnings, i);
    }
}

bool sql_warnings_take(struct sql_warnings *warnings, struct sql_warning *out) {
    mutex_lock(&warnings->lock);
    bool has_warning = warnings->noted.n > 0;
    if (has_warning) {
        struct sql_noted_warning *oldest = warnings->noted.at[0];
        if (oldest->records) {
            merge_other_scans(warnings, oldest);
            describe_records(&oldest->first, oldest->records, &oldest->report);
        }
        *out = (struct sql_warning){oldest->report, oldest->records, oldest->first.partition,
                                    oldest->first.offset, (int)oldest->first.oddity};
        snprintf(out->column, sizeof out->column, "%s", oldest->column);
        remove_noted(warnings, 0);
    }
    mutex_unlock(&warnings->lock);
    return has_warning;
}
