/* Each partition has a cursor, and the cursors take turns.
 *
 * Backwards, a partition is read in windows of offsets, which grow while they hold little: a compacted topic
 * has holes, so the last 50 records may begin anywhere. What the windows of all partitions have is merged by
 * time. A scan does not wait for that, unless the newest record is wanted: it could have to read a whole
 * partition before the first record of another one is shown. What waits to be merged has a limit: of a window
 * that holds more, only the newest records are kept, and the others belong to the next window.
 *
 * An ordered search always merges, in both directions. It shows a record when each other partition has one
 * waiting, has ended, or has been read past that record's time. Times only decide whose turn it is: each
 * partition is shown in the order of its offsets, so one offset says how far it has come.
 *
 * With a key, a cursor jumps over the offsets that the leader's index rules out. Where there is no index yet,
 * it asks again from time to time, because the first question has made the leader begin one.
 *
 * A leader that moves, or is unreachable, is waited for; retention may take away what is about to be read.
 * Live, one request to each leader shows which partitions have something new. */
#include "client/scan/search.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/vec.h"
#include "client/admin/configs.h"
#include "client/admin/offsets.h"
#include "client/fetch/fetch.h"
#include "client/fetch/leaders.h"
#include "client/scan/locate.h"
#include "kafka/wire/kerr.h"

enum {
    FETCH_BYTES = 1 << 20,
    WINDOW = 100, /* offsets; of the first one */
    SEARCH_WINDOW = 1000,
    WINDOW_BYTES = 8 << 20,   /* one that has so many does not grow */
    WAITING_MAX = 16 << 20,   /* bytes of all records that wait to be merged */
    WAITING_LEAST = 64 << 10, /* a partition's part of them */
    STEP_BYTES = 4 << 20,     /* bytes of records from one step of a resumable search */
    MEMORY_MAX = 64 << 20,    /* for questions about leaders and offsets */
    SCAN_BYTES = 32 << 20,    /* without an index; less is read in a moment */
    LOCATE_AGAIN_MS = 500,
    RETRY_MS = 30000,     /* for a leader */
    FIND_AGAIN_MS = 5000, /* live: so soon it notices a leader that is cut off */
    SENTENCE_MAX = 512,
};

enum { FAILED = KERR_UNKNOWN_SERVER_ERROR - 1 }; /* in the place of Kafka's error: SEARCH_FAILED */

struct line {
    size_t at; /* in its cursor's `found` */
    int64_t timestamp, offset;
};

struct cursor {
    int32_t partition;
    const struct leader *leader;
    int64_t at, end;     /* forwards: reads [at, end) */
    int64_t low, window; /* backwards: what is below `at` and not below low is left */
    /* The end of the window [at, until), which has been read up to `end` so far; -1: there is no window. */
    int64_t until;
    int64_t bytes;       /* read in it */
    bool missing;        /* no broker reports its offsets */
    int64_t began, high; /* the first value of `at`, and where the offsets that may be shown end */
    int64_t reached_ms;  /* the time of the record that borders on what is left to read; -1: not known */
    int64_t window_ms;   /* the time of the window's first record; -1: it has none yet */
    struct located located;
    int64_t located_ms;
    struct strbuf found; /* records of the window, the oldest first */
    VEC(struct line) lines;
    int lines_shown; /* forwards; backwards, a line that is shown is removed */
};

struct search {
    struct admin *admin;
    struct kstr topic;
    struct search_options o;
    struct search_report report;
    struct cursor *cursors, *now;
    struct admin_fetch *fetch; /* the fetch for the cursor `now`, while it is read */
    struct strbuf *out;
    int n, turn;
    bool back;
    bool by_index;          /* cursors follow `located` */
    bool narrowed;          /* see narrow */
    bool trimmed;           /* a partition has lost its first records */
    size_t share;           /* each partition's share of WAITING_MAX, in bytes */
    struct leaders leaders; /* one for each cursor */
    int64_t found_ms;       /* monotonic time when they were last confirmed */
    char unconfirmed[SENTENCE_MAX];
};

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }
static int64_t greatest(int64_t a, int64_t b) { return a > b ? a : b; }

/* Is a part of the window still to be read? */
static bool is_reading(const struct cursor *c) { return c->until >= 0; }

