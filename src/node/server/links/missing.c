/* Each partition is copied on its own, so a failover finds them at different moments of the source. The
 * leaders say until when each was complete, and read its last batches (tails.h):
 *
 *     before the end  only if a transaction is open. It gets a marker if its epoch proves the commit.
 *     after the end   if a mirror has transactions, or _schemas may be behind. The copies are final only now.
 *
 * A committed transaction is never taken back: consumers here may have read it, and other records lie behind
 * it. It is listed instead. */
#include "node/server/links/missing.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/strbuf.h"
#include "data/subjects/registry.h"
#include "kafka/link/torn.h"
#include "kafka/link/verbs.h"
#include "node/server/links/tails.h"
#include "node/server/node.h"

enum {
    CALL_MS = TAILS_READ_MS + 2500,
    ENDED_MS = 3000, /* for the leaders to hear of the end */
    POLL_MS = 10,
    SLACK_MS = 250, /* an answer's way from the source, and the difference of the clocks */
    STALE_MS = 10000,
    WARNINGS_MAX = 20, /* per kind of warning */
    KEPT_BYTES = 12000,
};

struct tail_key {
    struct uuid topic_id;
    int32_t index;
};

/* A partition of a mirror. */
struct copied {
    struct tail_key key;
    const char *topic;
    bool is_ending, is_following;
    bool wants_reading;
    mirror_tail before; /* while it was a mirror; without its parts */
    mirror_tail now;    /* the latest answer; end_offset is -1 if there is none */
};

struct missing {
    struct verb *verb;
    VEC(struct copied) logs;
    struct hashmap by_key;
    VEC(int32_t) silent; /* brokers; they are not waited for again */
    VEC(struct mirror_commits_request_marker) markers;
    struct txn_parts parts;

    /* Reported by the driver: the groups that commit in transactions, and when their commits were read. */
    const struct mirror_commits_response_held_group *held_groups;
    int32_t held_groups_n;
    int64_t held_commits_ms;
};

/* ---- asking the leaders ---- */

static void take_answer(struct missing *m, const struct mirror_commits_response *answer) {
    for (const mirror_tail *tail = answer->tails; tail != answer->tails + answer->tails_n; tail++) {
        struct tail_key key = {tail->topic_id, tail->partition_index};
        struct copied *log = hashmap_get(&m->by_key, &key, sizeof key);
        if (log && tail->end_offset >= 0) log->now = *tail;
    }

    if (answer->held_commits_ms > 0) m->held_commits_ms = answer->held_commits_ms;
    if (answer->held_groups_n <= 0) return;
    m->held_groups = answer->held_groups;
    m->held_groups_n = answer->held_groups_n;
}

static bool is_silent(struct missing *m, int32_t broker) {
    vec_each (id, &m->silent)
        if (*id == broker) return true;
    return false;
}

static struct mirror_commits_request question(const struct missing *m) {
    struct mirror_commits_request q;
    mirror_commits_request_init(&q);
    q.link = kstr_of(m->verb->work.name);
    q.link_id = m->verb->work.link.id;
    q.wants_tails = true;
    return q;
}

static void ask_leaders(struct missing *m, const struct mirror_commits_request *q) {
    struct work *w = &m->verb->work;
    struct arena *arena = &m->verb->arena;
    int32_t brokers_n = image_brokers_n(w->image);
    struct broker_call *calls = work_array(arena, brokers_n, sizeof *calls);
    vec_each (log, &m->logs) mirror_commits_response_tail_init(&log->now);

    for (int32_t i = 0; i < brokers_n; i++) {
        const struct broker *b = image_broker_at(w->image, i);
        if (b->id == w->task->node->id || b->fenced || is_silent(m, b->id)) continue;
        calls[i] = (struct broker_call){.key = API_MIRROR_COMMITS, .request = q, .arena = arena};
        link_brokers_send(w->own, b->id, &calls[i], work_timeout(w, CALL_MS));
    }

    struct mirror_commits_response own;
    tails_report(w->task->node, q, arena, &own);
    take_answer(m, &own);

    link_brokers_await(w->own, calls, brokers_n);
    for (int32_t i = 0; i < brokers_n; i++) {
        if (calls[i].response) take_answer(m, calls[i].response);
        if (calls[i].request && !calls[i].response) vec_push(&m->silent, image_broker_at(w->image, i)->id);
    }
}

