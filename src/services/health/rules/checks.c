/* The rules about what goes on in topics, on brokers and on their disks. See checks.h. */
#include "services/health/rules/checks.h"

#include "client/text/words.h"
#include "services/health/rules/judge.h"
#include "services/health/rules/trend.h"
#include "services/health/survey/survey.h"

enum { MINUTE_MS = 60 * 1000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS };

/* ---- words ---- */

static struct subject of_node(struct look *l, int32_t id) {
    return (struct subject){.labels[LABEL_NODE] = look_text(l, "%d", id)};
}

/* For the rules that rest on the brokers' events. */
static void note_missing_events(struct look *l) {
    for (int i = 0; i < l->survey->brokers_n; i++)
        if (l->survey->brokers[i].hides_events) look_blind_to_node(l, l->survey->brokers[i].id);
}

/* ---- topics ---- */

#define OF_TOPIC(t) (&(struct subject){.labels[LABEL_TOPIC] = (t)->name})

void check_unclean(struct look *l) {
    note_missing_events(l);
    for (int i = 0; i < l->survey->topics_n; i++) {
        const struct seen_topic *t = &l->survey->topics[i];
        bool is_told = t->election.is_known && t->election.ago_ms < l->values->window_ms;
        struct loss {
            int64_t at_ms, records; /* records 0: not known */
            int32_t partition, leader;
        } *p = look_past(l, OF_TOPIC(t), sizeof *p, t->lost > 0 || is_told);
        if (!p) continue;

        if (l->now.mono_ms - p->at_ms >= l->values->window_ms) p->records = 0;
        if (t->lost)
            *p = (struct loss){l->now.mono_ms, p->records + t->lost, t->lost_partition, t->lost_leader};
        else if (is_told && !p->records)
            *p = (struct loss){l->now.mono_ms - t->election.ago_ms, 0, t->election.partition,
                               t->election.leader};
        else if (!p->records && node_set_has(&t->harmless_leaders, p->leader))
            p->at_ms = INT64_MIN / 2; /* outside any window */
        if (l->now.mono_ms - p->at_ms >= l->values->window_ms) continue;

        const char *summary = look_text(l, "%s may have lost records in an unclean election", t->name);
        if (p->records)
            summary = look_text(l, "%s has lost at least %s", t->name, look_count(l, p->records, "record"));
        look_found(l, OF_TOPIC(t), summary,
                   look_text(l, "broker %d became the leader of partition %d although it was not in sync",
                             p->leader, p->partition),
                   NULL);
    }
}

/* The reason is left to `ottla why`, because it may quote a record. */
void check_invalid(struct look *l) {
    note_missing_events(l);
    for (int i = l->survey->invalid_n - 1; i >= 0; i--) { /* a broker's latest first */
        const struct seen_invalid *v = &l->survey->invalid[i];
        if (v->ago_ms >= l->values->window_ms) continue;
        struct subject s = {.labels[LABEL_TOPIC] = v->topic};
        int64_t *found_ms = look_past(l, &s, sizeof *found_ms, true);
        if (!found_ms || *found_ms == l->now.mono_ms) continue;
        *found_ms = l->now.mono_ms;
        look_found(l, &s, look_text(l, "%s gets invalid records", v->topic),
                   look_text(l, "%s sent records that were %s", v->client,
                             v->dead_letters ? "moved to the dead-letter topic" : "rejected"),
                   NULL);
    }
}

