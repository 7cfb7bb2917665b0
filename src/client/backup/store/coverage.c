#include "client/backup/store/coverage.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "base/prefix.h"

enum { NAMES_SHOWN_BYTES = 400 };

void coverage_init(struct coverage *coverage) {
    *coverage = (struct coverage){.parts = {{BACKUP_GROUPS, "groups"},
                                            {BACKUP_ACLS, "acls"},
                                            {BACKUP_QUOTAS, "quotas"},
                                            {BACKUP_SERVICES, "services"}}};
    hashmap_init(&coverage->topics, clock_entropy());
}

void coverage_free(struct coverage *coverage) { hashmap_free_with_values(&coverage->topics); }

static int compare_names(const void *a, const void *b) {
    return strcmp((*(const struct covered_topic *const *)a)->name,
                  (*(const struct covered_topic *const *)b)->name);
}

static void sort_topics(struct covered_topics *topics) {
    if (topics->n) qsort(topics->at, (size_t)topics->n, sizeof *topics->at, compare_names);
}

/* ---- what a point says of a topic ---- */

/* A point's selection, compiled. An expression that cannot be compiled selects nothing. */
struct selector {
    struct backup_selection selection;
    struct point_names marked;
    struct regex *regex; /* the caller frees it */
    bool is_broken;
};

static struct selector compile_selection(const struct point *point) {
    const char *text = point->selection.topics;
    struct selector selector = {.selection.without = point->selection.without, .marked = point->marked};
    selector.is_broken = text && regex_compile(text, strlen(text), &selector.regex, NULL);
    selector.selection.topics = selector.regex;
    selector.selection.offline = point->selection.offline;
    memcpy(selector.selection.connect_topics, point->selection.connect_topics,
           sizeof point->selection.connect_topics);
    return selector;
}

static bool selects(const struct selector *selector, const char *topic) {
    return !selector->is_broken && !point_names_have(&selector->marked, topic) &&
           backup_selects(&selector->selection, topic);
}

/* The sums stay in range whatever a point claims. */
static int64_t count_offsets(const struct point_topic *topic, bool from_zero) {
    int64_t sum = 0;
    point_each (partition, &topic->partitions) {
        sum += partition->end - (from_zero ? 0 : partition->start);
        if (sum > INT64_MAX / 2) sum = INT64_MAX / 2;
    }
    return sum;
}

/* Retention and DeleteRecords only move the start, so they never make a topic count as lost. */
static bool is_lost(const struct covered_topic *covered, const struct point_topic *topic) {
    if (!topic) return true;

    int64_t written = count_offsets(topic, true);
    if (uuid_equal(&topic->id, &covered->id)) return covered->offsets && !written;
    return 2 * written < covered->offsets;
}

bool coverage_has_lost(const struct point *point, const struct point_topic *earlier) {
    struct covered_topic covered = {.id = earlier->id, .offsets = count_offsets(earlier, false)};
    return covered.offsets && is_lost(&covered, point_find_topic(point, earlier->name));
}

struct coverage_loss coverage_compare(const struct coverage *coverage, const struct point *point) {
    struct selector selector = compile_selection(point);
    struct coverage_loss loss = {0};
    bool has_survivor = false;

    hashmap_each (struct covered_topic, covered, &coverage->topics) {
        if (!covered->bytes || covered->absence == ABSENCE_UNEXPLAINED || !selects(&selector, covered->name))
            continue;
        loss.of_topics++;
        loss.of_bytes += covered->bytes;

        const struct point_topic *topic = point_find_topic(point, covered->name);
        if (is_lost(covered, topic)) {
            vec_push(&loss.topics, covered);
            loss.bytes += covered->bytes;
        } else if (uuid_equal(&topic->id, &covered->id)) {
            has_survivor = true;
        }
    }
    sort_topics(&loss.topics);
    regex_free(selector.regex);

    /* In a rebuilt cluster, applications soon create and fill some topics again. */
    loss.is_most = 2 * loss.bytes > loss.of_bytes && (2 * loss.topics.n > loss.of_topics || !has_survivor);
    loss.is_severe = loss.is_most && (loss.topics.n > 1 || !point_totals(point).offsets);
    return loss;
}

/* ---- adding a point ---- */

/* ABSENCE_NONE: the point replaces the topic, or shows that it was deleted. */
static enum absence explain_absence(const struct covered_topic *covered, const struct point *point,
                                    const struct selector *selector, bool is_loss_severe) {
    const struct point_topic *topic = point_find_topic(point, covered->name);
    if (!topic && !selects(selector, covered->name)) return covered->absence ?: ABSENCE_LEFT_OUT;
    if (point->selection.is_known || !covered->bytes || !is_lost(covered, topic)) return ABSENCE_NONE;

    if (is_loss_severe && covered->absence != ABSENCE_UNEXPLAINED) return ABSENCE_LOST;
    return topic ? ABSENCE_NONE : ABSENCE_UNEXPLAINED;
}

