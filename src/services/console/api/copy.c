/* POST /api/topics/T/copy and /replay: writes the records that the query finds (message_query.h) to another
 * topic, or each dead letter to the topic that it came from. docs/reference/data/messages.md describes body
 * and answer.
 *
 * A request does one portion: it reads, finds each record's target, and then writes. The caller repeats it
 * with the answer's `after` and `before` until `done`.
 *
 *   1. A request that is refused has written nothing. Otherwise the answer accounts for each record read.
 *   2. The first answer fixes `before`, so a record that comes back during a replay is not read again.
 *   3. Without "execute" it does all the same, except that it writes nothing.
 *   4. A replay writes only to topics that the caller has named, because anybody can forge a header.
 *   5. A letter is recorded as replayed (replayed.h) only once its target is known to have stored it. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/match.h"
#include "client/admin/access/hidden.h"
#include "client/admin/links.h"
#include "client/diagnosis/held_back.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "services/console/api/dead_letter.h"
#include "services/console/api/message_query.h"
#include "services/console/api/read_back.h"
#include "services/console/api/replayed.h"
#include "services/console/routes.h"
#include "services/rest/produce.h"

enum {
    PORTION_BYTES = 1 << 20, /* no further step of the search begins after so many */
    PORTION_MS = 1000,
};

enum skip {
    NOT_SKIPPED,
    SKIP_NO_ORIGIN,
    SKIP_NO_CONTENT,
    SKIP_REPLAYED,
    SKIP_RETURNED,
    SKIP_OTHER_TOPIC,
    SKIPS
};

/* What shows that a topic has stored a record. */
enum proof { PROOF_NONE, PROOF_ACKNOWLEDGEMENT, PROOF_READ_BACK };

/* A topic that records go to. */
struct destination {
    struct kstr topic;
    struct metadata_response metadata;
    const char *problem; /* why nothing can be written to it, or NULL */
    struct producer_record *records;
    int records_n;
    enum proof proof; /* in a replay */
    bool *is_stored;  /* for each record, by that proof */
    struct destination *next;
};

/* A record that was read. */
struct item {
    int32_t partition, leader_epoch;
    struct record record;
    struct dead_letter letter;       /* in a replay */
    struct destination *destination; /* NULL: it is skipped */
    int index;                       /* in the destination's records */
};

struct copy {
    struct web_request *q;
    bool is_replay;

    /* the body */
    struct kstr to, label, before;
    const struct jvalue *topics; /* that a replay may write to; NULL: a preview of all */
    bool keeps_partitions, keeps_timestamps, includes_returned, includes_replayed, executes;

    struct message_query query;
    struct search *search;
    bool is_done;
    struct strbuf packed; /* the records, as pack_record writes them */

    /* in the request's arena */
    struct item *items;
    int items_n;
    struct destination *destinations;
    int skipped[SKIPS];
    struct replayed replayed;
    const char *replays_elsewhere;     /* why another cluster may know of replays, or NULL */
    int repeated;                      /* letters that another replay has written at the same time */
    const char *unproven;              /* why some written letters cannot be recorded as replayed, or NULL */
    struct replayed_range *confirmed;  /* has room for each item */
    const struct held_back *held_back; /* by open transactions, when `before` was fixed; or NULL */
};

/* Functions that return false or NULL have set an error answer. */

static void *allocate(struct copy *copy, size_t n, size_t size) {
    if (!web_afford_or_refuse(copy->q, n * size)) return NULL;

    void *memory = arena_calloc(&copy->q->admin.arena, n + 1, size);
    if (!memory) web_refuse(copy->q, 413, 0, "the records take too much memory");
    return memory;
}

/* ---- the request ---- */