/* Is there nothing to do for it now? */
static bool is_over(const struct search *s, const struct cursor *c) {
    if (!s->back) return c->lines.n || c->at >= c->end;
    return !is_reading(c) && (c->lines.n || c->at <= c->low);
}

/* ---- questions besides Fetch ---- */

/* Their memory is freed at once, because a search may run for days. */
static struct arena borrow_memory(struct search *s) {
    struct arena kept = s->admin->arena;
    arena_init(&s->admin->arena, MEMORY_MAX);
    return kept;
}

static void return_memory(struct search *s, struct arena kept) {
    arena_free(&s->admin->arena);
    s->admin->arena = kept;
}

/* The offsets of n cursors, to be freed. NULL: the search has failed. */
static struct offset_at *ask_offsets(struct search *s, const struct cursor *c, int n, int64_t timestamp) {
    struct offset_at *v = xcalloc((size_t)n, sizeof *v);
    for (int i = 0; i < n; i++)
        v[i] = (struct offset_at){s->topic, c[i].partition, c[i].leader->node, timestamp, 0, 0};
    struct arena kept = borrow_memory(s);
    int failed = s->o.resumable ? offsets_try_stable(s->admin, v, n) : offsets_try(s->admin, v, n);
    return_memory(s, kept);
    if (!failed) return v;
    free(v);
    return NULL;
}

/* A search continues in a topic that has been deleted and created again. */
static void accept_new_topic(struct search *s, int16_t lookup_error) {
    if (lookup_error != KERR_UNKNOWN_TOPIC_OR_PARTITION) return;
    for (int i = 0; i < s->n; i++) s->leaders.at[i].topic_id = (struct uuid){0};
}

/* Before it is decided where the partitions end. */
static void confirm_leaders(struct search *s) {
    leaders_confirm(&s->leaders);
    s->found_ms = clock_mono_ms();

    const struct leader *doubted = leaders_first_unconfirmed(&s->leaders);
    if (doubted)
        snprintf(s->unconfirmed, sizeof s->unconfirmed,
                 "the newest records may be missing: " LEADER_UNCONFIRMED, LEADER_UNCONFIRMED_ARGS(doubted));
    else if (s->o.partition < 0 && s->leaders.at->partitions_n > s->n)
        snprintf(s->unconfirmed, sizeof s->unconfirmed,
                 "the topic has %d partitions, but the broker that was asked knows only %d; search again, "
                 "or ask another broker",
                 s->leaders.at->partitions_n, s->n);
    if (*s->unconfirmed) s->report.unconfirmed = s->unconfirmed;
}

/* ---- the index ---- */

/* The range that the cursor is in, or comes to next; NULL: it has passed them all. */
static const struct locate_key_response_range *next_range(const struct search *s, const struct cursor *c) {
    const struct locate_key_response_range *r = c->located.ranges;
    int32_t low = 0, high = c->located.ranges_n;
    while (low < high) { /* finds the first that is not below the cursor, or not wholly below it */
        int32_t middle = low + (high - low) / 2;
        if (s->back ? r[middle].from_offset < c->at : r[middle].to_offset <= c->at)
            low = middle + 1;
        else
            high = middle;
    }
    return s->back ? (low ? &r[low - 1] : NULL) : low < c->located.ranges_n ? &r[low] : NULL;
}

static bool is_located(const struct search *s, const struct cursor *c) {
    return c->located.from + s->back <= c->at && c->at < c->located.to + s->back;
}

/* Moves the cursor over what is ruled out. */
static void jump(const struct search *s, struct cursor *c) {
    if (!s->by_index || is_reading(c) || !is_located(s, c)) return;
    const struct locate_key_response_range *r = next_range(s, c);
    if (s->back)
        c->at = r ? least(c->at, r->to_offset) : c->located.from;
    else
        c->at = r ? greatest(c->at, r->from_offset) : c->located.to;
}

static bool needs_locating(const struct search *s, const struct cursor *c, int64_t now) {
    if (!s->by_index || is_reading(c) || is_over(s, c)) return false;
    const struct locate_key_response_range *r = next_range(s, c);
    return !is_located(s, c) ||
           (r && !r->indexed && r->bytes > FETCH_BYTES && now - c->located_ms > LOCATE_AGAIN_MS);
}

