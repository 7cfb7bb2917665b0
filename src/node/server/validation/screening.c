/* A batch is judged on its network loop first, in the one pass that checks every batch (record_check), and
 * before the log is locked. If that finds all records valid within its turn, nothing else happens. Otherwise:
 *
 *   1. The log is asked what it thinks of the producer. A batch that is repeated or out of order gets that
 *      answer without being judged, so a retry neither writes its dead letters again nor changes the verdict.
 *   2. A worker judges the waiting batches of the request, a turn at a time.
 *   3. If a verdict depends on what the registry lacks, the node catches up with `_schemas`, once for the
 *      request, and returns to 2.
 *   4. Dead letters are committed. Only then is the rest of their batch appended, so whatever is in the log
 *      has its letters.
 *
 * A step that cannot be taken ends in an error that producers retry. After each step the request is back on
 * its loop, in proceed(). */
#include "node/server/validation/screening.h"

#include <stdio.h>
#include <stdatomic.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "data/contracts/split.h"
#include "data/subjects/subject.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/appender.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/observe/clients/complaints.h"
#include "node/server/partitions/dead_letters.h"
#include "node/server/partitions/refused_batches.h"
#include "node/server/validation/schemas.h"
#include "node/server/validation/validator.h"
#include "node/storage/log.h"

#define DEAD_LETTERS_SUFFIX ".dlq"

enum { TIMEOUT_LEAST_MS = 1000, TIMEOUT_MOST_MS = 30000, ERRORS_MAX = 10000 };
enum { HURRIED_COMPRESSED_MAX = 32 << 10 }; /* bytes of a batch that the loop decompresses */

enum stage { TO_JUDGE, TO_DELIVER, DECIDED };

struct held {
    struct held *next;
    struct screening *screening;
    struct to_screen batch; /* with a reference to the replica */
    struct log_config config;
    struct record_rules rules;
    struct validation *checked;
    struct judge judge;
    struct append_task task; /* step 1 */
    struct letter_write delivery;
    enum stage stage;
};

struct screening {
    struct request *request;
    struct held *first, **last;
    void (*done)(struct request *r);
    int64_t deadline_ms;
    struct registry *current; /* the registry after the catch-up of step 3 */
    bool wants_current;
    int deliveries; /* under way; belongs to the dead letters' thread */
    struct job job;
    struct schemas_wait wait;
    struct mail mail;
};

/* ---- verdicts ---- */

static void count(const struct replica *p, enum validation_outcome outcome, int32_t records) {
    atomic_fetch_add_explicit(&p->topic->validated[outcome], records, memory_order_relaxed);
}

/* message: NULL if there was no memory for it. */
static void reject_batch(struct validation *v, enum append_fault fault, const char *message) {
    v->fault = fault;
    v->message = message ? message : "the broker is short of memory";
    v->errors = NULL;
    v->error_count = 0;
}

static void postpone(struct held *h, const char *message) {
    reject_batch(h->checked, FAULT_NOT_NOW, message);
    count(h->batch.replica, OUTCOME_POSTPONED, batch_count(h->batch.bytes));
    LOG_LIMITED(LOG_WARN, "validation", "a producer of %s must try again: %s", h->checked->partition,
                h->checked->message);
    h->stage = DECIDED;
}

static void postpone_unjudged(struct screening *s, const char *message) {
    for (struct held *h = s->first; h; h = h->next)
        if (h->stage == TO_JUDGE) postpone(h, message);
}

/* obstacle: why the records cannot become dead letters; or NULL. */
static void reject(struct held *h, const char *obstacle) {
    const struct judge *j = &h->judge;
    struct validation *v = h->checked;
    int32_t n = j->finding_count < ERRORS_MAX ? j->finding_count : ERRORS_MAX;
    const char *besides =
        !obstacle ? ""
                  : arena_printf(v->arena, " (and %s" DEAD_LETTERS_SUFFIX " cannot take them: %s)", j->topic,
                                 obstacle);
    reject_batch(v, FAULT_INVALID_RECORD,
                 arena_printf(v->arena, "%d of %d records for %s refused%s, the first: %s", j->finding_count,
                              batch_count(h->batch.bytes), v->partition, besides ? besides : "",
                              j->findings->text));
    v->errors = arena_calloc(v->arena, (size_t)n, sizeof *v->errors);
    for (; v->errors && v->error_count < n; v->error_count++) {
        const struct finding *f = &j->findings[v->error_count];
        const char *text = obstacle && besides ? arena_printf(v->arena, "%s%s", f->text, besides) : NULL;
        v->errors[v->error_count] = (struct record_error){f->index, text ? text : f->text};
    }
    count(h->batch.replica, OUTCOME_REJECTED, j->finding_count);
}