static void keep_absent_topics(struct coverage *coverage, const struct point *point) {
    struct selector selector = compile_selection(point);
    struct coverage_loss loss = coverage_compare(coverage, point);
    vec_free(&loss.topics);

    struct covered_topic *covered;
    for (size_t at = 0; (covered = hashmap_next_value(&coverage->topics, &at));) {
        covered->absence = explain_absence(covered, point, &selector, loss.is_severe);
        if (covered->absence) continue;
        free(hashmap_del(&coverage->topics, covered->name, strlen(covered->name)));
        at--;
    }
    regex_free(selector.regex);
}

static void add_topic(struct coverage *coverage, const struct point_topic *topic, int64_t point_ms) {
    size_t len = strlen(topic->name);
    if (hashmap_get(&coverage->topics, topic->name, len)) return;

    struct covered_topic *covered = xcalloc(1, sizeof *covered + len + 1);
    memcpy(covered->name, topic->name, len);
    covered->point_ms = point_ms;
    covered->id = topic->id;
    covered->offsets = count_offsets(topic, false);
    point_each (partition, &topic->partitions) covered->bytes += point_partition_bytes(partition);
    hashmap_put(&coverage->topics, covered->name, len, covered);
}

/* The names of what was not copied come last in the array, and do not count. */
static bool point_has_services(const struct point *point) {
    return point->services && !kstr_begins_with(kstr_of(point->services), "[{\"kind\":\"missing\"");
}

#define UNREAD_ENTRY(what) "{\"kind\":\"missing\",\"name\":\"" MISSING_UNREAD what "\""

/* A run that was not allowed or not able to read them has not found them deleted. */
static unsigned parts_left_out(const struct point *point) {
    bool has_unread_services = point->services && (strstr(point->services, UNREAD_ENTRY("topics")) ||
                                                   strstr(point->services, UNREAD_ENTRY("catalog")));
    bool lacks_services = has_unread_services || point->selection.offline.n || point->marked.n;
    return point->selection.without | (lacks_services ? BACKUP_SERVICES : 0);
}

void coverage_add(struct coverage *coverage, const struct point *point) {
    keep_absent_topics(coverage, point);
    point_each (topic, &point->topics) add_topic(coverage, topic, point->time_ms);

    const int counts[COVERED_PARTS] = {point->groups.n, point->acls.n, point->quotas.n,
                                       point_has_services(point)};
    for (int i = 0; i < COVERED_PARTS; i++) {
        struct covered_part *part = &coverage->parts[i];
        bool is_left_out = parts_left_out(point) & part->part;
        if (!is_left_out) part->saved_ms = counts[i] ? point->time_ms : 0;
        part->point_ms = is_left_out ? part->saved_ms : 0;
    }
}

/* ---- reporting ---- */

struct covered_topics coverage_absent_topics(const struct coverage *coverage, unsigned absences,
                                             const struct backup_selection *selection) {
    struct covered_topics topics = {0};
    hashmap_each (struct covered_topic, covered, &coverage->topics) {
        if (covered->absence & absences && (!selection || backup_selects(selection, covered->name)))
            vec_push(&topics, covered);
    }
    sort_topics(&topics);
    return topics;
}

char *coverage_name_topics(const struct covered_topics *topics, char text[COVERAGE_NAMES_MAX]) {
    ASSERT(topics->n > 0);
    if (topics->n == 1) {
        snprintf(text, COVERAGE_NAMES_MAX, "topic '%s'", topics->at[0]->name);
        return text;
    }

    /* A topic's name has at most 249 bytes, so they fit. */
    int len = snprintf(text, COVERAGE_NAMES_MAX, "%d topics (", topics->n);
    int shown = 0;
    for (; shown < topics->n && len < NAMES_SHOWN_BYTES; shown++)
        len += snprintf(text + len, (size_t)(COVERAGE_NAMES_MAX - len), "%s'%s'", shown ? ", " : "",
                        topics->at[shown]->name);
    snprintf(text + len, (size_t)(COVERAGE_NAMES_MAX - len), "%s)", topics->n > shown ? ", …" : "");
    return text;
}

int64_t coverage_latest_point(const struct covered_topics *topics) {
    int64_t latest_ms = 0;
    point_each (topic, topics) {
        if ((*topic)->point_ms > latest_ms) latest_ms = (*topic)->point_ms;
    }
    return latest_ms;
}
