/* The verbs `failover` and `promote`. Both end with the same change of the metadata; a promotion first waits
 * until the mirrors have everything:
 *
 *     1. topics, partitions and configurations, from metadata that all brokers of the source agree with
 *     2. the markers of committed transactions: in those partitions, then among the commits (transactions.c)
 *     3. records, up to the source's ends, and the logs' starts
 *     4. commits, which may have moved on meanwhile; a new fence keeps out those that the driver read earlier
 *     5. markers and records again, so that no commit is beyond its mirror or without its transaction
 *     6. ACLs
 *
 * The source's leaders may change meanwhile, so its brokers' metadata is compared again between the steps.
 * Until the end, a promotion only does what the driver does, too. So one that fails has changed nothing. */
#include "base/io/clock.h"
#include "client/admin/groups/coordinators.h"
#include "kafka/link/verbs.h"
#include "node/server/links/carrier.h"
#include "node/server/links/groups.h"
#include "node/server/links/missing.h"
#include "node/server/links/visibility.h"
#include "node/server/network/security/access.h"

enum {
    GROUPS_MS = 10000,
    GRACE_MS = 2000, /* for open transactions to end by themselves */
    /* The copier keeps copying between the report of the largest producer id and the end. */
    PRODUCER_ID_MARGIN = 1000,
};

static bool is_ending(const struct verb *v, const struct linked_topic *t) {
    return mirror_state_is_mirror(t->mirror.state) && verb_concerns(v, t);
}

/* ---- failover ---- */

static const char *explain_unknown_loss(struct verb *v, const struct linked_topic *t) {
    int64_t missing = 0;
    for (int32_t i = 0; i < t->topic->partitions_n; i++) {
        const partition_report *p = progress_of(&v->work, t, i);
        if (p->end_offset < 0)
            return arena_printf(&v->arena, "partition %d is not available in this cluster", i);
        if (p->source_end_offset < 0) return "what the source has is not known";
        if (p->source_end_offset > p->end_offset) missing += p->source_end_offset - p->end_offset;
    }

    if (!missing) return "it was complete when the source was last seen";
    return arena_printf(&v->arena, "it lacked %lld record(s) when the source was last seen",
                        (long long)missing);
}

/* `theirs` are the source's partitions of the topic, which may be more than the mirror has. -1: not known. */
static int64_t count_missing(const struct work *w, const struct linked_topic *t,
                             const struct source_partition *theirs, int32_t n) {
    int64_t missing = 0;
    for (int32_t i = 0; i < n; i++) {
        int64_t own = i < t->topic->partitions_n ? progress_of(w, t, i)->end_offset : 0;
        int64_t end = theirs[i].offsets[SOURCE_HIGH_WATERMARK];
        if (own < 0 || end < 0) return -1;
        if (end > own) missing += end - own;
    }
    return missing;
}

/* Such topics have no entry in the response, so all their records would be lost in silence. */
static void warn_of_uncopied_topics(struct verb *v) {
    struct work *w = &v->work;
    struct kstr first = KSTR_NULL;
    int32_t n = 0;

    hashmap_each (const source_topic, source, &w->source_topics) {
        if (!topics_chooses(w, source) || work_topic(w, source->name)) continue;
        if (!n++ || kstr_compare(source->name, first) < 0) first = source->name;
    }

    if (n == 1)
        verb_warn(v, "The source's topic '%.*s' has no mirror, so none of its records is here.", first.len,
                  first.s);
    if (n > 1)
        verb_warn(
            v, "%d topics of the source, such as '%.*s', have no mirror, so none of their records is here.",
            n, first.len, first.s);
}

/* The copiers know only what the source last reported: nothing since a pause began, and nothing of a source
 * that fell silent a moment ago. So a dry run takes a moment to ask. A real failover never waits. */