/* ---- on a worker ---- */

/* A schema that cannot be used would send every record to the dead-letter topic, and no producer would be
 * notified. */
static bool makes_letters(const struct judge *j) {
    for (int32_t i = 0; i < j->finding_count; i++)
        if (j->findings[i].cause == CAUSE_UNUSABLE_SCHEMA) return false;
    return j->config.dead_letter;
}

static int set_aside(struct held *h) {
    struct split split = {
        .judge = &h->judge, .partition = h->batch.replica->index, .arena = h->checked->arena};
    int err = split_batch(&split, h->checked);
    h->delivery.letters = split.letters;
    if (!err) h->stage = TO_DELIVER;
    return err;
}

/* err: of judge_batch, which has not stopped. */
static void decide(struct held *h, int err) {
    const struct judge *j = &h->judge;
    h->stage = DECIDED;
    if (!err && !j->finding_count)
        count(h->batch.replica, OUTCOME_VALID, h->checked->count);
    else if ((!err || err == OE_LIMIT) && j->finding_count && !makes_letters(j))
        reject(h, NULL);
    else if (err != OE_INVALID && (err || (err = set_aside(h)))) {
        if (err == OE_LIMIT)
            reject_batch(h->checked, FAULT_TOO_LARGE, "the batch exceeds the memory limit for validation");
        else
            postpone(h, NULL);
    }
}

/* A subject has the ACLs of its topic. */
static bool may_read_subject(void *request, const char *subject) {
    size_t len;
    const char *topic = subject_topic(subject, &len);
    return access_check(request, ACL_DESCRIBE, ACL_TOPIC, (struct kstr){topic, (int32_t)len}, 1, ACCESS_LOOK);
}

static void judge_some(struct job *job) {
    struct screening *s = container_of(job, struct screening, job);
    struct validator *validator = s->request->node->validator;
    enum freshness freshness = SNAPSHOT_CURRENT;
    struct registry *registry = s->current
                                    ? registry_hold(s->current)
                                    : schemas_snapshot(validator->schemas, clock_mono_ms(), &freshness);
    struct codec *codec = codec_create();
    int64_t until = 0;
    s->wants_current = false;
    for (struct held *h = s->first; h; h = h->next) {
        if (h->stage != TO_JUDGE) continue;
        h->judge.contracts = validator->contracts;
        h->judge.registry = registry;
        h->judge.freshness = freshness;
        h->judge.until = &until;
        h->judge.may_read = access_on(s->request->node) ? may_read_subject : NULL;
        h->judge.producer = s->request;
        h->checked->codec = codec;
        int err = judge_batch(&h->judge, h->checked);
        if (err != OE_AGAIN) decide(h, err);
        s->wants_current |= h->judge.wants_current;
        if (err == OE_AGAIN && !h->judge.wants_current) break;
    }
    codec_destroy(codec);
    registry_release(registry);
}

/* ---- the steps ---- */

static void proceed(struct screening *s);

static void on_judged(struct mail *m) { proceed(container_of(m, struct screening, job.mail)); }

static void on_caught_up(struct mail *m) {
    struct screening *s = container_of(m, struct screening, mail);
    s->wants_current = false;
    if (!(s->current = s->wait.snapshot))
        postpone_unjudged(s,
                          arena_printf(&s->request->arena,
                                       "the records cannot be checked now, because the topic " SCHEMAS_TOPIC
                                       " cannot be read (%s)",
                                       kerr_name(s->wait.error)));
    proceed(s);
}