/* A stopped mirror would make everything since its stop doubtful, and has a note of its own. */
static int64_t earliest_doubt_ms(struct missing *m) {
    int64_t earliest = clock_wall_ms();
    vec_each (log, &m->logs) {
        bool counts = log->before.has_transactions || (log->is_following && log->before.complete_ms >= 0);
        if (log->is_ending && counts && log->before.complete_ms < earliest)
            earliest = log->before.complete_ms;
    }
    return earliest > SLACK_MS ? earliest - SLACK_MS : 0;
}

static void read_tails(struct missing *m, int32_t schema_ids_above, int64_t since_ms) {
    struct mirror_commits_request q = question(m);
    q.tails_since_ms = since_ms;
    q.schema_ids_above = schema_ids_above;
    q.tails_to_read = work_array(&m->verb->arena, m->logs.n, sizeof *q.tails_to_read);
    vec_each (log, &m->logs) {
        if (log->wants_reading)
            q.tails_to_read[q.tails_to_read_n++] =
                (typeof(*q.tails_to_read)){log->key.topic_id, log->key.index};
    }
    if (q.tails_to_read_n) ask_leaders(m, &q);
}

/* ---- transactions ---- */

static struct txn_part part_of(int32_t log, const struct mirror_commits_response_part *reported) {
    struct txn_part part = txn_part_unread(log, reported->producer_id);
    part.epoch = reported->producer_epoch;
    part.first = reported->first_offset;
    part.end = reported->end_offset;
    part.first_ms = reported->first_ms;
    part.last_ms = reported->last_ms;
    if (reported->marker_offset < 0) return part;

    part.outcome = reported->is_committed ? TXN_PART_COMMITTED : TXN_PART_ABORTED;
    part.marker_offset = reported->marker_offset;
    part.marker = (struct txn_marker){reported->producer_id, reported->marker_ms, reported->coordinator_epoch,
                                      reported->marker_epoch};
    return part;
}

/* A mirror that keeps following will get the rest of its open transactions. */
static void match_parts(struct missing *m) {
    int64_t *ends = work_array(&m->verb->arena, m->logs.n, sizeof *ends);
    m->parts.n = 0;

    for (int32_t i = 0; i < m->logs.n; i++) {
        const struct copied *log = &m->logs.at[i];
        ends[i] = log->now.end_offset;
        for (int32_t k = 0; k < log->now.parts_n; k++)
            if (log->is_ending || log->now.parts[k].marker_offset >= 0)
                vec_push(&m->parts, part_of(i, &log->now.parts[k]));
    }
    txn_match(&m->parts, m->logs.n);
    txn_cut_raise(&m->parts, ends);
}

/* A failure costs the markers only their own tag (tails.h). */
static void raise_marker_epochs(struct missing *m) {
    struct work *w = &m->verb->work;
    struct alter_mirrors_request *q = change_begin(w, MIRRORS_RAISE_EPOCHS, w->topics_n);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        struct alter_mirrors_request_topic *raise = NULL;
        vec_each (marker, &m->markers) {
            if (!uuid_equal(&marker->topic_id, &t->topic->id)) continue;
            if (!raise) {
                raise = change_add(q, t);
                raise->revision = -1;
                raise->epochs = work_array(&w->scratch, m->markers.n, sizeof *raise->epochs);
            }
            int32_t epoch = topic_partition(t->topic, marker->partition_index)->leader_epoch;
            raise->epochs[raise->epochs_n++] =
                (struct alter_mirrors_request_epoch){marker->partition_index, tails_marker_epoch(epoch)};
        }
    }
    change_apply(w, q);
    work_clear(w);
}

static void commit_open_parts(struct missing *m) {
    vec_each (log, &m->logs) log->wants_reading = log->before.has_transactions;
    read_tails(m, -1, earliest_doubt_ms(m));
    match_parts(m);

    vec_each (part, &m->parts) {
        if (!part->is_kept || part->marker_offset != TXN_NO_OFFSET) continue;
        const struct tail_key *key = &m->logs.at[part->log].key;
        vec_push(&m->markers,
                 (struct mirror_commits_request_marker){.topic_id = key->topic_id,
                                                        .partition_index = key->index,
                                                        .producer_id = part->marker.producer_id,
                                                        .producer_epoch = part->marker.epoch,
                                                        .coordinator_epoch = part->marker.coordinator_epoch,
                                                        .time_ms = part->marker.time_ms});
    }
    if (!m->markers.n || m->verb->in->validate_only) return;

    raise_marker_epochs(m);
    struct mirror_commits_request q = question(m);
    q.tail_markers = m->markers.at;
    q.tail_markers_n = m->markers.n;
    ask_leaders(m, &q);
}