/* A filter that is misspelled, repeated or in the wrong place would copy more than was meant. */
static bool check_names(struct web_request *q, const struct jvalue *body) {
    static const char *const parameters[] = {"from",  "since",       "until",         "now",  "partition",
                                             "key",   "key_base64",  "value",         "find", "header",
                                             "where", "key_decoder", "value_decoder", NULL};
    static const char *const members[] = {"to",
                                          "execute",
                                          "label",
                                          "after",
                                          "before",
                                          "keep_partitions",
                                          "keep_timestamps",
                                          "include_returned",
                                          "include_replayed",
                                          "topics",
                                          NULL};

    for (int i = 0; i < q->target.query_n; i++) {
        struct kstr name = q->target.query[i].name;
        if (target_value(&q->target, name.s).s != q->target.query[i].value.s) {
            web_refuse(q, 400, 0, "the query has %s twice; combine conditions in where, with AND", name.s);
            return false;
        }
        if (names_have(parameters, name)) continue;
        web_refuse(q, 400, 0, "the query cannot have %s; choose the records by filters and times", name.s);
        return false;
    }

    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(body, i)); i++) {
        if (names_have(members, kstr_of(member->name.text))) continue;
        web_refuse(q, 400, 0, "the body cannot have \"%.60s\"; filters go into the query", member->name.text);
        return false;
    }
    return true;
}

static bool read_topics(struct copy *copy, const struct jvalue *topics) {
    if (jvalue_is_absent(topics) && !(copy->is_replay && copy->executes)) return true;

    bool are_names = jvalue_count(topics) > 0;
    for (uint32_t i = 0; i < jvalue_count(topics); i++) are_names &= jvalue_is(&topics->items[i], J_STRING);

    if (!copy->is_replay)
        web_refuse(copy->q, 400, 0, "\"topics\" is for a replay; a copy has one target, in \"to\"");
    else if (!are_names)
        web_refuse(copy->q, 400, 0,
                   "list the topics that the replay may write to, like \"topics\": [\"orders\"]; "
                   "a preview without it shows which ones the records name");
    copy->topics = topics;
    return copy->q->status == 200;
}

static bool read_body(struct copy *copy) {
    struct web_request *q = copy->q;
    struct search_options *o = &copy->query.options;
    const struct jvalue *body = web_body(q);
    struct kstr after = KSTR_NULL;

    if (!body || !check_names(q, body) || !web_member_text(q, body, "to", &copy->to) ||
        !web_member_text(q, body, "label", &copy->label) || !web_member_long_text(q, body, "after", &after) ||
        !web_member_long_text(q, body, "before", &copy->before) ||
        !web_member_bool(q, body, "keep_partitions", &copy->keeps_partitions) ||
        !web_member_bool(q, body, "keep_timestamps", &copy->keeps_timestamps) ||
        !web_member_bool(q, body, "include_returned", &copy->includes_returned) ||
        !web_member_bool(q, body, "include_replayed", &copy->includes_replayed) ||
        !web_member_bool(q, body, "execute", &copy->executes) ||
        !message_query_parse_position(q, after, &o->after) ||
        !message_query_parse_position(q, copy->before, &o->before))
        return false;

    if (copy->is_replay && copy->to.len >= 0)
        web_refuse(q, 400, 0, "a replay goes to where each record came from: leave out \"to\", or copy");
    else if (!copy->is_replay && copy->to.len <= 0)
        web_refuse(q, 400, 0, "name the topic to copy to in \"to\"");
    else if (after.len >= 0 && copy->before.len < 0)
        web_refuse(q, 400, 0, "\"after\" needs \"before\": pass on both from the last answer");
    return q->status == 200 && (!copy->executes || web_may_change(q)) &&
           read_topics(copy, jvalue_get(body, "topics"));
}

/* ---- reading ---- */

/* A record's bytes last only for this call. They follow its struct, whose pointers unpack_records renews. */
static void pack_record(void *ctx, struct strbuf *to, int32_t partition, const struct record *r) {
    const struct message_query *query = ctx;
    struct item item = {.partition = partition, .leader_epoch = query->leader_epoch, .record = *r};

    strbuf_add(to, &item, sizeof item);
    if (r->key) strbuf_add(to, r->key, (size_t)r->key_len);
    if (r->value) strbuf_add(to, r->value, (size_t)r->value_len);
    if (r->headers_len) strbuf_add(to, r->headers, r->headers_len);
}

static bool unpack_records(struct copy *copy) {
    copy->items_n = (int)search_report(copy->search).shown;
    copy->items = allocate(copy, (size_t)copy->items_n, sizeof *copy->items);
    if (!copy->items) return false;

    const uint8_t *at = (const uint8_t *)strbuf_str(&copy->packed);
    for (int i = 0; i < copy->items_n; i++) {
        struct record *r = &copy->items[i].record;
        memcpy(&copy->items[i], at, sizeof(struct item));
        at += sizeof(struct item);

        if (r->key) {
            r->key = at;
            at += r->key_len;
        }
        if (r->value) {
            r->value = at;
            at += r->value_len;
        }
        r->headers = at;
        at += r->headers_len;
    }
    return true;
}

