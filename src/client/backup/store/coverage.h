/* What the latest of some points lacks that earlier ones have. Points are added oldest first. For each topic,
 * the coverage remembers the last point that has it, until a later run has looked for the topic and found it
 * deleted.
 *
 * Deleting a topic is ordinary. Losing most of them is not: a rebuilt cluster looks like that. `create`
 * refuses to write such a point unless the user agrees. So a point that notes its selection is believed,
 * while one of an older ottla is judged by what it has. Pure; one thread. */
#ifndef OTTLA_CLIENT_BACKUP_STORE_COVERAGE_H
#define OTTLA_CLIENT_BACKUP_STORE_COVERAGE_H

#include "base/hashmap.h"
#include "client/backup/verbs.h"

/* Why the latest point lacks a topic. The values are bits. */
enum absence {
    ABSENCE_NONE = 0,
    ABSENCE_LEFT_OUT = 1,    /* by --topics or --without, or because it was offline or marked */
    ABSENCE_LOST = 2,        /* together with most other topics; a much smaller topic may have its name */
    ABSENCE_UNEXPLAINED = 4, /* an older ottla has not noted whether it was deleted or left out */
    ABSENCE_ANY = 7,
};

struct covered_topic {
    enum absence absence;
    int64_t point_ms; /* the last point that has it; the rest is from there */
    struct uuid id;
    int64_t bytes, offsets;
    char name[];
};

/* Sorted by name. They are the coverage's, and valid until the next point is added. */
struct covered_topics {
    VEC_OF(const struct covered_topic *);
};

/* Groups, ACLs, quotas or services. */
struct covered_part {
    enum backup_part part;
    const char *name; /* as in --without */
    int64_t point_ms; /* the last point that has some, if the latest one leaves them out; or 0 */
    int64_t saved_ms; /* private */
};

enum { COVERED_PARTS = 4, COVERAGE_NAMES_MAX = 1024 /* bytes */ };

struct coverage {
    struct hashmap topics;
    struct covered_part parts[COVERED_PARTS];
};

void coverage_init(struct coverage *coverage);
void coverage_free(struct coverage *coverage);
void coverage_add(struct coverage *coverage, const struct point *point);

/* How a further point compares, in the topics that it selects and that had records. */
struct coverage_loss {
    struct covered_topics topics; /* gone, or replaced by much smaller ones; the caller frees the array */
    int of_topics;
    int64_t bytes, of_bytes;
    /* More than half of the bytes are lost. So are more than half of the topics, or no topic has survived. */
    bool is_most;
    bool is_severe; /* and it cannot be just one topic that was deleted */
};

/* Did this topic of an earlier point have records, and is it gone or replaced by a much smaller one? */
bool coverage_has_lost(const struct point *point, const struct point_topic *earlier);
/* The point needs no objects, so a survey is enough. */
struct coverage_loss coverage_compare(const struct coverage *coverage, const struct point *point);

/* Those with one of these absences that the selection takes; NULL takes all. The caller frees the array. */
struct covered_topics coverage_absent_topics(const struct coverage *coverage, unsigned absences,
                                             const struct backup_selection *selection);
/* "topic 'a'", or "5 topics ('a', 'b', 'c', …)". Returns `text`. */
char *coverage_name_topics(const struct covered_topics *topics, char text[COVERAGE_NAMES_MAX]);
/* The time of the latest point that has one of them. */
int64_t coverage_latest_point(const struct covered_topics *topics);

#endif