static bool was_appended(struct missing *m, const struct txn_part *part) {
    const struct tail_key *key = &m->logs.at[part->log].key;
    vec_each (marker, &m->markers) {
        if (marker->producer_id == part->marker.producer_id && marker->producer_epoch == part->marker.epoch &&
            marker->partition_index == key->index && uuid_equal(&marker->topic_id, &key->topic_id))
            return true;
    }
    return false;
}

/* A marker that was appended here does not show that the records before it are complete. A part that should
 * have got one, and has not, is aborted by now. */
static void discount_appended_markers(struct missing *m) {
    int completed = 0;
    vec_each (part, &m->parts) {
        if (!part->is_kept) continue;
        if (part->marker_offset == TXN_NO_OFFSET && !m->verb->in->validate_only) {
            part->is_kept = false;
            part->first_ms = -1;
        } else if (was_appended(m, part)) {
            part->marker_offset = TXN_NO_OFFSET;
            completed++;
        }
    }

    if (completed)
        verb_warn(
            m->verb,
            "%d open part(s) of transactions are committed here too, because other partitions have their "
            "commit markers.",
            completed);
}

static void list_torn_transactions(struct missing *m) {
    struct verb *v = m->verb;
    struct txn_log *logs = work_array(&v->arena, m->logs.n, sizeof *logs);
    for (int i = 0; i < m->logs.n; i++) {
        const struct copied *log = &m->logs.at[i];
        logs[i].complete_ms = log->is_ending ? log->before.complete_ms : TXN_TIME_MAX;
        logs[i].concerns_all = log->is_following && log->before.complete_ms >= 0;
    }

    struct txn_doubts doubts = {0};
    int producers = 0;
    txn_find_doubts(&m->parts, logs, m->logs.n, SLACK_MS, &doubts);
    vec_each (doubt, &doubts) {
        const struct copied *log = &m->logs.at[doubt->log];
        struct torn_line line = {doubt->producer_id, doubt->role,  kstr_of(log->topic),
                                 log->key.index,     doubt->first, doubt->last};
        char text[TORN_LINE_MAX];
        if (doubt->role == TXN_ROLE_BEHIND) line.first = log->now.end_offset;
        vec_push(&v->torn, work_sentence(&v->arena, torn_line_print(&line, text)));
        producers += doubt == doubts.at || doubt[-1].producer_id != doubt->producer_id;
    }

    if (producers)
        verb_warn(v, "The last transactions of %d producer(s), such as %lld, may be only partly here.",
                  producers, (long long)doubts.at->producer_id);
    vec_free(&doubts);
}

static void warn_of_skews(struct missing *m) {
    struct txn_skews skews = {0};
    txn_find_skews(&m->parts, m->logs.n, &skews);

    for (int i = 0; i < skews.n && i < WARNINGS_MAX; i++)
        verb_warn(m->verb,
                  "The clocks of the source's brokers seem to differ by %lld ms. So the last transactions of "
                  "producer %lld may be only partly here, even if they are not listed.",
                  (long long)skews.at[i].ms, (long long)skews.at[i].producer_id);
    if (skews.n > WARNINGS_MAX)
        verb_warn(m->verb, "The same applies to %d more producers.", skews.n - WARNINGS_MAX);
    vec_free(&skews);
}

/* Such a transaction may have the first offsets of a group, which the link has then never seen. So only its
 * producer can be named. Returns whether there is one. */
static bool warn_of_later_transactions(struct missing *m) {
    int64_t named[WARNINGS_MAX];
    int count = 0;
    struct strbuf ids;
    strbuf_init(&ids, WORK_PROBLEM_MAX);

    vec_each (part, &m->parts) {
        bool is_new = part->is_kept && part->marker.time_ms >= m->held_commits_ms - SLACK_MS;
        for (int i = 0; is_new && i < count; i++) is_new = named[i] != part->marker.producer_id;
        if (!is_new) continue;
        if (count == WARNINGS_MAX) {
            strbuf_adds(&ids, " and more");
            break;
        }
        strbuf_addf(&ids, "%sid %lld", count ? ", " : "", (long long)part->marker.producer_id);
        named[count++] = part->marker.producer_id;
    }

    if (count)
        verb_warn(m->verb,
                  "Transactions here are newer than the offsets that the link has copied. If their producers "
                  "commit offsets in them, they will repeat that work: %s.",
                  strbuf_str(&ids));
    strbuf_free(&ids);
    return count > 0;
}