static bool begin_search(struct copy *copy) {
    struct search_options *o = &copy->query.options;
    if (o->from == SEARCH_END) o->from = SEARCH_START;
    o->limit = INT64_MAX;
    o->resumable = true;
    o->format = pack_record;

    if (copy->before.len < 0)
        copy->held_back = held_back_ask(&copy->q->admin, copy->q->args[0].s, o->partition);
    copy->search = search_begin(&copy->q->admin, copy->query.topic, o);
    if (!copy->search) return false;

    int at = 0;
    int32_t missing = search_next_missing(copy->search, &at);
    const char *unconfirmed = search_report(copy->search).unconfirmed;
    if (missing >= 0)
        web_refuse(copy->q, 503, 0, "partition %d cannot be read now: its leader does not answer", missing);
    else if (unconfirmed)
        web_refuse(copy->q, 503, 0, "%s", unconfirmed);
    return missing < 0 && !unconfirmed;
}

static bool read_portion(struct copy *copy) {
    struct web_request *q = copy->q;
    int64_t deadline_ms = clock_mono_ms() + PORTION_MS;
    enum search_state state;

    do {
        state = search_step(copy->search, &copy->packed);
    } while (state == SEARCH_GOES_ON && copy->packed.len < PORTION_BYTES && clock_mono_ms() < deadline_ms);
    if (state == SEARCH_FAILED) return false;

    struct search_report report = search_report(copy->search);
    copy->is_done = !report.left;
    if (state == SEARCH_BROKEN)
        web_refuse_kafka(q, q->args[0].s, report.error, KSTR_NULL);
    else if (state == SEARCH_WAITS)
        web_refuse(q, 503, 0, "a leader of %s has moved or does not answer; try again", q->args[0].s);
    else if (copy->query.is_crowded || !strbuf_ok(&copy->packed))
        web_refuse(q, 503, 0, "%s", budget_why(OE_NOMEM));
    return q->status == 200 && web_afford_or_refuse(q, copy->packed.len) && unpack_records(copy);
}

/* ---- where records go ---- */