static void ask_source_for_losses(struct verb *v) {
    enum { TIMEOUT_MS = 2000 };
    struct work *w = &v->work;
    int64_t deadline_ms = w->deadline_ms;
    w->deadline_ms = clock_mono_ms() + work_timeout(w, TIMEOUT_MS);

    struct source_partitions ends = {0};
    int *first_of = work_array(&v->arena, v->effects.n + 1, sizeof *first_of);
    bool reached = verb_reach_source(v);
    if (reached && !v->named.count) warn_of_uncopied_topics(v);

    for (int i = 0; i < v->effects.n; i++) {
        const struct linked_topic *t = work_topic(w, v->effects.at[i].name);
        const source_topic *source = reached ? work_source_of(w, t) : NULL;
        if (source && t->mirror.state == MIRROR_FOLLOWING)
            source_partitions_add(v, &ends, linked_name(t), source->partitions_n);
        first_of[i + 1] = ends.n;
    }

    /* If only some of its leaders answer, their topics can still be counted. */
    if (!reached || !source_partitions_ask(v, &ends, SOURCE_HIGH_WATERMARK))
        verb_warn(v, "The source may have records and topics that are not known here. %s", w->problem);

    for (int i = 0; i < v->effects.n; i++) {
        struct alter_link_response_effect *effect = &v->effects.at[i];
        const struct linked_topic *t = work_topic(w, effect->name);
        if (t->mirror.state == MIRROR_STOPPED) continue;

        int32_t n = first_of[i + 1] - first_of[i];
        effect->lost_records = n ? count_missing(w, t, &ends.at[first_of[i]], n) : -1;
        effect->note = effect->lost_records < 0 ? kstr_of(explain_unknown_loss(v, t)) : KSTR_NULL;
        if (effect->lost_records < 0 && !effect->lost_ms) effect->lost_ms = -1;
    }

    vec_free(&ends);
    work_clear(w);
    w->deadline_ms = deadline_ms;
}

/* These verbs do not need the source, so they cannot know whether it runs. A deleted link cannot be
 * reversed. */
static void warn_of_two_sources(struct verb *v) {
    if (!v->effects.n) return;
    verb_warn(v, "If the source still runs, stop its producers: it accepts writes too%s.",
              v->in->verb == LINK_VERB_FAILOVER ? ", which `ottla link reverse` deletes" : "");
}

void ending_preview(struct verb *v) {
    struct work *w = &v->work;
    progress_gather(w, false);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        if (!is_ending(v, t)) continue;
        topic_report sum = progress_sum(w, t);
        struct alter_link_response_effect *effect = verb_add_effect(v, sum.name);
        effect->lost_records = sum.lag_records;
        effect->lost_ms = sum.lag_ms;

        if (t->mirror.state == MIRROR_STOPPED)
            effect->note = kstr_of(arena_printf(&v->arena, "it has stopped: %s", sum.reason.s));
        else if (sum.lag_records < 0)
            effect->note = kstr_of(explain_unknown_loss(v, t));
    }

    if (v->in->validate_only && w->link.state != LINK_ENDED) ask_source_for_losses(v);
    warn_of_two_sources(v);
}

/* The driver does this when a rewind is over. Nothing may keep a failover from happening. */
static void limit_commits(struct verb *v) {
    struct work *w = &v->work;
    const struct linked_topic **rewinding = work_array(&w->scratch, w->topics_n, sizeof *rewinding);
    int32_t n = 0;
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (is_ending(v, t) && t->mirror.state == MIRROR_REWINDING) rewinding[n++] = t;

    if (!commits_limit(w, rewinding, n, false))
        verb_warn(v, "Commits may lie beyond the end of a mirror that was being truncated. %s", w->problem);
    work_clear(w);
}

/* The topics are writable by now, so whatever fails here is only a warning. */
static void finish_acls(struct verb *v) {
    struct work *w = &v->work;
    struct acl_report report = v->acls;

    if (work_refresh(w) && acls_finish(w, &report))
        v->acls = acl_report_copy(&report, &v->arena);
    else
        verb_warn(v, "The source's ACLs for prefixes apply only to the names that are in use. %s",
                  w->problem);
    work_clear(w);
}

bool ending_end(struct verb *v) {
    ASSERT(!v->in->validate_only); /* it moves commits back, and aborts open transactions */

    struct work *w = &v->work;
    bool ends_link = !v->named.count && w->link.state != LINK_ENDED;
    limit_commits(v);
    struct missing *missing = v->is_drained ? NULL : missing_survey(v);

    struct alter_mirrors_request *q = change_begin(w, MIRRORS_END, v->named.count ? w->topics_n : -1);
    for (const struct linked_topic *t = w->topics; v->named.count && t < w->topics + w->topics_n; t++)
        if (is_ending(v, t)) change_add(q, t)->revision = -1;

    int64_t next = progress_next_producer_id(w);
    if (next) q->next_producer_id = next + PRODUCER_ID_MARGIN;
    bool has_ended = change_apply(w, q);

    if (has_ended && ends_link && w->link.acls) finish_acls(v);
    if (has_ended && missing) missing_report(missing);
    missing_free(missing);
    return has_ended;
}