static void warn_of_held_commits(struct missing *m) {
    bool has_later_commit = warn_of_later_transactions(m);

    int count = 0;
    for (int32_t i = 0; i < m->held_groups_n; i++) {
        const char *id = work_text(&m->verb->arena, m->held_groups[i].group_id);
        bool is_waiting = m->held_groups[i].is_waiting;
        if (!(is_waiting || has_later_commit) || ++count > WARNINGS_MAX) continue;

        if (is_waiting)
            verb_warn(
                m->verb,
                "The group '%.200s' lacks its newest offsets, which waited for transactions to arrive. It "
                "repeats work from its earlier ones; without any, it starts where auto.offset.reset says.",
                id);
        else
            verb_warn(
                m->verb,
                "The group '%.200s' may commit in transactions, and some here are newer than its offsets. "
                "It would write their records again.",
                id);
    }
    if (count > WARNINGS_MAX)
        verb_warn(m->verb, "The offsets of %d more groups may be too old.", count - WARNINGS_MAX);
}

/* ---- schemas ---- */

/* NULL: it is no mirror that ends now, or it is as complete as any other. */
static struct copied *lagging_schemas(struct missing *m) {
    struct copied *schemas = NULL;
    int64_t latest_ms = -1;
    vec_each (log, &m->logs) {
        if (log->is_ending && !log->key.index && !strcmp(log->topic, SCHEMAS_TOPIC)) schemas = log;
        if (log->before.complete_ms > latest_ms) latest_ms = log->before.complete_ms;
        if (log->before.complete_ms < 0) latest_ms = INT64_MAX;
    }
    return schemas && schemas->before.complete_ms < latest_ms ? schemas : NULL;
}

/* -1: it cannot be read. */
static int32_t read_largest_schema_id(struct missing *m, struct copied *schemas) {
    vec_each (log, &m->logs) log->wants_reading = log == schemas;
    read_tails(m, -1, 0);
    if (schemas->now.is_read) return schemas->now.schema_id > 0 ? schemas->now.schema_id : 0;

    verb_warn(m->verb,
              "'" SCHEMAS_TOPIC "' cannot be read here, so the last records may lack their schemas.");
    return -1;
}

static void warn_of_missing_schemas(struct missing *m) {
    int count = 0;
    vec_each (log, &m->logs) {
        if (log->now.schema_offset < 0 || ++count > WARNINGS_MAX) continue;
        verb_warn(m->verb,
                  "Records in partition %d of '%s', from offset %lld to %lld, have schemas that had not "
                  "arrived, such "
                  "as id %d. They cannot be decoded, and the next schemas registered here get these ids.",
                  log->key.index, log->topic, (long long)log->now.schema_offset,
                  (long long)log->now.last_schema_offset, log->now.schema_id);
    }
    if (count > WARNINGS_MAX)
        verb_warn(m->verb, "The same applies to %d more partitions.", count - WARNINGS_MAX);
}

/* ---- the list in the link ---- */

/* It has the number of all lines, and then the first ones, with semicolons between. Returns that number. */
static int32_t read_kept(const char *kept, struct arena *a, struct kstr **lines, int32_t *lines_n) {
    int64_t count = 0;
    size_t len = strcspn(kept, ";");
    number_parse((struct kstr){kept, (int32_t)len}, 0, INT32_MAX / 2, &count);

    *lines = work_array(a, (int64_t)strlen(kept) / 2, sizeof **lines);
    for (*lines_n = 0; kept[len]; (*lines_n)++) {
        kept += len + 1;
        len = strcspn(kept, ";");
        (*lines)[*lines_n] = kstr_of(work_text(a, (struct kstr){kept, (int32_t)len}));
    }
    return count > *lines_n ? (int32_t)count : *lines_n;
}

