/* A comparison has three steps:
 *
 *   1. The topics are read in rounds (facts.h), until it is settled which ones both clusters have.
 *   2. All other facts are read in the same way. That also fixes the offsets up to which records count.
 *   3. The records are read. */
#include "client/compare/compare.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "client/compare/comparison.h"
#include "client/text/alternatives.h"
#include "data/subjects/registry.h"

enum { PAUSE_FIRST_MS = 50, PAUSE_MAX_MS = 1000 };

#define BIT(part) (1u << (part))

const char *compare_part_name(enum compare_part part) {
    static const char *const names[COMPARE_PARTS] = {
        [COMPARE_TOPICS] = "topics", [COMPARE_SETTINGS] = "settings", [COMPARE_RECORDS] = "records",
        [COMPARE_GROUPS] = "groups", [COMPARE_SCHEMAS] = "schemas",   [COMPARE_ACLS] = "acls",
        [COMPARE_USERS] = "users",   [COMPARE_QUOTAS] = "quotas",     [COMPARE_SERVICES] = "services",
    };
    return names[part];
}

/* ---- facts ---- */

/* In the order in which a round calls them. */
static const struct fact_reader {
    unsigned parts; /* that need it */
    void (*read)(struct cluster_comparison *comparison);
} fact_readers[] = {
    {BIT(COMPARE_TOPICS), compare_read_topics},
    {BIT(COMPARE_SETTINGS), compare_read_settings},
    {BIT(COMPARE_RECORDS) | BIT(COMPARE_GROUPS), compare_read_offsets},
    {BIT(COMPARE_GROUPS), compare_read_groups},
    {BIT(COMPARE_SCHEMAS), compare_read_schemas},
    {BIT(COMPARE_ACLS), compare_read_acls},
    {BIT(COMPARE_USERS), compare_read_users},
    {BIT(COMPARE_QUOTAS), compare_read_quotas},
    {BIT(COMPARE_SERVICES), compare_read_services},
};

static struct facts_round read_round(struct cluster_comparison *comparison, unsigned parts) {
    for (size_t i = 0; i < sizeof fact_readers / sizeof *fact_readers; i++) {
        if (fact_readers[i].parts & parts) fact_readers[i].read(comparison);
        for (int side = 0; side < COMPARE_SIDES; side++)
            arena_reset(&comparison_client(comparison, side)->admin.arena);
    }
    return facts_end_round(&comparison->facts);
}

static void report_difference(struct cluster_comparison *comparison, const struct fact *fact) {
    const char *a = fact->sides[COMPARE_A].text, *b = fact->sides[COMPARE_B].text;
    const char *note = fact->state == FACT_PENDING ? "; the link has not made them equal" : "";

    if (!a || !b) {
        const char *text = a ? a : b;
        comparison_add_difference(comparison, &fact->subject, a, b, "only in %c%s%s%s%s", a ? 'A' : 'B',
                                  *text ? " (" : "", text, *text ? ")" : "", note);
    } else if (fact->hidden && !strcmp(a, b)) {
        comparison_add_difference(comparison, &fact->subject, a, b, "%s differs%s", fact->hidden, note);
    } else {
        comparison_add_difference(comparison, &fact->subject, a, b, "%s in A, %s in B%s", a, b, note);
    }
}

static void report_facts(struct cluster_comparison *comparison) {
    hashmap_each (struct fact, fact, &comparison->facts.by_subject) {
        bool is_of_log = fact->subject.part == COMPARE_RECORDS;
        if (is_of_log && !strcmp(fact->subject.name, COMPARE_LOG_END)) continue;

        if (fact->state == FACT_DIFFERENT || fact->state == FACT_PENDING) report_difference(comparison, fact);
        if (fact->state == FACT_EQUAL && !is_of_log) comparison->report->equal[fact->subject.part]++;
    }
}

/* Reads rounds for as long as a link comes closer, and reports the differences that are left. */
static void settle_facts(struct cluster_comparison *comparison, unsigned parts) {
    struct facts_round round = read_round(comparison, parts);
    int64_t first_pending = round.pending, closer_ms = clock_mono_ms();

    for (int pause = PAUSE_FIRST_MS; round.pending;
         pause = pause < PAUSE_MAX_MS / 2 ? 2 * pause : PAUSE_MAX_MS) {
        if (clock_mono_ms() - closer_ms >= comparison->options->wait_ms) break;
        comparison_show_progress(comparison, "waiting for the link",
                                 1 - (double)round.pending / (double)first_pending);
        clock_sleep_ms(pause);

        round = read_round(comparison, round.pending_parts);
        if (round.has_come_closer) closer_ms = clock_mono_ms();
    }
    report_facts(comparison);
}

/* ---- the steps ---- */

static unsigned choose_parts(const struct cluster_comparison *comparison) {
    unsigned parts = (BIT(COMPARE_PARTS) - 1) & ~comparison->options->without;
    if (!comparison->selected) return parts;

    parts &= ~(BIT(COMPARE_USERS) | BIT(COMPARE_QUOTAS) | BIT(COMPARE_SERVICES));
    return compare_matches(comparison, SCHEMAS_TOPIC) ? parts : parts & ~BIT(COMPARE_SCHEMAS);
}