/* A topic is busy while no pause is longer than a third of the window. After a day its silence is normal. */
void check_silent(struct look *l) {
    int64_t now = l->now.mono_ms, window = l->values->window_ms;
    for (int i = 0; i < l->survey->topics_n; i++) {
        const struct seen_topic *t = &l->survey->topics[i];
        if (t->written < 0) look_blind(l, LABEL_TOPIC, t->name);
        if (t->written <= 0 || (t->internal && !l->values->all)) continue;
        struct activity {
            struct mark first, last; /* of the busy time */
            int64_t still_ms;        /* the last look that found no new records */
        } *p = look_past(l, OF_TOPIC(t), sizeof *p, true);
        if (t->written != p->last.value) {
            bool begins =
                !p->last.value || t->written < p->last.value || p->still_ms - p->last.at_ms > window / 3;
            p->last = (struct mark){now, t->written};
            if (begins) p->first = p->last;
        }
        p->still_ms = now;
        int64_t busy_ms = p->last.at_ms - p->first.at_ms, silent_ms = now - p->last.at_ms;
        if (busy_ms < 4 * window || silent_ms < window || silent_ms > window + DAY_MS) continue;
        double rate = (double)(p->last.value - p->first.value) * MINUTE_MS / (double)busy_ms;
        if (rate < (double)l->values->threshold) continue;
        look_found(
            l, OF_TOPIC(t),
            look_text(l, "%s has had no new records for %s", t->name, look_duration(l, silent_ms)),
            look_text(
                l, "it previously received %.0f a minute for %s: its producers have stopped, or are refused",
                rate, look_duration(l, busy_ms)),
            NULL);
    }
}

void check_no_coordinator(struct look *l) {
    note_missing_events(l);
    for (int i = 0; i < l->survey->missing_topics_n; i++) {
        const struct seen_missing_topic *t = &l->survey->missing_topics[i];
        look_found(
            l, OF_TOPIC(t),
            look_text(l, "clients find no coordinator, because %s cannot be created", t->name), t->why,
            "# start more brokers, or lower that setting in server.properties and restart the brokers");
    }
}

/* ---- brokers: one slow broker is one alert, however many topics it has ---- */

void check_flapping(struct look *l) {
    for (int i = 0; i < l->survey->brokers_n; i++) {
        const struct seen_broker *b = &l->survey->brokers[i];
        struct subject s = of_node(l, b->id);
        struct flaps {
            uint32_t n;
            int64_t at_ms[FLAPS_MOST]; /* a ring */
        } *p = look_past(l, &s, sizeof *p, true);
        int times = 0;
        if (b->dropped) p->at_ms[p->n++ % FLAPS_MOST] = l->now.mono_ms;
        for (uint32_t k = 0; k < p->n && k < FLAPS_MOST; k++)
            times += l->now.mono_ms - p->at_ms[k] < l->values->window_ms;
        if (!times || times < l->values->threshold) continue;
        look_found(l, &s,
                   look_text(l, "broker %d has left an ISR %s in %s", b->id, look_count(l, times, "time"),
                             look_duration(l, l->values->window_ms)),
                   "it keeps falling behind by more than replica.lag.time.max.ms: its disk or network stalls",
                   NULL);
    }
}

void check_unbalanced(struct look *l) {
    for (int i = 0; i < l->survey->brokers_n; i++) {
        const struct seen_broker *b = &l->survey->brokers[i];
        if ((int64_t)b->displaced * 100 <= l->values->threshold * b->preferred) continue;
        look_found_on_node(l, b->id,
                           look_text(l, "broker %d does not lead %d of its %s", b->id, b->displaced,
                                     look_count(l, b->preferred, "preferred partition")),
                           "it is in sync again, but other brokers still lead them", NULL);
    }
}

static void found_misroute(struct look *l, const struct seen_broker *b) {
    look_blame(l, &(struct node_set){{b->id}, 1});
    look_found_on_node(l, b->id, look_text(l, "the address of broker %d leads to another broker", b->id),
                       b->misroute,
                       "# correct the port forward, proxy or DNS name behind that address, or the broker's "
                       "advertised.listeners");
}

void check_wrong_address(struct look *l) {
    note_missing_events(l);
    for (const struct seen_broker *b = l->survey->brokers; b < l->survey->brokers + l->survey->brokers_n; b++)
        if (b->misroute)
            found_misroute(l, b);
        else if (b->absentee && (b->up || b->runs))
            look_found_on_node(l, b->id, look_text(l, "a client does not reach broker %d", b->id),
                               b->absentee, NULL);
}

/* ---- disks ---- */

