/* Members that subscribe by a regular expression. The topics that an expression matches are part of the
 * group's state, one record for each expression. A job looks them up when a new expression comes, when topics
 * were added, and from time to time (group.consumer.regex.refresh.interval.ms); at most every 10 seconds, and
 * with one job of a group at a time. All expressions of a group are looked up together. Source:
 * GroupMetadataManager.maybeUpdateRegularExpressions, handleRegularExpressionsResult. */
#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/consumer/consumer_step.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/topic_regex.h"
#include "records/group.h"

enum { LOOK_UP_MIN_INTERVAL_MS = 10000 };
enum { QUOTED_MAX = 800 }; /* bytes of an expression in a message, which must have room for the reason */

static void check(struct consumer_step *st, struct kstr regex) {
    const char *error = topic_regex_check(regex);
    if (!error) return;

    bool is_long = regex.len > QUOTED_MAX;
    consumer_fail(st, KERR_INVALID_REGULAR_EXPRESSION,
                  "SubscribedTopicRegex `%.*s%s` is not a valid regular expression: %s.",
                  is_long ? QUOTED_MAX : regex.len, regex.s, is_long ? "..." : "", error);
}

/* What the group has when the step is done; in scratch. */
static struct kstr *wanted(struct consumer_step *st, int32_t *n) {
    struct kstr *list = arena_calloc(&st->s->scratch, st->c->regexes.count + 1, sizeof *list);
    bool old = consumer_has_regex(&st->old), now = consumer_has_regex(&st->now);
    *n = 0;
    if (!list) return NULL;
    hashmap_each (const struct said, x, &st->c->regexes) {
        int32_t left =
            x->n - (old && kstr_equal(x->name, st->old.regex)) + (now && kstr_equal(x->name, st->now.regex));
        if (left > 0) list[(*n)++] = x->name;
    }
    if (now && !said_count(&st->c->regexes, st->now.regex)) list[(*n)++] = st->now.regex;
    ASSERT((size_t)*n <= st->c->regexes.count + 1);
    return list;
}

static const struct resolved *any_resolved(const struct consumer *c) {
    size_t i = 0;
    return hashmap_next_value(&c->resolved, &i);
}

static void look_up(struct consumer_step *st, bool is_new) {
    struct group_shard *s = st->s;
    const struct resolved *last = any_resolved(st->c);
    int32_t n;
    if (!is_new && !st->c->regexes.count) return;
    if (group_job_runs(s, st->c->m.id)) return;
    if (last && !group_elapsed(s->now, last->ms, LOOK_UP_MIN_INTERVAL_MS + 1)) return;
    struct kstr *regexes = wanted(st, &n);
    if (!regexes || !n) return;
    bool needed = is_new || (size_t)n != st->c->resolved.count ||
                  (last ? last->version : 0) < s->topics_added || !last ||
                  group_elapsed(s->now, last->ms, s->config->consumer.regex_refresh_interval_ms + 1);
    if (!needed) return;
    group_job_start(s, &regex_job_create(s, st->c->m.id, st->e->client, regexes, n)->j);
}

enum regex_change consumer_step_regex(struct consumer_step *st) {
    enum regex_change change = REGEX_SAME;
    bool old = consumer_has_regex(&st->old), now = consumer_has_regex(&st->now), is_new = false;
    ASSERT(!st->error);
    if (!kstr_equal(st->old.regex, st->now.regex)) {
        change = REGEX_CHANGED;
        if (old && said_count(&st->c->regexes, st->old.regex) == 1)
            record_tombstone(st->s, GROUP_CONSUMER_GROUP_REGULAR_EXPRESSION, st->c->m.id, st->old.regex);
        if (now && !said_count(&st->c->regexes, st->now.regex)) {
            check(st, st->now.regex);
            if (st->error) return change;
            is_new = true; /* the group's epoch waits for the topics */
        } else if (now ? consumer_resolved(st->c, st->now.regex) != NULL : old) {
            change = REGEX_CHANGED_RESOLVED;
        }
    }
    look_up(st, is_new);
    return change;
}

/* Hashes the topics that members name or that the job has found, as they were in the job's image. */
static int64_t hash_found(const struct consumer *c, const struct regex_job *j) {
    struct hashmap_entry *e;
    size_t n = 0, most = c->m.topics.count;
    for (int32_t i = 0; i < j->n; i++) most += (size_t)j->found[i].is.topics.n;
    const struct topic **topics = xcalloc(most, sizeof *topics);
    for (int32_t i = 0; i < j->n; i++) {
        if (!said_count(&c->regexes, j->found[i].is.regex)) continue;
        for (int32_t k = 0; k < j->found[i].is.topics.n; k++) topics[n++] = j->found[i].topics[k];
    }
    for (size_t i = 0; j->image && (e = hashmap_next(&c->m.topics, &i));) {
        const struct subscription *s = e->value;
        if (s->by_name <= 0) continue;
        const struct topic *t = image_topic_by_name(j->image, s->name.s, (size_t)s->name.len);
        if (t) topics[n++] = t;
    }
    ASSERT(n <= most);
    int64_t hash = metadata_hash_of(j->image, topics, n);
    free(topics);
    return hash;
}

/* On the thread of all groups; there may be very many topics, but a worker has done what takes long. */
static void take_found(struct group_shard *s, struct consumer *c, const struct regex_job *j) {
    static const struct names none;
    bool bump = false;
    for (int32_t i = 0; i < j->n; i++) {
        const struct resolved *now = &j->found[i].is, *before = consumer_resolved(c, now->regex);
        if (!said_count(&c->regexes, now->regex)) continue; /* no member uses it any more */
        record_consumer_regex(s, c->m.id, now);
        bump |= !names_equal(before ? &before->topics : &none, &now->topics);
    }
    if (!bump && !modern_metadata_expired(s, &c->m)) return;
    int64_t hash = hash_found(c, j);
    if (!bump && hash == c->m.metadata_hash) return;
    record_consumer_epoch(s, c->m.id, c->m.epoch + 1, hash);
    group_count(s, GROUP_COUNT_CONSUMER, 1);
    story_topics_changed(s, c->m.id);
    LOG_INFO("group", "%.*s: epoch %d (topics that match its regular expressions changed)", KSTR_ARG(c->m.id),
             c->m.epoch + 1);
    modern_metadata_checked(s, &c->m, c->m.epoch + 1);
    if (j->image != s->image) c->m.refresh_ms = 0; /* a topic may have changed since */
}

void consumer_regex_done(struct group_shard *s, struct group_job *job) {
    struct regex_job *j = (struct regex_job *)job;
    struct consumer *c = consumer_find(s, job->group);
    if (c) take_found(s, c, j);
    regex_job_free(j);
}