/* Without the source, only the driver knows which of its ACLs are not here. */
static void take_drivers_acl_report(struct verb *v) {
    struct work *w = &v->work;
    struct acl_report report = acl_report_of(w->driven);
    v->acls = acl_report_copy(&report, &v->arena);

    if (!access_on(w->task->node))
        verb_warn(v, "This cluster has no authorizer, so the copied ACLs have no effect.");
    if (!report.is_known)
        verb_warn(v, "The link's driver has not read the source's ACLs since it began, so those that are not "
                     "copied cannot be listed. The copied ones do not apply to new topics, groups and "
                     "transactional ids.");
}

void ending_preview_acls(struct verb *v) {
    struct work *w = &v->work;
    if (!w->link.acls) return;

    w->wants_acl_report = true;
    progress_gather(w, false);
    w->wants_acl_report = false;

    struct acl_report report = acl_report_of(w->driven);
    v->acls = acl_report_copy(&report, &v->arena);
    if (!report.is_known) verb_preview_acls(v, true);
}

static void warn_of_refills(struct verb *v) {
    struct work *w = &v->work;
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        bool refills = false;
        for (int32_t p = 0; p < t->topic->partitions_n; p++) refills |= progress_of(w, t, p)->refills;
        if (refills && is_ending(v, t))
            verb_warn(
                v,
                "'%s' was truncated, and has not been copied again yet. The keys of the removed records may "
                "lack their earlier values, and deleted keys may remain.",
                t->topic->name);
    }
}

/* A count of -1 is not known, so records may be missing there too. */
static void warn_of_reused_offsets(struct verb *v) {
    vec_each (effect, &v->effects) {
        if (!effect->lost_records) continue;
        verb_warn(v, "New records here reuse the offsets of any that were not copied, so rewind the offsets "
                     "that you keep outside Kafka. Consumers and connectors may repeat their last records.");
        return;
    }
}

bool verb_failover(struct verb *v) {
    struct work *w = &v->work;
    bool has_acls = w->link.acls && w->link.state != LINK_ENDED;

    w->wants_acl_report = has_acls;
    ending_preview(v);
    w->wants_acl_report = false;
    warn_of_reused_offsets(v);
    warn_of_refills(v);
    if (has_acls) take_drivers_acl_report(v);
    services_warn_of_state(v, true);
    if (w->link.state != LINK_ENDED) missing_warn_of_topics(v);
    if (!v->in->validate_only) return ending_end(v);

    struct missing *missing = missing_survey(v);
    missing_report(missing);
    missing_free(missing);
    return true;
}

/* ---- promotion ---- */

static bool check_mirror(struct verb *v, const struct linked_topic *t) {
    struct work *w = &v->work;
    if (t->mirror.state == MIRROR_STOPPED)
        return work_fail(w, KERR_POLICY_VIOLATION,
                         "The mirror '%s' has stopped: %s. Resume it, or fail it over first.", t->topic->name,
                         mirror_reason_text(t->mirror.reason));
    if (work_source_of(w, t)) return true;
    if (!services_fail_if_hidden(w, t)) return false;

    return work_fail(w, KERR_POLICY_VIOLATION,
                     "The source does not show the topic that '%s' mirrors. Fail that mirror over first.",
                     t->topic->name);
}

bool ending_check(struct verb *v) {
    struct work *w = &v->work;
    if (w->link.state == LINK_PAUSED)
        return work_fail(w, KERR_POLICY_VIOLATION, "The link '%s' is paused. Resume it first, or fail over.",
                         w->name);
    if (w->link.state != LINK_RUNNING)
        return work_fail(w, KERR_POLICY_VIOLATION, "The link '%s' has ended already, and copies nothing.",
                         w->name);
    if (w->link.acls && !access_on(w->task->node))
        return work_fail(w, KERR_SECURITY_DISABLED, ACLS_NEED_AUTHORIZER);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (is_ending(v, t) && !check_mirror(v, t)) return false;
    return true;
}