void missing_describe(const struct link_config *link, struct arena *a,
                      struct describe_links_response_link *out) {
    if (*link->torn) out->torn_count = read_kept(link->torn, a, &out->torn, &out->torn_n);
}

/* Those of topics that have ended earlier stay. */
static const char *add_to_kept(struct verb *v) {
    struct work *w = &v->work;
    struct kstr *earlier;
    int32_t earlier_n, count = read_kept(w->link.torn, &w->scratch, &earlier, &earlier_n);

    /* The link's own settings come first. */
    size_t used = strlen(w->link.properties) + strlen(w->link.brokers) + strlen(w->link.source) +
                  2 * (strlen(w->link.topics) + strlen(w->link.groups)) + 1000;
    size_t room = used + KEPT_BYTES < LINK_VALUE_MAX ? KEPT_BYTES : 0;

    struct strbuf text;
    strbuf_init(&text, LINK_VALUE_MAX);
    strbuf_addf(&text, "%d", count + v->torn.n);
    for (int32_t i = 0; i < earlier_n + v->torn.n && text.len < room; i++) {
        struct kstr line = i < earlier_n ? earlier[i] : v->torn.at[i - earlier_n];
        strbuf_addf(&text, ";%.*s", line.len, line.s);
    }

    const char *kept = work_text(&w->scratch, kstr_of(strbuf_str(&text)));
    strbuf_free(&text);
    return kept;
}

static void keep_torn_transactions(struct verb *v) {
    struct work *w = &v->work;
    while (work_refresh(w)) {
        struct link_config changed = w->link;
        changed.torn = add_to_kept(v);
        struct alter_mirrors_request *q = change_begin(w, MIRRORS_CHANGE_LINK, -1);
        change_set_link(w, q, &changed);

        if (change_apply(w, q)) return;
        if (w->error != KERR_INVALID_UPDATE_VERSION || !work_retry(w)) break;
    }
    verb_warn(v, "Keep this list of transactions: `ottla link describe` will not show it. %s", w->problem);
    work_clear(w);
}

/* ---- the steps ---- */

static void list_logs(struct missing *m) {
    struct verb *v = m->verb;
    const struct work *w = &v->work;
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        struct copied log = {.key.topic_id = t->topic->id,
                             .topic = work_text(&v->arena, linked_name(t)),
                             .is_ending = verb_concerns(v, t),
                             .is_following = t->mirror.state == MIRROR_FOLLOWING};
        for (; mirror_state_is_mirror(t->mirror.state) && log.key.index < t->topic->partitions_n;
             log.key.index++)
            vec_push(&m->logs, log);
    }
    vec_each (log, &m->logs) hashmap_put(&m->by_key, &log->key, sizeof log->key, log);
}

struct missing *missing_survey(struct verb *v) {
    struct missing *m = xcalloc(1, sizeof *m);
    m->verb = v;
    hashmap_init(&m->by_key, v->work.task->node->seed);
    vec_each (id, &v->work.silent) vec_push(&m->silent, *id);
    list_logs(m);
    if (!m->logs.n) return m;

    struct mirror_commits_request q = question(m);
    bool has_open = false;
    ask_leaders(m, &q);
    vec_each (log, &m->logs) {
        log->before = log->now;
        has_open |= log->is_ending && log->now.has_open_transactions;
    }

    if (has_open) commit_open_parts(m);
    return m;
}

static void await_final_ends(struct missing *m) {
    struct work *w = &m->verb->work;
    struct mirror_commits_request q = question(m);
    int64_t until_ms = clock_mono_ms() + work_timeout(w, ENDED_MS);

    for (bool is_final = false; !is_final;) {
        ask_leaders(m, &q);
        is_final = true;
        vec_each (log, &m->logs) {
            bool has_ended = log->now.end_offset >= 0 && !log->now.is_mirror;
            is_final &= has_ended || !log->is_ending || log->before.end_offset < 0;
        }
        if (!is_final && (clock_mono_ms() >= until_ms || !task_sleep(w->task, POLL_MS))) break;
    }
}

