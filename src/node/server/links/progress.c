/* Puts the brokers' reports about one link together. A partition's figures count only if they come from its
 * leader, and if that broker sees the topic in the same state as this one does. */
#include "base/id_list.h"
#include "kafka/link/losses.h"
#include "kafka/link/verbs.h"
#include "node/server/links/refill.h"
#include "node/server/links/work.h"
#include "node/server/node.h"

enum { TIMEOUT_MS = 2500 };

/* No producer of a cluster's counter has such an id; it is a fixed one. */
#define COUNTED_PRODUCER_ID_MAX (INT64_MAX / 2 - 1)

static void begin_reports(struct work *w) {
    hashmap_free(&w->reports);
    hashmap_init(&w->reports, w->task->node->seed);
    arena_reset(&w->reports_arena);
    w->driven = NULL;
    w->silent.n = 0;
    w->brokers_agree = true;

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        topic_report *report = work_array(&w->reports_arena, 1, sizeof *report);
        report->name = kstr_of(work_text(&w->reports_arena, linked_name(t)));
        report->partitions_n = t->topic->partitions_n;
        report->partitions = work_array(&w->reports_arena, report->partitions_n, sizeof *report->partitions);

        for (int32_t p = 0; p < report->partitions_n; p++) {
            describe_links_response_partition_init(&report->partitions[p]);
            report->partitions[p].partition_index = p;
            report->partitions[p].leader = topic_leader(t->topic, p);
            report->partitions[p].problem = report->partitions[p].leader == NO_LEADER
                                                ? KSTR("it has no leader in this cluster")
                                                : KSTR("its leader in this cluster has not reported");
        }
        hashmap_put(&w->reports, report->name.s, (size_t)report->name.len, report);
    }
}

/* False: the broker sees the topic otherwise. */
static bool take_topic(struct work *w, int32_t broker, const topic_report *from) {
    const struct linked_topic *t = work_topic(w, from->name);
    if (!t || !kstr_is(from->state, mirror_state_name(t->mirror.state))) return false;

    topic_report *to = hashmap_get(&w->reports, from->name.s, (size_t)from->name.len);
    for (int32_t i = 0; i < from->partitions_n; i++) {
        int32_t p = from->partitions[i].partition_index;
        if (p < 0 || p >= to->partitions_n) continue;

        /* Any replica may be the next leader, so a promotion waits for all of them. */
        partition_report *report = &to->partitions[p];
        bool refills = report->refills || from->partitions[i].refills;
        if (report->leader == broker && from->partitions[i].leader == broker) *report = from->partitions[i];
        report->refills = refills;
        if (refills) report->complete_to = -1;
        if (refills && t->mirror.state == MIRROR_FOLLOWING && report->problem.len <= 0)
            report->problem = KSTR(REFILL_PROBLEM);
    }
    return true;
}

static void take_report(struct work *w, int32_t broker, const struct describe_links_response *r) {
    const struct describe_links_response_link *link = r->links_n == 1 ? r->links : NULL;
    if (!link || !uuid_equal(&link->link_id, &w->link.id)) {
        w->brokers_agree &= uuid_is_zero(&w->link.id) && !link;
        return;
    }

    int32_t alike = 0;
    for (int32_t i = 0; i < link->topics_n; i++)
        if (!kstr_is(link->topics[i].state, LINK_TOPIC_LEFT_ALONE))
            alike += take_topic(w, broker, &link->topics[i]);

    w->brokers_agree &= alike == w->topics_n && kstr_is(link->state, link_state_name(w->link.state));
    if (link->driver == broker && driver_of(w->image, &w->link) == broker) w->driven = link;
}