static int64_t unindexed_bytes(const struct located *l) {
    int64_t bytes = 0;
    for (int32_t i = 0; i < l->ranges_n; i++) bytes += l->ranges[i].indexed ? 0 : l->ranges[i].bytes;
    return bytes;
}

/* For all cursors that need it. */
static void locate(struct search *s, int64_t now) {
    struct located **v = xcalloc((size_t)s->n, sizeof(struct located *));
    int n = 0;
    for (struct cursor *c = s->cursors; c < s->cursors + s->n; c++) {
        if (!needs_locating(s, c, now)) continue;
        c->located.partition = c->partition;
        c->located.leader = c->leader->node;
        c->located.from = s->back ? c->low : c->at;
        c->located.to = s->back ? c->at : c->end;
        c->located_ms = -1;
        v[n++] = &c->located;
    }
    locate_key(s->admin, s->topic, s->o.filter.key, s->back, v, n);
    free(v);
    now = clock_mono_ms();
    int64_t unindexed = 0;
    for (struct cursor *c = s->cursors; c < s->cursors + s->n; c++) {
        if (c->located_ms >= 0) continue;
        c->located_ms = now;
        unindexed += unindexed_bytes(&c->located);
        s->report.not_offered |= c->located.not_offered;
        jump(s, c);
    }
    s->report.scanned |= unindexed > SCAN_BYTES;
}

/* ---- what is found ---- */

/* The older half is read again, with the next windows, which are smaller. */
static void leave_oldest(struct cursor *c) {
    int gone = c->lines.n / 2;
    size_t bytes = c->lines.at[gone].at;
    memmove(c->found.s, c->found.s + bytes, c->found.len - bytes);
    c->found.len -= bytes;
    c->lines.n -= gone;
    memmove(c->lines.at, c->lines.at + gone, sizeof *c->lines.at * (size_t)c->lines.n);
    for (int i = 0; i < c->lines.n; i++) c->lines.at[i].at -= bytes;
    c->at = c->lines.at[0].offset;
    c->window = c->until - c->at;
    c->window_ms = c->lines.at[0].timestamp;
}

static bool is_wanted(const struct search_options *o, int32_t partition, const struct record *r) {
    if (o->since_ms && r->timestamp < o->since_ms) return false;
    return o->fits ? o->fits(o->ctx, partition, r) : filter_fits(&o->filter, partition, r);
}

static void on_batch(void *ctx, const uint8_t *batch) {
    const struct search *s = ctx;
    if (s->o.leader_epoch) *s->o.leader_epoch = batch_magic(batch) >= 2 ? batch_leader_epoch(batch) : -1;
}

static void on_record(void *ctx, const struct record *r) {
    struct search *s = ctx;
    struct cursor *c = s->now;

    s->report.seen++;
    if (!s->back) c->reached_ms = r->timestamp;
    if (c->window_ms < 0) c->window_ms = r->timestamp;
    if (!is_wanted(&s->o, c->partition, r)) return;

    if (!s->back && !s->o.ordered) {
        if (s->report.shown == s->o.limit) return;
        s->report.shown++;
        s->o.format(s->o.ctx, s->out, c->partition, r);
        if (s->o.resumable && s->out->len > STEP_BYTES) s->fetch->to = r->offset + 1;
        return;
    }

    vec_push(&c->lines, (struct line){c->found.len, r->timestamp, r->offset});
    s->o.format(s->o.ctx, &c->found, c->partition, r);

    bool is_full = c->found.len > s->share;
    if (s->back && is_full && c->lines.n > 1) leave_oldest(c);
    /* One record beyond the limit shows that there is another page. */
    if (!s->back && (is_full || c->lines.n > s->o.limit - s->report.shown)) s->fetch->to = r->offset + 1;
}

/* The record that the cursor shows next; NULL: none waits. */
static const struct line *next_line(const struct search *s, const struct cursor *c) {
    if (!c->lines.n || is_reading(c)) return NULL;
    return &c->lines.at[s->back ? c->lines.n - 1 : c->lines_shown];
}

/* The cursor with the newest waiting record, or forwards the oldest; NULL: none waits. Ties are broken in
 * opposite ways, so that a page has the same records from either side. */