static bool has_all_topics(struct verb *v) {
    struct work *w = &v->work;
    struct left_topics left = {0};
    bool complete = topics_sync(w, true, &left);
    vec_each (t, &left)
        if (!t->is_own && !v->named.count)
            complete = work_fail(w, KERR_POLICY_VIOLATION, "'%s' has no mirror: %s", t->name, t->reason);
    vec_free(&left);

    /* This broker may not have heard yet of what it has just asked for. */
    hashmap_each (const source_topic, source, &w->source_topics) {
        const struct topic *own = image_topic_by_name(w->image, source->name.s, (size_t)source->name.len);
        const struct linked_topic *t = work_topic(w, source->name);
        bool missing = !own && !v->named.count && topics_chooses(w, source);
        if (missing || (t && is_ending(v, t) && own->partitions_n < source->partitions_n))
            complete = work_fail(w, KERR_REQUEST_TIMED_OUT,
                                 "The partitions of '%.*s' have not been created here yet.", source->name.len,
                                 source->name.s);
    }
    return complete;
}

bool ending_copy_topics(struct verb *v) {
    struct work *w = &v->work;
    if (!agreement_await(v)) return false;

    for (int refusals = 0; !has_all_topics(v);) {
        enum { REFUSALS_MAX = 20 };
        if (w->error != KERR_REQUEST_TIMED_OUT && ++refusals == REFUSALS_MAX) return false;
        arena_reset(&w->scratch);
        if (!work_retry(w) || !verb_reach_source(v) || !agreement_await(v) || !ending_check(v)) return false;
    }
    return ending_check(v);
}

static bool has_records(struct verb *v, struct source_partitions *ends) {
    struct work *w = &v->work;
    progress_gather(w, false);

    vec_each (p, ends) {
        const struct linked_topic *t = work_topic(w, kstr_of(p->topic));
        if (!t)
            return work_fail(w, KERR_UNKNOWN_TOPIC_OR_PARTITION, "The mirror '%s' has been deleted.",
                             p->topic);
        if (t->mirror.state == MIRROR_ENDED)
            return work_fail(w, KERR_POLICY_VIOLATION, "The mirror '%s' has been ended meanwhile.", p->topic);

        const partition_report *report = progress_of(w, t, p->index);
        bool has_end = t->mirror.state == MIRROR_FOLLOWING && report->complete_to >= p->goal;
        if (has_end && report->start_offset >= p->offsets[SOURCE_START]) continue;

        if (has_end)
            return work_fail(
                w, KERR_REQUEST_TIMED_OUT,
                "Timed out: partition %d of '%s' still has records before offset %lld, which the source "
                "has deleted. The link continues copying.",
                p->index, p->topic, (long long)p->offsets[SOURCE_START]);
        return work_fail(w, KERR_REQUEST_TIMED_OUT,
                         "Timed out: partition %d of '%s' has reached offset %lld of %lld%s%s. The link "
                         "continues copying.",
                         p->index, p->topic, (long long)report->committed_offset, (long long)p->goal,
                         report->problem.len > 0 ? ": " : "", work_text(&w->scratch, report->problem));
    }
    return true;
}

static bool await_records(struct verb *v, struct source_partitions *ends) {
    enum { POLL_MS = 1000 };
    struct work *w = &v->work;
    if (!source_partitions_ask(v, ends, SOURCE_START) || !source_partitions_note_ends(v, ends)) return false;

    for (int64_t checked_ms = clock_mono_ms(); work_refresh(w) && ending_check(v);) {
        arena_reset(&w->scratch);
        if (has_records(v, ends)) return true;
        if (w->error != KERR_REQUEST_TIMED_OUT || !work_retry(w)) break;

        /* A source that has gone is not waited for, nor a tail that it has lost with a leader. */
        if (clock_mono_ms() - checked_ms < POLL_MS || w->deadline_ms - clock_mono_ms() < POLL_MS) continue;
        if (!verb_reach_source(v) || !source_partitions_ask(v, ends, SOURCE_LOG_END)) break;
        vec_each (p, ends)
            if (p->offsets[SOURCE_LOG_END] < p->goal) p->goal = p->offsets[SOURCE_LOG_END];
        checked_ms = clock_mono_ms();
    }
    return false;
}

/* A transaction's commits count from its marker in __consumer_offsets on. */
static bool await_transactional_commits(struct verb *v) {
    const source_topic *offsets = work_source_topic(&v->work, KSTR(SOURCE_OFFSETS_TOPIC));
    if (!offsets) return true;

    struct source_partitions all = {0};
    const struct source_partition *open;
    source_partitions_add(v, &all, offsets->name, offsets->partitions_n);
    bool done = transactions_await(v, &all, 0, &open);
    vec_free(&all);
    return done;
}

