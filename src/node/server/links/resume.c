/* The verb `resume`. It lets a paused link run, and with force it lets stopped mirrors follow again:
 *
 *     the source's topic                            the mirror
 *     is the same                                   rewinds: its leaders cut off what the source lacks
 *     was recreated, with enough partitions         rewinds, and starts over
 *     was recreated otherwise                       is deleted, and the driver creates it again
 *     is gone                                       stays as it is: it may be the only copy
 *
 * Without force, a paused link runs again and its stopped mirrors stay stopped. */
#include "base/io/clock.h"
#include "node/server/links/verb.h"

enum { REWIND_MS = 30000, POLL_MS = 20 };

enum remedy { REMEDY_NONE, REMEDY_CUT, REMEDY_START_OVER, REMEDY_DELETE };

static bool is_stopped(const struct verb *v, const struct linked_topic *t) {
    return t->mirror.state == MIRROR_STOPPED && verb_concerns(v, t);
}

static enum remedy remedy_for(const struct work *w, const struct linked_topic *t) {
    const source_topic *source = work_source_topic(w, linked_name(t));
    if (!source || source->error_code) return REMEDY_NONE;
    if (source->partitions_n < t->topic->partitions_n) return REMEDY_DELETE;

    enum mirror_reason reason = t->mirror.reason;
    if (mirror_reason_is_deletion(reason)) return REMEDY_START_OVER;
    if (!work_source_of(w, t)) return REMEDY_DELETE;
    return reason == MIRROR_MISSED_TOMBSTONES ? REMEDY_START_OVER : REMEDY_CUT;
}

/* `source` is the topic's first partition there, or NULL if all records go. -1: not known. */
static int64_t count_cut(const struct work *w, const struct linked_topic *t,
                         const struct source_partition *source) {
    int64_t cut = 0;
    for (int32_t i = 0; i < t->topic->partitions_n; i++) {
        const partition_report *own = progress_of(w, t, i);
        if (own->end_offset < 0) return -1;

        int64_t kept = source ? own->end_offset : own->start_offset;
        if (source && source[i].offsets[SOURCE_HIGH_WATERMARK] < kept)
            kept = source[i].offsets[SOURCE_HIGH_WATERMARK];
        if (source && source[i].offsets[SOURCE_EPOCH_END] >= 0 && source[i].offsets[SOURCE_EPOCH_END] < kept)
            kept = source[i].offsets[SOURCE_EPOCH_END];
        if (t->mirror.partition == i && t->mirror.offset >= 0 && t->mirror.offset < kept &&
            (t->mirror.reason == MIRROR_SOURCE_TRUNCATED || t->mirror.reason == MIRROR_SOURCE_DIFFERS))
            kept = t->mirror.offset;
        cut += own->end_offset - (kept > own->start_offset ? kept : own->start_offset);
    }
    return cut;
}

static bool preview(struct verb *v) {
    struct work *w = &v->work;
    struct source_partitions ends = {0};
    int *first_of = work_array(&v->arena, w->topics_n, sizeof *first_of);
    progress_gather(w, false);

    for (int32_t i = 0; i < w->topics_n; i++) {
        const struct linked_topic *t = &w->topics[i];
        first_of[i] = is_stopped(v, t) && remedy_for(w, t) == REMEDY_CUT ? ends.n : -1;
        if (first_of[i] < 0) continue;

        source_partitions_add(v, &ends, linked_name(t), t->topic->partitions_n);
        for (int32_t p = 0; p < t->topic->partitions_n; p++)
            ends.at[first_of[i] + p].epoch = progress_of(w, t, p)->last_epoch;
    }

    bool known = source_partitions_ask(v, &ends, SOURCE_HIGH_WATERMARK) &&
                 source_partitions_ask(v, &ends, SOURCE_EPOCH_END);
    for (int32_t i = 0; known && i < w->topics_n; i++) {
        const struct linked_topic *t = &w->topics[i];
        if (!is_stopped(v, t)) continue;

        struct alter_link_response_effect *effect = verb_add_effect(v, linked_name(t));
        if (remedy_for(w, t) == REMEDY_NONE) {
            effect->cut_records = 0;
            effect->note = KSTR("stays stopped: the source has no such topic");
            continue;
        }
        effect->cut_records = count_cut(w, t, first_of[i] < 0 ? NULL : &ends.at[first_of[i]]);
        effect->note = kstr_of(mirror_reason_text(t->mirror.reason));
        if (mirror_reason_is_deletion(t->mirror.reason))
            effect->note =
                kstr_of(arena_printf(&v->arena, "%s; the old topic's commits go too", effect->note.s));
    }

    vec_free(&ends);
    return known;
}

