/* See log_summary.h.
 *
 * The highest (epoch, end) alone does not find the committed records. A leader can commit records of an
 * earlier epoch without writing one of its own. A replica that led briefly in between, and has been out of
 * sync since, then has a higher epoch and lacks them (figure 8 of the Raft paper). So:
 *   1. A replica that was eligible had all committed records, and a crash has left it a prefix of its log.
 *      Among those replicas, the one that is furthest has the most of them.
 *   2. Any other replica is better only if it has that whole log, and more. */
#include "kafka/wire/log_summary.h"

#include <stddef.h>

#include "api/inspect_replica.h"
#include "api/report_replicas.h"

const char *const summary_state_names[SUMMARY_STATES] = {"intact", "damaged", "lost", "unavailable",
                                                         "recovering"};

/* ---- messages ---- */

/* The summary and both messages have the same names for these fields. */
#define COPY_FIELDS(to, from)                                                                                \
    do {                                                                                                     \
        (to)->state = (typeof((to)->state))(from)->state;                                                    \
        (to)->flushes = (from)->flushes;                                                                     \
        (to)->has_own_epochs = (from)->has_own_epochs;                                                       \
        (to)->start_offset = (from)->start_offset;                                                           \
        (to)->end_offset = (from)->end_offset;                                                               \
        (to)->reached_offset = (from)->reached_offset;                                                       \
        (to)->size_bytes = (from)->size_bytes;                                                               \
        (to)->latest_epoch = (from)->latest_epoch;                                                           \
        (to)->epochs_n = (from)->epochs_n;                                                                   \
    } while (0)

void log_summary_to_report(struct log_summary *s, struct report_replicas_request_replica *to) {
    COPY_FIELDS(to, s);
    to->epochs = s->epochs;
    to->epoch_starts = s->epoch_starts;
    to->epoch_tags = s->epoch_tags;
    to->epoch_starts_n = to->epoch_tags_n = s->epochs_n;
    to->has_flushed_all = s->flushes;
}

void log_summary_to_response(struct log_summary *s, struct inspect_replica_response *to) {
    COPY_FIELDS(to, s);
    to->epochs = s->epochs;
    to->epoch_starts = s->epoch_starts;
    to->epoch_tags = s->epoch_tags;
    to->epoch_starts_n = to->epoch_tags_n = s->epochs_n;
}

/* Checks the fields that were copied, and adds the epochs. */
static bool finish_reading(struct log_summary *s, const int32_t *epochs, const int64_t *starts,
                           int32_t starts_n, const int64_t *tags, int32_t tags_n) {
    if ((unsigned)s->state >= SUMMARY_STATES || s->size_bytes < 0) return false;
    if (s->start_offset < 0 || s->end_offset < s->start_offset || s->reached_offset < s->end_offset)
        return false;
    if (s->epochs_n < 0 || s->epochs_n > SUMMARY_EPOCHS || s->epochs_n != starts_n) return false;

    for (int32_t i = 0; i < s->epochs_n; i++) {
        if (epochs[i] < 0 || starts[i] < 0) return false;
        s->epochs[i] = epochs[i];
        s->epoch_starts[i] = starts[i];
        if (tags_n == starts_n) s->epoch_tags[i] = tags[i];
    }
    return true;
}

bool log_summary_from_report(struct log_summary *s, const struct report_replicas_request_replica *from) {
    *s = (struct log_summary){0};
    COPY_FIELDS(s, from);
    s->flushes = from->has_flushed_all;
    return finish_reading(s, from->epochs, from->epoch_starts, from->epoch_starts_n, from->epoch_tags,
                          from->epoch_tags_n);
}

bool log_summary_from_response(struct log_summary *s, const struct inspect_replica_response *from) {
    *s = (struct log_summary){0};
    COPY_FIELDS(s, from);
    return finish_reading(s, from->epochs, from->epoch_starts, from->epoch_starts_n, from->epoch_tags,
                          from->epoch_tags_n);
}

/* ---- comparing ---- */

static int64_t lower(int64_t a, int64_t b) { return a < b ? a : b; }

static int64_t end_of_epoch(const struct log_summary *s, int32_t i) {
    return i ? s->epoch_starts[i - 1] : s->end_offset;
}

int64_t log_summary_common_end(const struct log_summary *a, const struct log_summary *b) {
    int64_t common = a->start_offset > b->start_offset ? a->start_offset : b->start_offset;

    /* One leader wrote an epoch's records, so all agree up to where the first of the logs leaves it. */
    for (int32_t i = 0; i < a->epochs_n; i++)
        for (int32_t k = 0; k < b->epochs_n; k++) {
            int64_t tag_a = a->epoch_tags[i], tag_b = b->epoch_tags[k];
            bool is_same = a->epochs[i] == b->epochs[k] && (tag_a == tag_b || !tag_a || !tag_b);
            int64_t end = lower(end_of_epoch(a, i), end_of_epoch(b, k));
            if (is_same && end > common) common = end;
        }

    return lower(common, lower(a->end_offset, b->end_offset));
}

bool log_summary_is_ahead(const struct log_summary *a, const struct log_summary *b, int32_t leader_epoch) {
    int32_t epoch_a = log_summary_epoch(a), epoch_b = log_summary_epoch(b);

    /* A log whose records have all been deleted has an end, but no epoch. */
    bool epochs_count = epoch_a >= 0 && epoch_b >= 0 && epoch_a <= leader_epoch && epoch_b <= leader_epoch;
    if (epochs_count && epoch_a != epoch_b) return epoch_a > epoch_b;
    return a->end_offset > b->end_offset;
}

/* ---- choosing ---- */

static bool continues(const struct log_summary *longer, const struct log_summary *s) {
    return longer->has_own_epochs && longer->end_offset > s->end_offset &&
           log_summary_common_end(longer, s) == s->end_offset;
}

/* The two steps at the top of this file, among the logs whose state is at most `worst`. */
static const struct log_summary *choose(const struct log_summary *logs, int32_t n, int32_t leader_epoch,
                                        enum summary_state worst) {
    const struct log_summary *eligible = NULL;
    for (const struct log_summary *s = logs; s < logs + n; s++) {
        if (s->state > worst || !s->was_eligible) continue;
        if (!eligible || log_summary_is_ahead(s, eligible, leader_epoch)) eligible = s;
    }

    const struct log_summary *best = eligible;
    for (const struct log_summary *s = logs; s < logs + n; s++) {
        if (s->state > worst || s->was_eligible || (eligible && !continues(s, eligible))) continue;
        if (!best || log_summary_is_ahead(s, best, leader_epoch)) best = s;
    }
    return best;
}

const struct log_summary *log_summary_best_intact(const struct log_summary *logs, int32_t n,
                                                  int32_t leader_epoch) {
    return choose(logs, n, leader_epoch, SUMMARY_INTACT);
}

const struct log_summary *log_summary_best(const struct log_summary *logs, int32_t n, int32_t leader_epoch) {
    const struct log_summary *intact = choose(logs, n, leader_epoch, SUMMARY_INTACT);
    const struct log_summary *furthest = choose(logs, n, leader_epoch, SUMMARY_LOST);

    /* The end of a log with gaps does not say how much it holds, but its size does. */
    if (intact)
        return furthest->state != SUMMARY_INTACT && furthest->size_bytes > intact->size_bytes ? furthest
                                                                                              : intact;

    const struct log_summary *largest = furthest;
    for (const struct log_summary *s = logs; s < logs + n; s++)
        if (log_summary_has_log(s) && s->size_bytes > largest->size_bytes) largest = s;
    return largest;
}