/* any_transactions: it is known that some mirror has them. */
static void warn_of_unread_tails(struct missing *m, bool any_transactions) {
    const struct copied *unread = NULL, *cut = NULL;
    int count = 0;
    vec_each (log, &m->logs) {
        bool is_unknown = any_transactions && log->before.end_offset < 0;
        if (log->now.is_cut && (log->now.parts_n || log->now.schema_offset >= 0)) cut = log;
        if (!log->is_ending || log->now.is_read || !(log->wants_reading || is_unknown)) continue;
        if (!count++) unread = log;
    }

    if (unread)
        verb_warn(m->verb,
                  "%d partition(s), such as %d of '%s', could not be checked for torn transactions and "
                  "missing schemas.",
                  count, unread->key.index, unread->topic);
    if (cut)
        verb_warn(
            m->verb,
            "Some mirrors, such as '%s', are far ahead of others, and only their last 16 MiB were checked. "
            "Their earlier records may be affected too.",
            cut->topic);
}

void missing_report(struct missing *m) {
    struct verb *v = m->verb;
    if (!m->logs.n) return;
    if (!v->in->validate_only) await_final_ends(m);

    /* A mirror that has grown meanwhile may have got its first transaction. */
    bool any_transactions = false;
    bool *may_have_transactions = work_array(&v->arena, m->logs.n, sizeof(bool));
    vec_each (log, &m->logs) {
        any_transactions |= log->before.has_transactions;
        may_have_transactions[log - m->logs.at] =
            log->before.has_transactions || log->now.end_offset > log->before.end_offset;
    }

    int64_t since_ms = earliest_doubt_ms(m);
    if (m->held_commits_ms > SLACK_MS && m->held_commits_ms - SLACK_MS < since_ms)
        since_ms = m->held_commits_ms - SLACK_MS;
    struct copied *schemas = lagging_schemas(m);
    int32_t largest_id = schemas ? read_largest_schema_id(m, schemas) : -1;
    if (schemas && schemas->before.complete_ms < 0) since_ms = 0;

    vec_each (log, &m->logs)
        log->wants_reading = may_have_transactions[log - m->logs.at] || (largest_id >= 0 && log != schemas);
    read_tails(m, largest_id, since_ms);

    match_parts(m);
    discount_appended_markers(m);
    list_torn_transactions(m);
    warn_of_skews(m);
    warn_of_held_commits(m);
    warn_of_missing_schemas(m);
    warn_of_unread_tails(m, any_transactions);
    if (v->torn.n && !v->in->validate_only) keep_torn_transactions(v);
}

void missing_free(struct missing *m) {
    if (!m) return;
    hashmap_free(&m->by_key);
    vec_free(&m->logs);
    vec_free(&m->silent);
    vec_free(&m->markers);
    vec_free(&m->parts);
    free(m);
}

/* ---- whole topics ---- */

static void warn_of_unmirrored_topics(struct verb *v) {
    const struct describe_links_response_link *driven = v->work.driven;
    int count = 0;
    for (int32_t i = 0; driven && i < driven->topics_n; i++) {
        const topic_report *t = &driven->topics[i];
        if (!kstr_is(t->state, LINK_TOPIC_LEFT_ALONE) || work_topic(&v->work, t->name)) continue;
        if (++count <= WARNINGS_MAX)
            verb_warn(v, "The source's topic '%s' has no mirror, so none of its records is here: %s",
                      work_text(&v->arena, t->name), work_text(&v->arena, t->reason));
    }
    if (count > WARNINGS_MAX) verb_warn(v, "The same applies to %d more topics.", count - WARNINGS_MAX);

    if (!driven || driven->synced_ago_ms < 0)
        verb_warn(v,
                  "It is not known when the link last had all topics and committed offsets of the source.");
    else if (driven->synced_ago_ms > STALE_MS)
        verb_warn(
            v,
            "Topics, partitions and committed offsets that the source got in the last %lld s may be missing.",
            (long long)(driven->synced_ago_ms / 1000));
}

void missing_warn_of_topics(struct verb *v) {
    struct work *w = &v->work;
    int count = 0;
    if (!v->named.count) warn_of_unmirrored_topics(v);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        if (!mirror_state_is_mirror(t->mirror.state) || !verb_concerns(v, t)) continue;
        int64_t lost = progress_sum(w, t).lost_records;
        if (lost > 0 && ++count <= WARNINGS_MAX)
            verb_warn(v, "'%s' lacks %lld record(s) that the source deleted before they were copied.",
                      t->topic->name, (long long)lost);
    }
    if (count > WARNINGS_MAX) verb_warn(v, "%d more topics lack such records.", count - WARNINGS_MAX);
}