static void on_delivered(struct mail *m) {
    struct screening *s = container_of(m, struct screening, mail);
    for (struct held *h = s->first; h; h = h->next) {
        const struct letter_write *d = &h->delivery;
        if (h->stage != TO_DELIVER) continue;
        h->stage = DECIDED;
        if (!d->problem) {
            count(h->batch.replica, OUTCOME_VALID, h->checked->count);
            count(h->batch.replica, OUTCOME_DEAD_LETTER, h->judge.finding_count);
            complain_of_dead_letters(s->request, d->source, d->partition, h->judge.finding_count,
                                     h->judge.findings->text);
        } else if (d->lasting) {
            reject(h, d->problem);
        } else {
            postpone(h, arena_printf(h->checked->arena,
                                     "invalid records cannot be written to %s" DEAD_LETTERS_SUFFIX " now: %s",
                                     d->source, d->problem));
        }
    }
    proceed(s);
}

static void tell_caught_up(struct schemas_wait *w) { /* validation thread */
    struct screening *s = container_of(w, struct screening, wait);
    s->mail.deliver = on_caught_up;
    loop_post(s->request->net->loop, &s->mail);
}

static void tell_delivered(struct letter_write *d) { /* the dead letters' thread */
    struct screening *s = (container_of(d, struct held, delivery))->screening;
    if (--s->deliveries) return;
    s->mail.deliver = on_delivered;
    loop_post(s->request->net->loop, &s->mail);
}

static int in_stage(const struct screening *s, enum stage stage) {
    int n = 0;
    for (const struct held *h = s->first; h; h = h->next) n += h->stage == stage;
    return n;
}

/* The screening continues only on this loop, so it stays while they are sent. */
static void deliver(struct screening *s) {
    struct dead_letters *writer = s->request->node->dead_letters;
    bool is_running = dead_letters_start(writer);

    s->deliveries = in_stage(s, TO_DELIVER);
    for (struct held *h = s->first; h; h = h->next) {
        if (h->stage != TO_DELIVER) continue;
        snprintf(h->delivery.topic, sizeof h->delivery.topic, "%s" DEAD_LETTERS_SUFFIX, h->judge.topic);
        h->delivery.source = h->judge.topic;
        h->delivery.partition = h->batch.replica->index;
        h->delivery.config = &h->config;
        h->delivery.deadline_ms = s->deadline_ms;
        h->delivery.done = tell_delivered;
        if (is_running) {
            dead_letters_send(writer, &h->delivery);
        } else {
            h->delivery.problem = "the broker has no thread for it";
            tell_delivered(&h->delivery);
        }
    }
}

static void give_verdicts(struct screening *s) {
    for (struct held *h = s->first; h; h = h->next)
        h->batch.verdict(h->batch.owner, h->batch.replica, h->checked);
    for (struct held *h = s->first; h; h = h->next) replica_unref(h->batch.replica);
    registry_release(s->current);
    s->done(s->request);
}

static void proceed(struct screening *s) {
    struct validator *validator = s->request->node->validator;
    struct loop *loop = s->request->net->loop;
    if (!validator_start(validator)) postpone_unjudged(s, "the broker cannot check records now");
    if (loop_now(loop) >= s->deadline_ms) postpone_unjudged(s, "the records could not be checked in time");
    if (!in_stage(s, TO_JUDGE)) {
        (in_stage(s, TO_DELIVER) ? deliver : give_verdicts)(s);
    } else if (s->wants_current) {
        s->wait.done = tell_caught_up;
        schemas_await(validator->schemas, &s->wait);
    } else {
        s->job = (struct job){.work = judge_some, .reply_to = loop, .mail.deliver = on_judged};
        workers_submit(validator->judges, &s->job);
    }
}

void screening_await(struct screening *s, int32_t timeout_ms, void (*done)(struct request *r)) {
    if (timeout_ms < TIMEOUT_LEAST_MS) timeout_ms = TIMEOUT_LEAST_MS;
    if (timeout_ms > TIMEOUT_MOST_MS) timeout_ms = TIMEOUT_MOST_MS;
    s->deadline_ms = loop_now(s->request->net->loop) + timeout_ms;
    s->done = done;
    request_keep_host(s->request); /* workers ask the authorizer */
    proceed(s);
}

/* ---- on the loop ---- */