static void each_directory(struct look *l, void (*check)(struct look *l, const struct seen_directory *d,
                                                         const struct subject *s)) {
    for (int i = 0; i < l->survey->brokers_n; i++)
        if (!l->survey->brokers[i].has_told_directories) look_blind_to_node(l, l->survey->brokers[i].id);
    for (int i = 0; i < l->survey->directories_n; i++) {
        const struct seen_directory *d = &l->survey->directories[i];
        struct subject s = of_node(l, d->node);
        s.labels[LABEL_DIRECTORY] = d->path;
        check(l, d, &s);
    }
}

/* Apache Kafka does not answer at all while a disk hangs. */
static bool is_hanging(const struct seen_directory *d) {
    return d->failure && !strcmp(d->failure, DIRECTORY_HANGS);
}

static bool is_full(const struct seen_directory *d) {
    return !d->failure && (d->is_full || (d->total > 0 && d->free == 0));
}

static const char *name_directory(struct look *l, const struct seen_directory *d) {
    return look_text(l, "log directory %s of %s %d", d->path, d->on_controller ? "controller" : "broker",
                     d->node);
}

static void judge_hang(struct look *l, const struct seen_directory *d, const struct subject *s) {
    if (!is_hanging(d)) return;

    /* `ottla cluster disks` asks only brokers that are up. */
    const struct seen_broker *b = survey_broker(l->survey, d->node);
    const char *fix =
        b && b->up ? NULL : "# check that disk and the kernel's log; the node uses it again by itself";
    look_found(l, s, look_text(l, "%s hangs", name_directory(l, d)),
               "its disk does not answer, and only partitions with a replica elsewhere are served", fix);
}

static void judge_fullness(struct look *l, const struct seen_directory *d, const struct subject *s) {
    if (!is_full(d)) return;

    const char *cause = "its disk has too few bytes or inodes left, so it refuses new records", *fix = NULL;
    if (d->is_full) {
        cause =
            "its disk has too few bytes or inodes left, so the metadata log will soon have to wait for room";
        fix = "# free some space on that disk, or enlarge it";
    }
    look_found(l, s, look_text(l, "%s is full", name_directory(l, d)), cause, fix);
}

static void judge_failure(struct look *l, const struct seen_directory *d, const struct subject *s) {
    if (!d->failure || is_hanging(d)) return;
    look_found(
        l, s, look_text(l, "log directory %s of broker %d has failed", d->path, d->node),
        look_text(l, "its disk is full, broken or gone (%s), and its replicas are offline", d->failure),
        look_text(l, "%s; repair the disk before that", advise_start(l, &(struct node_set){{d->node}, 1})));
}

static void judge_room(struct look *l, const struct seen_directory *d, const struct subject *s) {
    if (d->failure || d->total <= 0 || is_full(d)) return;
    double percent = 100 * (double)d->free / (double)d->total;
    if (percent >= (double)l->values->threshold) return;
    look_found(l, s, look_text(l, "broker %d has %.0f %% of its disk left", d->node, percent),
               look_text(l, "%s of %s are free in %s; a full log directory rejects new records",
                         look_bytes(l, (double)d->free), look_bytes(l, (double)d->total), d->path),
               NULL);
}

/* The slower half of the window counts, so that one burst of writes predicts nothing. */
static void judge_trend(struct look *l, const struct seen_directory *d, const struct subject *s) {
    const struct trend *t = d->failure || d->total <= 0 ? NULL : trend_follow(l, s, d->free);
    if (!t) return;
    const struct mark *first = &t->marks[0], *middle = &t->marks[TREND_MARKS / 2];
    double early = ((double)first->value - (double)middle->value) / (double)(middle->at_ms - first->at_ms);
    double late = ((double)middle->value - (double)d->free) / (double)(l->now.mono_ms - middle->at_ms);
    double rate = early < late ? early : late; /* bytes a millisecond */
    if (rate <= 0 || d->free < 0 || (double)d->free / rate >= (double)l->values->threshold * HOUR_MS) return;
    look_found(l, s,
               look_text(l, "the disk of broker %d will be full in %s", d->node,
                         look_duration(l, (int64_t)((double)d->free / rate))),
               look_text(l, "the free space of %s shrinks by %s an hour, and %s is left", d->path,
                         look_bytes(l, rate * HOUR_MS), look_bytes(l, (double)d->free)),
               NULL);
}