static struct cursor *next_to_show(const struct search *s) {
    struct cursor *best = NULL;
    int64_t best_ms = 0;

    for (struct cursor *c = s->cursors; c < s->cursors + s->n; c++) {
        const struct line *l = next_line(s, c);
        if (!l || (best && (l->timestamp > best_ms) != s->back)) continue;
        best = c;
        best_ms = l->timestamp;
    }
    return best;
}

/* May a partition yet find a record that is due before one of this time? */
static bool may_be_overtaken(const struct search *s, int64_t timestamp) {
    for (const struct cursor *c = s->cursors; c < s->cursors + s->n; c++) {
        if (is_over(s, c)) continue;
        if (!s->o.ordered || s->o.newest || c->reached_ms < 0) return true;
        if (s->back ? c->reached_ms >= timestamp : c->reached_ms <= timestamp) return true;
    }
    return false;
}

/* Moves the cursor's next line to the output. */
static void show_line(struct search *s, struct cursor *c, const struct line *l) {
    bool is_last = l == &c->lines.at[c->lines.n - 1];
    strbuf_add(s->out, c->found.s + l->at, (is_last ? c->found.len : l[1].at) - l->at);
    s->report.shown++;

    if (s->back) {
        c->found.len = l->at;
        c->lines.n--;
    } else if (is_last) {
        strbuf_reset(&c->found);
        c->lines.n = c->lines_shown = 0;
    } else {
        c->lines_shown++;
    }
}

/* One record has been found. The other partitions need only be scanned from their first newer record on. */
static bool narrow(struct search *s, int64_t timestamp) {
    struct offset_at *v = ask_offsets(s, s->cursors, s->n, timestamp + 1);
    for (int i = 0; v && i < s->n; i++) {
        struct cursor *c = &s->cursors[i];
        if (!v[i].error) c->low = greatest(c->low, v[i].offset < 0 ? c->at : v[i].offset);
    }
    s->narrowed = true;
    bool good = v != NULL;
    free(v);
    return good;
}

/* False: the search has failed. */
static bool show_found(struct search *s) {
    bool scans = s->by_index ? s->report.scanned : filter_is_set(&s->o.filter);

    for (struct cursor *c; s->report.shown < s->o.limit && (c = next_to_show(s));) {
        const struct line *l = next_line(s, c);
        bool is_certain = !may_be_overtaken(s, l->timestamp);
        if (!is_certain && (!scans || s->o.ordered)) break;
        if (!is_certain && s->o.newest)
            return s->narrowed || l->timestamp < 0 || l->timestamp == INT64_MAX || narrow(s, l->timestamp);
        show_line(s, c, l);
    }
    return true;
}

/* ---- reading ---- */

/* The cursor is outside the partition: retention was faster, or the topic was recreated. */
static bool relocate(struct search *s, struct cursor *c) {
    struct offset_at *first = ask_offsets(s, c, 1, OFFSET_EARLIEST),
                     *last = first ? ask_offsets(s, c, 1, OFFSET_LATEST) : NULL;
    bool good = last != NULL;
    if (good && !first->error && !last->error) { /* otherwise the next step finds out */
        s->trimmed |= first->offset > 0;
        c->end = least(c->end, last->offset);
        c->at = greatest(least(c->at, last->offset), first->offset);
        if (s->back) {
            c->low = first->offset;
            c->end = greatest(c->end, first->offset);
            if (c->end >= c->until || c->end == last->offset) c->until = -1;
        }
    }
    free(first);
    free(last);
    return good;
}

static void end_window(const struct search *s, struct cursor *c) {
    if (c->found.len < s->share / 4 && c->bytes < WINDOW_BYTES && c->until - c->at >= c->window &&
        c->window < INT64_MAX / 2)
        c->window *= 2;
    c->reached_ms = c->window_ms;
    c->until = -1;
}