/* Anybody who may write a dead letter can name any topic in it, so internal topics are never written. */
static const char *find_problem(const struct copy *copy, const struct destination *to) {
    if (kstr_equal(to->topic, copy->q->args[0])) return "the records are already in this topic";
    if (internal_topic_holds(to->topic.s, to->topic.len)) return "the topic is internal";

    const struct metadata_response_metadata_response_topic *topic = to->metadata.topics;
    if (to->metadata.topics_n != 1 || topic->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION)
        return "the topic does not exist; create it first";
    if (topic->error_code == KERR_INVALID_TOPIC_EXCEPTION) return "that is not a valid name for a topic";

    /* Before Kafka 2.3 the operations are not reported, and are negative. */
    int32_t operations = topic->topic_authorized_operations;
    bool lacks_write = !topic->error_code && operations >= 0 && !(operations & 1 << ACL_WRITE);
    if (lacks_write || topic->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
        return "you need the Write permission on the topic";
    if (topic->error_code) return kerr_message(topic->error_code);

    int32_t highest = copy->query.options.partition;
    if (highest < 0) highest = copy->query.topic->partitions_n - 1;
    if (!copy->is_replay && copy->keeps_partitions && highest >= topic->partitions_n)
        return "the topic has too few partitions for the records to keep theirs";
    return NULL;
}

/* Asks the cluster about each topic once. */
static struct destination *find_destination(struct copy *copy, struct kstr topic) {
    struct destination **link = &copy->destinations;
    for (; *link; link = &(*link)->next)
        if (kstr_equal((*link)->topic, topic)) return *link;

    struct metadata_request_metadata_request_topic one = {.name = topic};
    struct metadata_request request = {.topics = &one,
                                       .topics_n = 1,
                                       .allow_auto_topic_creation = false,
                                       .include_topic_authorized_operations = true};
    struct destination *to = allocate(copy, 1, sizeof *to);
    if (!to || !web_call_any(copy->q, API_METADATA, &request, &to->metadata)) return NULL;

    to->topic = topic;
    to->problem = find_problem(copy, to);
    return *link = to;
}

static bool is_chosen(const struct copy *copy, struct kstr topic) {
    for (uint32_t i = 0; i < jvalue_count(copy->topics); i++)
        if (kstr_equal(jvalue_kstr(jvalue_item(copy->topics, i)), topic)) return true;
    return !copy->topics;
}

/* false also if the user may not describe the cluster. */
static bool has_been_mirror(struct copy *copy) {
    struct admin *a = &copy->q->admin;
    struct describe_links_response answer;
    if (hidden_on_cluster(a, ACL_DESCRIBE) || links_ask(a, NULL, false, &answer)) return false;

    for (int32_t i = 0; i < answer.links_n; i++)
        for (int32_t t = 0; t < answer.links[i].topics_n; t++)
            if (kstr_equal(answer.links[i].topics[t].name, copy->query.topic->name)) return true;
    return false;
}

/* A passing failure must not turn "those not yet replayed" into "all". */
static bool load_replayed(struct copy *copy) {
    replayed_load(&copy->replayed, copy->q, &copy->query.topic->topic_id);
    if (!copy->replayed.ranges_n && has_been_mirror(copy))
        copy->replays_elsewhere = "a link has copied this topic, but not the list of its replays";

    if (copy->replayed.has_failed && !copy->includes_replayed) {
        web_refuse(copy->q, 503, 0,
                   "earlier replays cannot be looked up (%s); try again, or include the letters that were "
                   "already replayed",
                   copy->replayed.unreadable);
        return false;
    }

    copy->confirmed = allocate(copy, (size_t)copy->items_n, sizeof *copy->confirmed);
    return copy->confirmed != NULL;
}

static struct replayed_range range_of(const struct item *item) {
    return (struct replayed_range){.partition = item->partition,
                                   .leader_epoch = item->leader_epoch,
                                   .first = item->record.offset,
                                   .last = item->record.offset,
                                   .newest_ms = item->record.timestamp};
}

static enum skip read_letter(const struct copy *copy, struct item *item) {
    if (!dead_letter_read(&item->record, &item->letter)) return SKIP_NO_ORIGIN;
    if (item->letter.lacks_content) return SKIP_NO_CONTENT;
    if (!copy->includes_replayed && replayed_has(&copy->replayed, range_of(item))) return SKIP_REPLAYED;
    if (item->letter.has_returned && !copy->includes_returned) return SKIP_RETURNED;
    return is_chosen(copy, item->letter.topic) ? NOT_SKIPPED : SKIP_OTHER_TOPIC;
}

static bool route_records(struct copy *copy) {
    if (!copy->is_replay) {
        const struct destination *to = find_destination(copy, copy->to);
        if (to && to->problem)
            web_refuse(copy->q, 400, 0, "%.*s: %s", to->topic.len, to->topic.s, to->problem);
        if (!to || to->problem) return false;
    }

    for (struct item *item = copy->items; item < copy->items + copy->items_n; item++) {
        enum skip skip = copy->is_replay ? read_letter(copy, item) : NOT_SKIPPED;
        copy->skipped[skip]++;
        if (skip != NOT_SKIPPED) continue;

        item->destination = find_destination(copy, copy->is_replay ? item->letter.topic : copy->to);
        if (!item->destination) return false;
        item->index = item->destination->records_n++;
    }
    return true;
}

/* ---- writing ---- */

static bool prepare_record(struct copy *copy, const struct item *item, int64_t now_ms) {
    const struct record *r = &item->record;
    const struct destination *to = item->destination;
    struct producer_record *out = &to->records[item->index];
    if (to->problem) {
        *out = (struct producer_record){.error = KERR_INVALID_REQUEST, .message = kstr_of(to->problem)};
        return true;
    }

    int32_t partition = copy->is_replay ? item->letter.partition : item->partition;
    int64_t timestamp = copy->is_replay ? item->letter.timestamp : r->timestamp;
    *out = (struct producer_record){
        .key = {r->key, r->key_len},
        .value = {r->value, r->value_len},
        .headers = allocate(copy, (size_t)r->header_count + copy->is_replay, sizeof *out->headers),
        .partition = copy->keeps_partitions && partition < to->metadata.topics->partitions_n ? partition : -1,
        .timestamp = copy->keeps_timestamps && timestamp >= 0 ? timestamp : now_ms,
    };
    if (!out->headers) return false;

    const uint8_t *at = r->headers;
    struct record_header h;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (!copy->is_replay || !dead_letter_owns_header(&item->letter, &h))
            out->headers[out->headers_n++] = h;

    struct kstr mark = KSTR(DEAD_LETTER_REPLAY_HEADER);
    if (copy->is_replay)
        out->headers[out->headers_n++] =
            (struct record_header){mark.s, copy->label.s, mark.len, copy->label.len};
    return true;
}

static bool write_portion(struct copy *copy) {
    int64_t now_ms = clock_wall_ms();

    for (struct destination *to = copy->destinations; to; to = to->next) {
        to->records = allocate(copy, (size_t)to->records_n, sizeof *to->records);
        if (!to->records) return false;
    }
    for (int i = 0; i < copy->items_n; i++)
        if (copy->items[i].destination && !prepare_record(copy, &copy->items[i], now_ms)) return false;

    /* From here on, the request must not be refused (1). */
    for (struct destination *to = copy->destinations; to; to = to->next)
        if (!to->problem && to->records_n)
            web_produce(copy->q, to->topic, &to->metadata, to->records, to->records_n);
    return true;
}

/* ---- recording a replay ---- */

/* Before anything is written, so that a preview can warn. */
static bool choose_proofs(struct copy *copy) {
    struct admin *a = &copy->q->admin;

    for (struct destination *to = copy->destinations; to; to = to->next) {
        to->is_stored = allocate(copy, (size_t)to->records_n, sizeof *to->is_stored);
        if (!to->is_stored) return false;
        if (to->problem || copy->replayed.unwritable) continue;

        if (!read_back_is_needed(a, to->metadata.topics))
            to->proof = PROOF_ACKNOWLEDGEMENT;
        else if (to->metadata.topics->topic_authorized_operations & 1 << ACL_READ)
            to->proof = PROOF_READ_BACK;
        else
            copy->unproven =
                arena_printf(&a->arena, "you need the Read permission on %.*s, to check that they arrive",
                             to->topic.len, to->topic.s);
    }
    return true;
}

static void find_stored(struct copy *copy, struct destination *to) {
    if (to->proof == PROOF_ACKNOWLEDGEMENT)
        for (int i = 0; i < to->records_n; i++) to->is_stored[i] = !to->records[i].error;

    if (to->proof == PROOF_READ_BACK &&
        !read_back(&copy->q->admin, to->metadata.topics, to->records, to->records_n, to->is_stored))
        copy->unproven =
            "some could not be read back from their topic, perhaps because a transaction is open";
}

/* A search that is narrowed by time does not tell it. */
static int64_t known_log_start(const void *ctx, int32_t partition) {
    const struct copy *copy = ctx;
    const struct search_options *o = &copy->query.options;
    if (o->since_ms || o->from != SEARCH_START) return 0;

    struct search_span span = search_span(copy->search, partition);
    return span.first < span.end ? span.first : 0; /* nor does a partition that was left out */
}

static void count_repeated(struct copy *copy) {
    struct replayed others;
    replayed_load_others(&others, &copy->replayed);

    for (const struct item *item = copy->items; item < copy->items + copy->items_n; item++)
        if (item->destination && item->destination->is_stored[item->index])
            copy->repeated +=
                replayed_has(&others, range_of(item)) && !replayed_has(&copy->replayed, range_of(item));
}

static void save_replayed(struct copy *copy) {
    for (struct destination *to = copy->destinations; to; to = to->next) find_stored(copy, to);

    int n = 0;
    for (const struct item *item = copy->items; item < copy->items + copy->items_n; item++)
        if (item->destination && item->destination->is_stored[item->index])
            copy->confirmed[n++] = range_of(item);
    replayed_save(&copy->replayed, copy->confirmed, n, known_log_start, copy);
    if (n) count_repeated(copy);
}

/* ---- the answer ---- */

/* NULL: the record was written, or was not meant to be. */
static const struct producer_record *failure_of(const struct item *item) {
    if (!item->destination || !item->destination->records) return NULL;

    const struct producer_record *result = &item->destination->records[item->index];
    return result->error ? result : NULL;
}

static bool failed_alike(const struct item *a, const struct item *b) {
    const struct producer_record *x = failure_of(a), *y = failure_of(b);
    return x && y && a->partition == b->partition && a->destination == b->destination &&
           x->error == y->error && x->is_in_doubt == y->is_in_doubt;
}

/* Neighbours that have failed alike share an entry. Offsets are strings: JavaScript's numbers end at 2^53. */
static void add_failures(struct json *j, const struct copy *copy) {
    json_open_member(j, "failed", '[');
    for (int i = 0; i < copy->items_n; i++) {
        const struct item *first = &copy->items[i];
        const struct producer_record *failure = failure_of(first);
        if (!failure) continue;

        while (i + 1 < copy->items_n && failed_alike(first, &copy->items[i + 1])) i++;
        const struct item *last = &copy->items[i];

        json_open(j, '{');
        json_int(j, "partition", first->partition);
        strbuf_addf(json_begin_value(j, "first"), "\"%" PRId64 "\"", first->record.offset);
        strbuf_addf(json_begin_value(j, "last"), "\"%" PRId64 "\"", last->record.offset);
        json_int(j, "records", last - first + 1);
        json_str(j, "topic", first->destination->topic);
        json_bool(j, "in_doubt", failure->is_in_doubt);
        json_str(j, "message",
                 failure->message.len > 0 ? failure->message : kstr_of(kerr_message(failure->error)));
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void add_destinations(struct json *j, const struct copy *copy) {
    json_open_member(j, "topics", '[');
    for (const struct destination *to = copy->destinations; to; to = to->next) {
        int written = 0;
        for (int i = 0; to->records && i < to->records_n; i++) written += !to->records[i].error;

        json_open(j, '{');
        json_str(j, "topic", to->topic);
        json_int(j, "records", to->records_n);
        json_int(j, "written", written);
        json_text(j, "problem", to->problem);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void add_answer(struct json *j, const struct copy *copy) {
    json_open(j, '{');
    add_destinations(j, copy);
    add_failures(j, copy);
    json_int(j, "no_origin", copy->skipped[SKIP_NO_ORIGIN]);
    json_int(j, "no_content", copy->skipped[SKIP_NO_CONTENT]);
    json_int(j, "replayed", copy->skipped[SKIP_REPLAYED]);
    json_int(j, "repeated", copy->repeated);
    json_int(j, "returned", copy->skipped[SKIP_RETURNED]);
    json_int(j, "other_topics", copy->skipped[SKIP_OTHER_TOPIC]);
    json_bool(j, "damaged", search_report(copy->search).unreadable);
    if (copy->held_back) json_text(j, "held_back", held_back_sentence(&copy->q->admin, copy->held_back));
    json_text(j, "replays_unknown", copy->replayed.unreadable ?: copy->replays_elsewhere);
    json_text(j, "not_recorded", copy->replayed.unwritable ? copy->replayed.unwritable : copy->unproven);

    json_bool(j, "done", copy->is_done);
    json_int(j, "now", copy->query.now_ms);
    message_query_add_position(j, "start", &copy->query, copy->search, EDGE_FROM);
    message_query_add_position(j, "after", &copy->query, copy->search, EDGE_TO);
    if (copy->before.len >= 0)
        json_str(j, "before", copy->before);
    else
        message_query_add_position(j, "before", &copy->query, copy->search, EDGE_END);
    json_close(j, '}');
}

static void copy_portion(struct web_request *q, bool is_replay) {
    struct copy copy = {.q = q,
                        .is_replay = is_replay,
                        .to = KSTR_NULL,
                        .label = q->args[0],
                        .before = KSTR_NULL,
                        .keeps_partitions = is_replay};
    strbuf_init(&copy.packed, INT32_MAX);

    if (!message_query_read(&copy.query, q) || !read_body(&copy)) goto out;
    if (!begin_search(&copy) || !read_portion(&copy)) goto out;
    if (is_replay && !load_replayed(&copy)) goto out;
    if (!route_records(&copy)) goto out;
    if (is_replay && !choose_proofs(&copy)) goto out;
    if (copy.executes && !write_portion(&copy)) goto out;
    if (copy.executes && is_replay) save_replayed(&copy);
    add_answer(&q->json, &copy);

out:
    search_end(copy.search);
    message_query_free(&copy.query);
    strbuf_free(&copy.packed);
    web_forget_body(q);
}

void api_copy_messages(struct web_request *q) { copy_portion(q, false); }

void api_replay_messages(struct web_request *q) { copy_portion(q, true); }