void check_directory_failed(struct look *l) { each_directory(l, judge_failure); }
void check_disk_hanging(struct look *l) { each_directory(l, judge_hang); }
void check_disk_full(struct look *l) { each_directory(l, judge_fullness); }
void check_disk_low(struct look *l) { each_directory(l, judge_room); }
void check_disk_filling(struct look *l) { each_directory(l, judge_trend); }

/* ---- damaged records: one alert for each range, so that its labels name the offsets ---- */

static void find_ranges(struct look *l, bool lost, const char *cause) {
    for (int i = 0; i < l->survey->brokers_n; i++)
        if (!l->survey->brokers[i].has_told_damage) look_blind_to_node(l, l->survey->brokers[i].id);
    for (int i = 0; i < l->survey->unchecked_controllers.n; i++)
        look_blind_to_node(l, l->survey->unchecked_controllers.ids[i]);

    for (int i = 0; i < l->survey->damage_n; i++) {
        const struct seen_damage *d = &l->survey->damage[i];
        if (d->lost != lost || d->last < d->first) continue;

        struct subject s = of_node(l, d->node);
        s.labels[LABEL_TOPIC] = d->topic;
        s.labels[LABEL_PARTITION] = look_text(l, "%d", d->partition);
        s.labels[LABEL_OFFSETS] = look_text(l, "%lld-%lld", (long long)d->first, (long long)d->last);

        const char *summary = look_text(l, "offsets %s of %s:%d are %s on %s %d", s.labels[LABEL_OFFSETS],
                                        d->topic, d->partition, lost ? "lost" : "damaged",
                                        d->on_controller ? "controller" : "broker", d->node);
        const char *fix = NULL;
        if (d->next_step)
            fix = look_text(l, "ottla log scrub --status --node %d  # %s", d->node, d->next_step);

        const char *detail = cause;
        if (d->is_withheld) detail = "that replica is not served until a repair";
        if (d->is_dropped) detail = "they were committed, but the elected leader lacks them; a file has them";
        if (d->is_tail) {
            summary = look_text(l, "%s:%d has lost the records that it had from offset %lld on, on broker %d",
                                d->topic, d->partition, (long long)d->first, d->node);
            detail = "its log was lost or went back in time; it goes on after the records in tiered storage, "
                     "and transactions that had not ended by that offset are aborted here";
        }
        look_found(l, &s, summary, detail, fix);
    }
}

/* Silence says nothing about disks or logs, but a rolling restart must still wait. */
static void found_silent(struct look *l, int32_t id) {
    look_blame(l, &(struct node_set){{id}, 1});
    look_found_on_node(l, id, look_text(l, "broker %d has answered only a part of this check", id),
                       "it may be stalled or overloaded, or have just stopped",
                       look_text(l, "ottla why node %d", id));
}

void check_unchecked(struct look *l) {
    for (const struct seen_broker *b = l->survey->brokers; b < l->survey->brokers + l->survey->brokers_n; b++)
        if (b->fell_silent)
            found_silent(l, b->id);
        else if (b->unchecked)
            look_found_on_node(l, b->id, look_text(l, "the logs of broker %d may not be intact", b->id),
                               b->unchecked, NULL);

    /* Damage without offsets names its log, and may also be on a node that is only a controller. */
    for (const struct seen_damage *d = l->survey->damage; d < l->survey->damage + l->survey->damage_n; d++) {
        if (d->last >= d->first) continue;

        const char *state = d->is_withheld
                                ? "was damaged, and is not served until it has been recovered again"
                                : "is being checked for damage, or repaired";
        look_found_on_node(l, d->node,
                           look_text(l, "the logs of %s %d may not be intact",
                                     d->on_controller ? "controller" : "broker", d->node),
                           look_text(l, "%s:%d %s", d->topic, d->partition, state), NULL);
    }
}

void check_damaged(struct look *l) {
    find_ranges(l, false,
                "the repair waits for another replica, which may have an intact copy but is not serving it");
}

void check_lost(struct look *l) {
    find_ranges(l, true,
                "they were damaged on the disk, and no replica had an intact copy; consumers skip them");
}