static bool rewind_mirrors(struct verb *v) {
    struct work *w = &v->work;
    struct alter_mirrors_request *rewinds = change_begin(w, MIRRORS_REWIND, w->topics_n);
    struct alter_mirrors_request *deletions = change_begin(w, MIRRORS_DELETE, w->topics_n);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        enum remedy remedy = is_stopped(v, t) ? remedy_for(w, t) : REMEDY_NONE;
        if (remedy == REMEDY_DELETE)
            change_add(deletions, t);
        else if (remedy != REMEDY_NONE)
            change_add(rewinds, t)->source_topic_id = work_source_topic(w, linked_name(t))->topic_id;
    }
    return change_apply(w, rewinds) && change_apply(w, deletions) && work_refresh(w);
}

/* The first topic of the response that is not through, or NULL. */
static const char *first_rewinding(struct verb *v) {
    vec_each (effect, &v->effects) {
        const struct linked_topic *t = work_topic(&v->work, effect->name);
        const source_topic *source = work_source_topic(&v->work, effect->name);
        if (t ? t->mirror.state == MIRROR_REWINDING : source && topics_chooses(&v->work, source))
            return effect->name.s;
    }
    return NULL;
}

static bool await_rewinds(struct verb *v) {
    struct work *w = &v->work;
    int64_t until = clock_mono_ms() + work_timeout(w, REWIND_MS);
    while (first_rewinding(v) && clock_mono_ms() < until && task_sleep(w->task, POLL_MS))
        if (!work_refresh(w)) return false;

    if (first_rewinding(v))
        verb_warn(v, "'%s' is still being truncated. It resumes when that is done.", first_rewinding(v));

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (is_stopped(v, t))
            return work_fail(
                w, KERR_POLICY_VIOLATION,
                "The mirror '%s' is still stopped: %s. Fail it over to keep it as a topic of its own.",
                t->topic->name, mirror_reason_text(t->mirror.reason));
    return true;
}

bool verb_resume(struct verb *v) {
    struct work *w = &v->work;
    const struct linked_topic *stopped = NULL;
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        if (!stopped && is_stopped(v, t)) stopped = t;
        if (v->named.count && verb_concerns(v, t) && t->mirror.state == MIRROR_ENDED)
            return work_fail(w, KERR_POLICY_VIOLATION, "'%s' has ended, and cannot follow again.",
                             t->topic->name);
    }

    if (w->link.state == LINK_PAUSED && v->named.count)
        return work_fail(w, KERR_POLICY_VIOLATION, "The link '%s' is paused. Resume the whole link first.",
                         w->name);

    if (stopped && w->link.state == LINK_PAUSED && !v->in->force) {
        verb_warn(v, "Stopped mirrors, such as '%s', stay stopped. Resume again to see what they would lose.",
                  stopped->topic->name);
        stopped = NULL;
    }
    if (!stopped) return verb_set_state(v, LINK_RUNNING);

    if (!verb_reach_source(v) || !preview(v)) return false;
    if (!v->in->force)
        return verb_ask_for_force(v, "Stopped mirrors would lose the records that the source lacks.");
    return v->in->validate_only || (rewind_mirrors(v) && verb_set_state(v, LINK_RUNNING) && await_rewinds(v));
}