/* The driver's older commits may still be on their way. Coordinators refuse them from now on. */
static bool fence_commits(struct verb *v) {
    struct work *w = &v->work;

    for (;;) {
        struct link_config changed = w->link;
        changed.commit_fence = verb_new_id(v);
        struct alter_mirrors_request *q = change_begin(w, MIRRORS_CHANGE_LINK, -1);
        change_set_link(w, q, &changed);

        if (change_apply(w, q) && work_refresh(w) && uuid_equal(&w->link.commit_fence, &changed.commit_fence))
            return ending_check(v);

        work_fail(w, KERR_REQUEST_TIMED_OUT, "This broker's metadata is behind the controller's.");
        bool may_pass = w->error == KERR_INVALID_UPDATE_VERSION || w->error == KERR_REQUEST_TIMED_OUT;
        if (!may_pass || !work_retry(w) || !work_refresh(w) || !ending_check(v)) return false;
    }
}

/* Do the leaders in w->metadata serve all groups, with every commit that was acknowledged? A new leader may
 * return older commits until it knows its high watermark, and refuses to report that until then (KIP-207). */
static bool coordinators_are_ready(struct work *w) {
    const source_topic *offsets = work_source_topic(w, KSTR(SOURCE_OFFSETS_TOPIC));
    if (!offsets) return true;

    struct source_partitions all = {0};
    source_partitions_append(&all, SOURCE_OFFSETS_TOPIC, offsets->partitions_n);
    bool is_ready = source_partitions_try(w, &all, SOURCE_HIGH_WATERMARK, GROUPS_MS);
    vec_free(&all);
    if (!is_ready) return false;

    struct link_cluster source;
    link_cluster_open(&source, w, true);
    is_ready = coordinators_serve_all(&source.services.admin, offsets);
    link_cluster_close(&source);
    return is_ready ||
           work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE, "Some groups of the source have no coordinator.");
}

/* Markers may have been written, and commits made, under leaders that are newer than the metadata. */
static bool find_current_leaders(struct verb *v) {
    ASSERT(v->is_draining);
    return verb_reach_source(v);
}

static bool read_commits(struct verb *v) {
    struct work *w = &v->work;
    int64_t epochs = 0;

    for (int64_t first_ms = clock_mono_ms(), began = INT64_MAX;;) {
        /* A coordinator may apply a marker a moment after it is in the log. If the link may not see that log,
         * a pending commit can be one that was acknowledged, and must be waited for. */
        bool sees_markers = work_source_topic(w, KSTR(SOURCE_OFFSETS_TOPIC));
        bool stable = !sees_markers || clock_mono_ms() - first_ms < GRACE_MS;

        /* A group that changes its coordinator meanwhile may be in no broker's list, so the reading then
         * begins again. Otherwise a slow one may take several rounds of this loop, and what a broker has
         * answered in an earlier round counts. Where such changes are hidden, any error may be one. */
        bool is_ready = coordinators_are_ready(w);
        bool may_have_moved =
            sees_markers ? groups_sum_coordinator_epochs(w) != epochs : groups_have_failed(w->groups);
        if (is_ready && (began == INT64_MAX || may_have_moved)) began = clock_mono_ms();
        epochs = groups_sum_coordinator_epochs(w);

        bool is_read = is_ready && groups_read(w, work_timeout(w, GROUPS_MS), stable) >= began;
        if (is_read) work_clear(w); /* a pass may have failed after an earlier one had read everything */
        if (is_read && !find_current_leaders(v)) return false;
        if (is_read && groups_sum_coordinator_epochs(w) == epochs && coordinators_are_ready(w)) break;
        if (is_read || !is_ready) began = INT64_MAX;

        work_fail(w, KERR_REQUEST_TIMED_OUT,
                  "The source did not return all of its committed offsets in time.");
        arena_reset(&w->scratch);
        if (!work_retry(w) || !verb_reach_source(v)) return false;
    }
    work_clear(w);

    /* What the driver has just written would look like a consumer's own, newer commit. */
    groups_forget_ages(w->groups);
    return true;
}