/* One Fetch. 0, Kafka's error, or FAILED. */
static int16_t read_some(struct search *s, struct cursor *c) {
    const struct locate_key_response_range *r = s->by_index && !is_reading(c) ? next_range(s, c) : NULL;
    if (s->back && !is_reading(c)) {
        c->until = c->at;
        c->end = c->at = greatest(c->at - c->window, r ? greatest(r->from_offset, c->low) : c->low);
        c->bytes = 0;
        c->window_ms = -1;
    }
    struct admin_fetch f = {.topic = s->topic,
                            .partition = c->partition,
                            .leader = c->leader->node,
                            .from = s->back ? c->end : c->at,
                            .to = s->back ? c->until
                                  : r     ? least(r->to_offset, c->end)
                                          : c->end,
                            .bytes = r && r->bytes > 0 && r->bytes < FETCH_BYTES ? r->bytes : FETCH_BYTES,
                            .each = on_record,
                            .each_batch = on_batch,
                            .ctx = s};
    s->now = c;
    s->fetch = &f;
    int16_t code = admin_fetch(s->admin, &f);
    s->fetch = NULL;
    if (code == KERR_OFFSET_OUT_OF_RANGE) return relocate(s, c) ? 0 : FAILED;
    if (code) return code;
    if (f.unreadable && !s->report.unreadable) {
        s->report.unreadable = true;
        s->report.damaged_partition = c->partition;
        s->report.damaged_offset = f.damaged_offset;
    }
    bool stands = f.next == f.from && !f.throttled; /* at an open transaction, or at damage */
    if (stands && !f.unreadable && f.high_watermark < f.to) {
        /* A new leader does not know at once how much is committed. */
        if (!s->o.live) return KERR_OFFSET_NOT_AVAILABLE;
        c->end = c->at; /* look_for_more moves it again */
    }

    if (s->back) {
        c->end = f.next;
        c->bytes += f.received;
        if (stands || c->end >= c->until) end_window(s, c);
    } else {
        c->at = stands ? c->end : least(f.next, f.to);
    }
    return 0;
}

/* Live: how far can each partition be read now? False: the search has failed. */
static bool look_for_more(struct search *s) {
    struct offset_at *v = ask_offsets(s, s->cursors, s->n, OFFSET_LATEST);
    bool is_unreachable = false;
    if (!v) return false;
    s->by_index = false; /* what is new is little */
    for (int i = 0; i < s->n; i++) {
        struct cursor *c = &s->cursors[i];
        is_unreachable |= v[i].error != 0;
        if (v[i].error) continue;
        if (c->missing || v[i].offset < c->at) c->at = v[i].offset; /* it is back, or was recreated */
        c->missing = false;
        c->end = v[i].offset;
    }
    free(v);

    if (is_unreachable || clock_mono_ms() >= s->found_ms + FIND_AGAIN_MS) {
        accept_new_topic(s, leaders_find(&s->leaders));
        s->found_ms = clock_mono_ms();
    }
    return true;
}

static struct cursor *next_cursor(struct search *s) {
    for (int i = 0; i < s->n; i++) {
        struct cursor *c = &s->cursors[s->turn];
        s->turn = (s->turn + 1) % s->n;
        if (!is_over(s, c)) return c;
    }
    return NULL;
}

enum search_state search_step(struct search *s, struct strbuf *out) {
    s->out = out;
    if (s->report.shown >= s->o.limit) return SEARCH_LIMIT;
    struct cursor *c = next_cursor(s);
    if (!c && !s->o.live) return SEARCH_ALL;
    if (!c && !look_for_more(s)) return SEARCH_FAILED;
    if (!c && !(c = next_cursor(s))) return SEARCH_WAITS;
    int64_t now = clock_mono_ms();
    int16_t code = 0;
    if (needs_locating(s, c, now)) locate(s, now);
    if (!is_over(s, c) && (!s->by_index || is_reading(c) || is_located(s, c))) code = read_some(s, c);
    jump(s, c);
    if (code == FAILED || !show_found(s)) return SEARCH_FAILED;
    if (!code) {
        s->leaders.attempts = s->leaders.lookup_error = 0;
        return SEARCH_GOES_ON;
    }

    if (!leaders_retry(&s->leaders, code)) {
        accept_new_topic(s, s->leaders.lookup_error);
        return SEARCH_WAITS;
    }
    s->report.error = code;
    if (s->leaders.lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION) s->report.error = s->leaders.lookup_error;
    return SEARCH_BROKEN;
}

/* ---- reporting ---- */