/* Requests go to the addresses that brokers advertise. If both clusters name the same one, a broker would be
 * compared with itself. */
static bool check_brokers_differ(const struct metadata_response *responses, char error[COMPARE_ERROR_MAX]) {
    for (int32_t i = 0; i < responses[COMPARE_A].brokers_n; i++) {
        for (int32_t k = 0; k < responses[COMPARE_B].brokers_n; k++) {
            const struct metadata_response_metadata_response_broker *a = &responses[COMPARE_A].brokers[i],
                                                                    *b = &responses[COMPARE_B].brokers[k];
            if (a->port != b->port || !kstr_equal(a->host, b->host)) continue;

            snprintf(
                error, COMPARE_ERROR_MAX,
                "A and B both have a broker at %.*s:%d, which would be compared with itself: check --with, "
                "and the advertised.listeners of both clusters",
                a->host.len, a->host.s, a->port);
            return false;
        }
    }
    return true;
}

static bool reach_clusters(struct cluster_comparison *comparison, char error[COMPARE_ERROR_MAX]) {
    const char **ids = comparison->report->cluster_ids;
    struct metadata_response responses[COMPARE_SIDES];
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct admin *admin = &comparison_client(comparison, side)->admin;
        struct metadata_response *response = &responses[side];
        char *no_topics[1];
        /* The survey learns the names of the connectors' topics. */
        if (admin_metadata(admin, no_topics, 0, response) ||
            service_cluster_survey(&comparison->services[side])) {
            snprintf(error, COMPARE_ERROR_MAX,
                     "cannot read the cluster at %s: %s; check its address and login",
                     comparison->options->clusters[side].bootstrap, client_why(admin->client));
            return false;
        }
        ids[side] = response->cluster_id.len > 0 ? comparison_keep(comparison, response->cluster_id) : "";

        /* A broker that is cut off would leave out the topics that have been created since. */
        leaders_avoid_cut_off_broker(admin);
    }

    if (!check_brokers_differ(responses, error)) return false;
    if (!strcmp(ids[COMPARE_A], ids[COMPARE_B]))
        comparison_warn(comparison,
                        "A and B have the same cluster id, %s: check that the two addresses do not lead to "
                        "one cluster",
                        ids[COMPARE_A]);
    return true;
}

static const char *offer_topic(struct cluster_comparison *comparison) {
    struct metadata_response lists[COMPARE_SIDES];
    for (int side = 0; side < COMPARE_SIDES; side++)
        if (admin_metadata(&comparison_client(comparison, side)->admin, NULL, 0, &lists[side])) return "";

    struct arena *arena = &comparison_client(comparison, COMPARE_A)->admin.arena;
    return alternatives_offer_topic(arena, comparison->options->topics, lists, COMPARE_SIDES);
}

static bool run_steps(struct cluster_comparison *comparison, char error[COMPARE_ERROR_MAX]) {
    struct compare_report *report = comparison->report;
    report->parts = choose_parts(comparison);
    if (!reach_clusters(comparison, error)) return false;
    compare_find_links(comparison);

    settle_facts(comparison, BIT(COMPARE_TOPICS));
    if (comparison->selected && !comparison->facts.by_subject.count && !report->unchecked.n &&
        !comparison_has_part(comparison, COMPARE_SCHEMAS)) {
        snprintf(error, COMPARE_ERROR_MAX, "no topic matches --topics, which must match whole names%s",
                 offer_topic(comparison));
        return false;
    }

    facts_free(&comparison->facts);
    facts_init(&comparison->facts, clock_entropy());

    /* Records cannot be compared without knowing which topics are compacted. */
    unsigned parts = report->parts & ~BIT(COMPARE_TOPICS);
    settle_facts(comparison, parts & BIT(COMPARE_RECORDS) ? parts | BIT(COMPARE_SETTINGS) : parts);
    if (comparison_has_part(comparison, COMPARE_RECORDS)) compare_records(comparison);
    return true;
}

static int order_findings(const void *first, const void *second) {
    const struct compare_subject *x = &((const struct compare_finding *)first)->subject;
    const struct compare_subject *y = &((const struct compare_finding *)second)->subject;
    if (x->part != y->part) return x->part < y->part ? -1 : 1;

    int order = kstr_compare(kstr_of(x->topic), kstr_of(y->topic));
    if (!order) order = (x->partition > y->partition) - (x->partition < y->partition);
    return order ? order : kstr_compare(kstr_of(x->name), kstr_of(y->name));
}

static void sort_findings(struct compare_findings *findings) {
    if (findings->n) qsort(findings->at, (size_t)findings->n, sizeof *findings->at, order_findings);
}

bool compare_clusters(const struct compare_options *options, struct compare_report *report,
                      char error[COMPARE_ERROR_MAX]) {
    *report = (struct compare_report){0};
    arena_init(&report->texts, SIZE_MAX / 2);

    struct cluster_comparison comparison = {options, report};
    bool has_report = comparison_open(&comparison, error) && run_steps(&comparison, error);
    comparison_close(&comparison);

    sort_findings(&report->differences);
    sort_findings(&report->unchecked);
    return has_report;
}

void compare_report_free(struct compare_report *report) {
    vec_free(&report->differences);
    vec_free(&report->unchecked);
    arena_free(&report->texts);
}