/* As judge_batch. */
static int judge_in_a_hurry(struct request *r, struct judge *j, struct validation *v) {
    struct validator *validator = r->node->validator;
    struct registry *registry = NULL;
    if (v->len > HURRIED_COMPRESSED_MAX && batch_compression(v->bytes) != COMPRESSION_NONE) return OE_AGAIN;

    if (atomic_load(&validator->started)) {
        j->contracts = validator->contracts;
        j->registry = registry = schemas_snapshot(validator->schemas, loop_now(r->net->loop), &j->freshness);
    }
    j->hurries = true;
    j->until = &burst_here()->checks_until;
    int err = judge_batch(j, v);
    registry_release(registry);
    j->hurries = false;
    return err;
}

/* Step 1, with the log's lock held. true: that was the verdict. */
static bool foresee(const struct request *r, const struct to_screen *b, struct validation *v) {
    struct replica *p = b->replica;
    struct log_append_result result;
    if (!replica_leads(p) || replica_open(p, v->now_ms) || (b->acks == -1 && !replica_takes_acks_all(p))) {
        reject_batch(v, FAULT_NOT_NOW, "the partition cannot be written now");
        return true;
    }
    if (refused_batches_precede(r, p, v->bytes, v->len)) {
        reject_batch(v, FAULT_NOT_NOW, BEHIND_REFUSED_BATCH);
        return true;
    }
    log_foresee(p->log, v->bytes, v->len, v->now_ms, &result);
    if (result.fault) reject_batch(v, result.fault, result.message);
    if (result.duplicate) {
        v->only_duplicate = v->thinned = true; /* so that it is not built again */
        v->max_timestamp = batch_max_timestamp_v2(v->bytes);
    }
    return result.fault || result.duplicate;
}

static bool ask_log(struct append_task *t, struct codec *codec) {
    struct held *h = container_of(t, struct held, task);
    if (foresee(h->screening->request, &h->batch, h->checked)) h->stage = DECIDED;
    return false;
}

static int hold(struct screening **waiting, struct request *r, const struct held *like,
                struct appender *tasks) {
    struct held *h = arena_memdup(&r->arena, like, sizeof *like);
    uint8_t *bytes = h ? arena_memdup(&r->arena, h->checked->bytes, h->checked->len) : NULL;
    if (!bytes) return OE_NOMEM;
    if (!*waiting) {
        *waiting = request_alloc(r, sizeof **waiting);
        **waiting = (struct screening){.request = r, .last = &(*waiting)->first};
    }
    replica_ref(h->batch.replica);
    h->batch.bytes = h->checked->bytes = bytes;
    h->checked->rules = &h->rules;
    h->screening = *waiting;
    h->screening->wants_current |= h->judge.wants_current;
    *h->screening->last = h;
    h->screening->last = &h->next;

    /* It comes after the producer's earlier batches. */
    h->task = (struct append_task){.replica = h->batch.replica, .append = ask_log};
    appender_add(tasks, &h->task);
    return 0;
}

int screening_add(struct screening **waiting, struct request *r, const struct to_screen *b,
                  struct appender *tasks) {
    struct replica *p = b->replica;
    const struct log_config *config = p->topic->config;
    struct record_rules rules = log_rules(config);
    struct judge j = {.config = config->validation, .topic = p->topic->name, .arena = &r->arena};
    struct validation *v = request_array(r, 1, sizeof *v);
    if (!v) return OE_NOMEM;
    *v = (struct validation){.bytes = b->bytes,
                             .len = b->len,
                             .rules = &rules,
                             .partition = log_name(p->log),
                             .origin = APPEND_CLIENT,
                             .now_ms = loop_wall(r->net->loop),
                             .arena = &r->arena,
                             .codec = burst_here()->codec};
    int err = judge_in_a_hurry(r, &j, v);
    v->rules = NULL;
    if (!err) count(p, OUTCOME_VALID, v->count);
    if (err && err != OE_INVALID)
        return hold(waiting, r,
                    &(struct held){.batch = *b, .config = *config, .rules = rules, .checked = v, .judge = j},
                    tasks);
    b->verdict(b->owner, p, v);
    return 0;
}