struct search_report search_report(const struct search *s) {
    struct search_report r = s->report;
    for (const struct cursor *c = s->cursors; c < s->cursors + s->n; c++) {
        r.left += greatest(0, s->back ? c->at - c->low : c->end - c->at) +
                  (is_reading(c) ? greatest(0, c->until - c->end) : 0);
        r.held += c->found.cap;
    }
    return r;
}

int32_t search_next_missing(const struct search *s, int *at) {
    while (*at < s->n)
        if (s->cursors[(*at)++].missing) return s->cursors[*at - 1].partition;
    return -1;
}

struct search_span search_span(const struct search *s, int32_t partition) {
    const struct cursor *c = s->cursors, *end = s->cursors + s->n;
    while (c < end && c->partition != partition) c++;
    if (c == end) return (struct search_span){0};
    if (c->missing) return (struct search_span){c->began, c->began, c->began, c->began};

    const struct line *waiting = next_line(s, c);
    if (!s->back) return (struct search_span){c->low, c->began, waiting ? waiting->offset : c->at, c->high};

    int64_t unread_end = is_reading(c) ? c->until : c->at;
    return (struct search_span){c->low, waiting ? waiting->offset + 1 : unread_end, c->began, c->high};
}

/* 1, 0, or -1: the user may not know. */
static int is_compacted(struct search *s) {
    struct describe_configs_response r;
    int compacted = -1;
    for (int i = 0; i < s->n; i++)
        if (s->cursors[i].located.compacted) return 1;
    struct arena kept = borrow_memory(s);
    if (!config_try(s->admin, CONFIG_TOPIC, &s->topic, 1, false, &r) && r.results_n == 1)
        for (int32_t i = 0; i < r.results[0].configs_n; i++) {
            struct kstr value = r.results[0].configs[i].value;
            if (kstr_is(r.results[0].configs[i].name, "cleanup.policy"))
                compacted = value.len > 0 && memmem(value.s, (size_t)value.len, "compact", 7);
        }
    return_memory(s, kept);
    return compacted;
}

static bool is_full_history(const struct search *s) {
    struct filter others = s->o.filter;
    int at = 0;
    others.key = KSTR_NULL;
    if (s->o.since_ms || s->o.end_ms || s->o.after.offsets || s->o.before.offsets) return false;
    if (s->report.unconfirmed) return false;
    return s->by_index && !s->report.unreadable && !filter_is_set(&others) && s->o.partition < 0 &&
           s->o.from <= SEARCH_START && search_next_missing(s, &at) < 0;
}

bool search_losses(struct search *s, struct search_losses *l) {
    static const char *const sentences[2][2][2] = {
        /* by: records were found, compaction, retention */
        {{"the topic is not compacted, and retention has deleted nothing",
          "retention may have deleted its records"},
         {"it may have been deleted: compaction removes a tombstone after delete.retention.ms",
          "it may have been deleted: compaction removes a tombstone after delete.retention.ms, and retention "
          "has removed old records"}},
        {{NULL, "retention may have deleted older records of this key"},
         {"compaction may have removed older records of this key",
          "compaction or retention may have removed older records of this key"}}};
    if (!is_full_history(s)) return false;
    int compacted = is_compacted(s);
    *l = (struct search_losses){compacted > 0, s->trimmed};
    if (compacted >= 0 || l->retention)
        l->sentence = sentences[s->report.shown > 0][l->compaction][l->retention];
    return true;
}

/* ---- the beginning ---- */

static int64_t offset_in(struct search_position position, int32_t partition) {
    return partition < position.n ? position.offsets[partition] : 0;
}

/* What the leaders are asked before a search. */
enum landmark { LOG_START, LOG_END, FROM_TIME, SINCE_TIME, END_TIME, LANDMARKS };

/* Where the options say that a partition begins. That may lie outside it. */
static int64_t wanted_start(const struct search *s, int32_t partition, int64_t at_time) {
    struct search_position position = s->back ? s->o.before : s->o.after;
    if (position.offsets) return offset_in(position, partition);

    switch (s->o.from) {
    case SEARCH_END: return INT64_MAX;
    case SEARCH_OFFSET: return s->o.at;
    case SEARCH_TIME: return at_time;
    default: return 0;
    }
}