static bool write_commits(struct verb *v, struct source_partitions *ends) {
    struct work *w = &v->work;
    struct commits_outcome outcome;

    while (!commits_write(w, false, &outcome)) {
        if (!work_retry(w) || !work_refresh(w) || !ending_check(v)) return false;

        /* Another promotion, of other topics, has set its own fence. */
        if (outcome.outdated && !(read_commits(v) && await_records(v, ends))) return false;
        arena_reset(&w->scratch);
        progress_gather(w, false);
    }

    if (outcome.busy_groups)
        verb_warn(v,
                  "%d group(s), such as '%.200s', have members in this cluster, and keep their commits here.",
                  outcome.busy_groups, outcome.busy_example);
    return true;
}

static bool copy_acls(struct verb *v) {
    struct work *w = &v->work;
    struct acl_report report;
    if (!w->link.acls) return true;

    while (!work_refresh(w) || !acls_sync(w, true, &report)) {
        if (w->error != KERR_COORDINATOR_NOT_AVAILABLE || !work_retry(w)) return false;
        arena_reset(&w->scratch);
        progress_gather(w, false);
    }
    v->acls = acl_report_copy(&report, &v->arena);
    return true;
}

static bool drain(struct verb *v, struct source_partitions *ends, bool frozen) {
    const struct source_partition *open;

    bool drained = transactions_await(v, ends, frozen ? TRANSACTIONS_MUST_END : GRACE_MS, &open) &&
                   find_current_leaders(v) && await_transactional_commits(v) && find_current_leaders(v) &&
                   await_records(v, ends) && fence_commits(v);
    if (drained) services_catch_up(v);

    drained = drained && read_commits(v) &&
              (frozen || (transactions_await(v, ends, 0, &open) && find_current_leaders(v))) &&
              await_records(v, ends) && write_commits(v, ends) && copy_acls(v);
    if (drained && open)
        verb_warn(v,
                  "Transactions that were not committed are open at the source, for example in partition %d "
                  "of '%s'. They are aborted here.",
                  open->index, open->topic);
    return drained;
}

bool ending_drain(struct verb *v, bool frozen) {
    struct work *w = &v->work;
    struct source_partitions ends = {0};
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (is_ending(v, t)) source_partitions_add(v, &ends, linked_name(t), t->topic->partitions_n);

    v->is_draining = true;
    bool drained = drain(v, &ends, frozen);
    v->is_draining = false;

    int moving = 0;
    vec_each (p, &ends) {
        const struct linked_topic *t = drained ? work_topic(w, kstr_of(p->topic)) : NULL;
        if (!t) continue;
        moving += progress_of(w, t, p->index)->source_end_offset > p->goal;
    }
    v->is_drained = drained && (frozen || !moving);
    if (moving && !frozen)
        verb_warn(v, "Producers still write to the source. What they write from now on is not copied.");

    vec_free(&ends);
    return drained;
}

void ending_warn_of_topics(struct verb *v) {
    const struct work *w = &v->work;
    visibility_warn(v);
    services_warn_of_state(v, true);
    if (!v->named.count) services_warn_of_rights(v);

    hashmap_each (const source_topic, source, &w->source_topics) {
        const struct topic *own = image_topic_by_name(w->image, source->name.s, (size_t)source->name.len);
        if (!own || v->named.count || !topics_chooses(w, source) || work_topic(w, source->name)) continue;

        bool is_writable = !mirror_state_refuses_writes(image_mirror(w->image, own).state);
        verb_warn(v, "'%s' was not copied: this cluster has a topic of this name.%s", own->name,
                  is_writable ? " Both are writable." : "");
    }
}

bool verb_promote(struct verb *v) {
    struct work *w = &v->work;
    if (w->link.state != LINK_RUNNING) return ending_check(v);
    for (const struct linked_topic *t = w->topics; v->named.count && t < w->topics + w->topics_n; t++)
        if (verb_concerns(v, t) && !is_ending(v, t))
            return work_fail(w, KERR_POLICY_VIOLATION, "'%s' has ended already, and copies nothing.",
                             t->topic->name);

    if (!verb_reach_source(v) || !ending_check(v)) return false;
    if (!v->in->validate_only && (!ending_copy_topics(v) || !ending_drain(v, false))) return false;
    if (v->in->validate_only) verb_preview_acls(v, !v->named.count);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        if (!is_ending(v, t)) continue;
        struct alter_link_response_effect *effect = verb_add_effect(v, linked_name(t));
        effect->lost_records = effect->lost_ms = 0;
    }

    ending_warn_of_topics(v);
    return v->in->validate_only || ending_end(v);
}