void progress_gather(struct work *w, bool with_epochs) {
    struct node *n = w->task->node;
    begin_reports(w);
    const struct describe_links_request q = {.name = kstr_of(w->name),
                                             .with_partitions = true,
                                             .with_epochs = with_epochs,
                                             .own_only = true,
                                             .with_acls = w->wants_acl_report};

    int32_t brokers_n = image_brokers_n(w->image);
    struct broker_call *calls = work_array(&w->reports_arena, brokers_n, sizeof *calls);
    for (int32_t i = 0; i < brokers_n; i++) {
        const struct broker *b = image_broker_at(w->image, i);
        calls[i] = (struct broker_call){.key = API_DESCRIBE_LINKS, .request = &q, .arena = &w->reports_arena};
        if (b->id != n->id && !b->fenced)
            link_brokers_send(w->own, b->id, &calls[i], work_timeout(w, TIMEOUT_MS));
    }

    struct describe_links_response own;
    report_own(n, &q, &w->reports_arena, &own);
    take_report(w, n->id, &own);

    link_brokers_await(w->own, calls, brokers_n);
    for (int32_t i = 0; i < brokers_n; i++) {
        const struct broker *b = image_broker_at(w->image, i);
        const struct describe_links_response *r = calls[i].response;
        if (r && !r->error_code)
            take_report(w, b->id, r);
        else if (b->id != n->id && !b->fenced)
            vec_push(&w->silent, b->id);
    }
}

bool progress_is_silent(const struct work *w, int32_t broker) {
    return id_list_has(w->silent.at, w->silent.n, broker);
}

const partition_report *progress_of(const struct work *w, const struct linked_topic *t, int32_t partition) {
    static const partition_report unknown = {.leader = -1,
                                             .end_offset = -1,
                                             .committed_offset = -1,
                                             .complete_to = -1,
                                             .source_end_offset = -1,
                                             .lag_records = -1,
                                             .lag_ms = -1,
                                             .lost_records = -1,
                                             .max_producer_id = -1,
                                             .problem = {.len = -1},
                                             .start_offset = -1,
                                             .last_epoch = -1};

    const topic_report *report = hashmap_get(&w->reports, t->topic->name, (size_t)t->topic->name_len);
    return report && partition >= 0 && partition < report->partitions_n ? &report->partitions[partition]
                                                                        : &unknown;
}

int64_t progress_next_producer_id(const struct work *w) {
    int64_t next = 0;
    hashmap_each (const topic_report, report, &w->reports)
        for (int32_t p = 0; p < report->partitions_n; p++) {
            int64_t id = report->partitions[p].max_producer_id;
            if (id >= next && id <= COUNTED_PRODUCER_ID_MAX) next = id + 1;
        }
    return next;
}

/* ---- sums ---- */

static int64_t add_known(int64_t sum, int64_t more) { return sum < 0 || more < 0 ? -1 : sum + more; }

static const char *reason_of_stop(struct work *w, const struct mirror_config *mirror) {
    const char *text = mirror_reason_text(mirror->reason);
    if (mirror->partition < 0) return text;
    if (mirror->offset < 0) return arena_printf(&w->scratch, "%s (partition %d)", text, mirror->partition);
    return arena_printf(&w->scratch, "%s (partition %d, from offset %lld)", text, mirror->partition,
                        (long long)mirror->offset);
}

topic_report progress_sum(struct work *w, const struct linked_topic *t) {
    topic_report sum;
    describe_links_response_topic_init(&sum);
    sum.name = kstr_of(work_text(&w->scratch, linked_name(t)));
    sum.state = kstr_of(mirror_state_name(t->mirror.state));

    struct losses losses;
    losses_parse(image_config(w->image, CONFIG_TOPIC, t->topic->name, LOSSES_KEY), &losses);
    sum.lost_records = losses_total(&losses);
    if (!mirror_state_is_mirror(t->mirror.state)) return sum;

    sum.lag_records = sum.lag_ms = 0;
    for (int32_t i = 0; i < t->topic->partitions_n; i++) {
        const partition_report *p = progress_of(w, t, i);
        sum.lag_records = add_known(sum.lag_records, p->lag_records);
        if (sum.lag_ms >= 0 && (p->lag_ms < 0 || p->lag_ms > sum.lag_ms)) sum.lag_ms = p->lag_ms;

        if (sum.reason.len < 0 && p->problem.len > 0)
            sum.reason =
                kstr_of(arena_printf(&w->scratch, "partition %d: %.*s", i, p->problem.len, p->problem.s));
    }

    if (t->mirror.state == MIRROR_STOPPED || (t->mirror.reason && sum.reason.len < 0))
        sum.reason = kstr_of(reason_of_stop(w, &t->mirror));
    return sum;
}