/* answers: by landmark, each with an entry for every cursor; NULL where nothing was asked. */
static void place_cursor(struct search *s, int index, struct offset_at *const answers[LANDMARKS]) {
    struct cursor *c = &s->cursors[index];
    int64_t offsets[LANDMARKS] = {[END_TIME] = INT64_MAX};

    for (int i = 0; i < LANDMARKS; i++) {
        if (!answers[i]) continue;
        const struct offset_at *answer = &answers[i][index];
        c->missing |= answer->error != 0;
        /* A time after the last record has no offset. */
        if (!answer->error) offsets[i] = answer->offset < 0 ? offsets[LOG_END] : answer->offset;
    }
    c->began = wanted_start(s, c->partition, offsets[FROM_TIME]);
    if (c->missing) return;

    c->low = greatest(offsets[LOG_START], offsets[SINCE_TIME]);
    c->end = c->high = least(offsets[LOG_END], offsets[END_TIME]);
    if (s->o.before.offsets) c->end = least(c->end, offset_in(s->o.before, c->partition));
    c->at = c->began = greatest(least(c->began, c->end), c->low);
    s->trimmed |= offsets[LOG_START] > 0;
}

/* False: the search has failed. */
static bool place_cursors(struct search *s) {
    const struct search_options *o = &s->o;
    const struct {
        bool is_needed;
        int64_t timestamp;
    } questions[LANDMARKS] = {
        [LOG_START] = {true, OFFSET_EARLIEST},         [LOG_END] = {true, OFFSET_LATEST},
        [FROM_TIME] = {o->from == SEARCH_TIME, o->at}, [SINCE_TIME] = {o->since_ms > 0, o->since_ms},
        [END_TIME] = {o->end_ms > 0, o->end_ms},
    };
    struct offset_at *answers[LANDMARKS] = {0};
    bool good = true;

    for (int i = 0; good && i < LANDMARKS; i++) {
        if (!questions[i].is_needed) continue;
        answers[i] = ask_offsets(s, s->cursors, s->n, questions[i].timestamp);
        good = answers[i] != NULL;
    }
    for (int i = 0; good && i < s->n; i++) place_cursor(s, i, answers);

    for (int i = 0; i < LANDMARKS; i++) free(answers[i]);
    return good;
}

struct search *search_begin(struct admin *a, const struct metadata_response_metadata_response_topic *topic,
                            const struct search_options *o) {
    struct search *s = xmalloc(sizeof *s);
    *s = (struct search){.admin = a,
                         .topic = topic->name,
                         .o = *o,
                         .cursors = xcalloc((size_t)topic->partitions_n + 1, sizeof *s->cursors),
                         .back = o->from == SEARCH_END && !o->live,
                         .by_index = o->filter.key.len >= 0};
    s->leaders = (struct leaders){a, xcalloc((size_t)topic->partitions_n + 1, sizeof(struct leader)),
                                  .retry_ms = RETRY_MS, .caller_pauses = true};
    if (o->newest) s->o.limit = 1;

    for (int32_t i = 0; i < topic->partitions_n; i++) {
        const struct metadata_response_metadata_response_partition *p = &topic->partitions[i];
        if (o->partition >= 0 && p->partition_index != o->partition) continue;
        struct leader *leader = &s->leaders.at[s->leaders.n++];
        *leader = leader_described(topic->name, topic, p);
        struct cursor *c = &s->cursors[s->n++];
        *c = (struct cursor){.partition = p->partition_index,
                             .leader = leader,
                             .until = -1,
                             .reached_ms = -1,
                             .window = filter_is_set(&o->filter) ? SEARCH_WINDOW : least(s->o.limit, WINDOW)};
        strbuf_init(&c->found, SIZE_MAX);
    }

    if (s->n)
        confirm_leaders(s);
    else
        admin_reject(a, "partition", KERR_UNKNOWN_TOPIC_OR_PARTITION, KSTR_NULL);
    if (!s->n || !place_cursors(s)) {
        search_end(s);
        return NULL;
    }
    s->share = (size_t)greatest(WAITING_MAX / s->n, WAITING_LEAST);
    return s;
}

void search_end(struct search *s) {
    if (!s) return;
    for (int i = 0; i < s->n; i++) {
        strbuf_free(&s->cursors[i].found);
        vec_free(&s->cursors[i].lines);
        free(s->cursors[i].located.ranges);
    }
    free(s->leaders.at);
    free(s->cursors);
    free(s);
}
