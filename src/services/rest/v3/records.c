/* Produce: one record, a stream of records with an answer for each, or a batch whose entries have names. */
#include "base/io/clock.h"
#include "base/time/date.h"
#include "kafka/wire/kerr.h"
#include "services/http/lenient.h"
#include "services/rest/produce.h"
#include "services/rest/routes.h"
#include "services/rest/serde.h"
#include "services/rest/v3/v3.h"

enum { RECORDS_MAX = 1000000, HEADERS_MAX = 1000, FOUND_MAX = 32, ENTRY_BYTES = 3 * WEB_RECORD_BYTES };

/* A key or a value, as the answer describes it. */
struct part {
    const char *type;    /* NULL: the record has none */
    const char *subject; /* NULL: it has no schema */
    int32_t id, version;
};

/* A record of the body. */
struct entry {
    const char *wrong; /* why it is invalid; NULL: it is valid */
    int code;          /* the error code for `wrong` */
    struct kstr id;    /* the id of an entry in a batch */
    struct part key, value;
};

/* What the registry has answered for a selector. */
struct found {
    struct schema_selector selector;
    bool is_key;
    int code;
    const char *why, *subject;
    struct web_choice choice;
};

struct entries {
    struct producer_record *records;
    struct entry *v;
    int n;
    struct found found[FOUND_MAX]; /* a ring: most records of a body share their schemas */
    unsigned found_n;
};

static void forget_schemas(struct entries *e) {
    for (int i = 0; i < FOUND_MAX; i++) web_schema_release(&e->found[i].choice.schema);
}

static bool is_given(const struct jvalue *x) { return !jvalue_is_absent(x); }

static bool read_id(const struct jvalue *x, int32_t *id) {
    int64_t n = 0;
    bool is_valid = lenient_is_absent(x) || (lenient_integer(x, &n) && n > 0 && n <= INT32_MAX);
    *id = is_valid ? (int32_t)n : 0;
    return is_valid;
}

/* A copy, since a record's JSON is freed before the record is written. Null without memory. */
static struct kstr keep(struct web_request *q, struct kstr text) {
    const char *copy = text.len < 0 ? NULL : arena_strndup(&q->admin.arena, text.s, (size_t)text.len);
    return copy ? (struct kstr){copy, text.len} : KSTR_NULL;
}

/* A string, or a number or boolean in its place. */
static struct kstr name_of(struct web_request *q, const struct jvalue *x) {
    struct kstr name;
    return lenient_text(x, &q->admin.arena, &name) ? name : jvalue_kstr(x);
}

static bool read_strategy(const struct jvalue *x, enum subject_strategy *strategy) {
    static const char names[][20] = {"TOPIC_NAME", "RECORD_NAME", "TOPIC_RECORD_NAME"};
    for (*strategy = BY_TOPIC; is_given(x) && *strategy <= BY_TOPIC_AND_RECORD; ++*strategy)
        if (lenient_is_name(jvalue_kstr(x), names[*strategy])) return true;
    return !is_given(x);
}

/* It is absent, or a string without NUL. */
static bool is_name(const struct jvalue *x) { return !is_given(x) || jvalue_text(x); }

/* *names_schema: it has a field that is about schemas. */
static const char *read_selector(const struct jvalue *part, struct schema_selector *w, bool *names_schema) {
    const struct jvalue *subject = jvalue_get(part, "subject"), *text = jvalue_get(part, "schema"),
                        *strategy = jvalue_get(part, "subject_name_strategy"),
                        *message = jvalue_get(part, "message");
    w->message = jvalue_text(message);
    w->subject = jvalue_text(subject);
    w->text = jvalue_kstr(text);
    if (!read_id(jvalue_get(part, "schema_id"), &w->id) ||
        !read_id(jvalue_get(part, "schema_version"), &w->version))
        return "schema_id and schema_version must be whole numbers from 1";
    if (!read_strategy(strategy, &w->strategy))
        return "subject_name_strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME";
    if (!is_name(subject) || !is_name(message) || (is_given(text) && w->text.len < 0))
        return "subject, schema and message must be strings";
    if (w->subject && is_given(strategy)) return "give only one of subject and subject_name_strategy";
    int ways = (w->id != 0) + (w->version != 0) + is_given(text);
    *names_schema = ways || w->subject || w->message || is_given(strategy);
    if (ways > 1) return "give only one of schema, schema_id and schema_version";
    if (*names_schema && w->format != FORMAT_NONE && !web_format_has_schema(w->format))
        return "the types BINARY, STRING and JSON have no schema";
    return NULL;
}

static bool is_same_selector(const struct schema_selector *a, const struct schema_selector *b) {
    return a->format == b->format && a->strategy == b->strategy && a->id == b->id &&
           a->version == b->version && kstr_equal(kstr_of(a->subject), kstr_of(b->subject)) &&
           kstr_equal(a->text, b->text) && a->is_optional == b->is_optional &&
           kstr_equal(kstr_of(a->message), kstr_of(b->message));
}

static const struct found *find_schema(struct web_request *q, struct entries *e, bool is_key,
                                       const struct schema_selector *selector) {
    struct schema_problem why;
    for (unsigned i = 0; i < e->found_n && i < FOUND_MAX; i++)
        if (e->found[i].is_key == is_key && is_same_selector(&e->found[i].selector, selector))
            return &e->found[i];
    struct found *f = &e->found[e->found_n++ % FOUND_MAX];
    web_schema_release(&f->choice.schema);
    *f = (struct found){*selector, is_key};
    f->selector.text = keep(q, selector->text);
    f->selector.subject = keep(q, kstr_of(selector->subject)).s;
    f->selector.message = keep(q, kstr_of(selector->message)).s;
    if (!is_same_selector(&f->selector, selector)) { /* there was no memory */
        f->selector.id = -1;                         /* equal to no other */
        f->code = SERDE_UNAVAILABLE;
        return f;
    }
    f->code = web_schema_for(q, q->args[1], is_key, selector, &f->choice, &why);
    if (f->code) f->why = arena_printf(&q->admin.arena, "%s", why.text);
    if (f->choice.schema.version) f->subject = keep(q, kstr_of(f->choice.schema.version->subject)).s;
    return f;
}

static const char *wrong_with(struct entry *to, int code, const char *why) {
    to->code = code;
    return why ? why : "there is no memory";
}

/* {"type":…,"data":…,"schema":…}; source: the text that was parsed. Without a type or a word about schemas,
 * the data is for the latest schema of the topic's subject, or plain JSON if there is none. */
static const char *take_data(struct web_request *q, struct entries *e, bool is_key, const struct jvalue *part,
                             struct kstr source, struct kbytes *out) {
    static const char known[] =
        "data type schema schema_id schema_version subject subject_name_strategy message";
    const struct jvalue *named = jvalue_get(part, "type");
    struct entry *to = &e->v[e->n - 1];
    struct part *produced = is_key ? &to->key : &to->value;
    struct schema_selector selector = {.format = web_format_parse(jvalue_kstr(named))};
    struct schema_problem why;
    const struct found *f = NULL;
    bool names_schema = false;
    *out = KBYTES_NULL;
    if (!is_given(part)) return NULL;
    if (!jvalue_is(part, J_OBJECT)) return "key and value must be objects with type and data";
    if (is_given(named) && selector.format == FORMAT_NONE)
        return "the type must be BINARY, STRING, JSON, AVRO, JSONSCHEMA or PROTOBUF";

    const char *wrong = v3_why_stray(q, part, known) ?: read_selector(part, &selector, &names_schema);
    if (wrong) return wrong_with(to, SERDE_BAD_REQUEST, wrong);

    selector.is_optional = selector.format == FORMAT_NONE && !names_schema;
    if (selector.format == FORMAT_NONE || web_format_has_schema(selector.format))
        f = find_schema(q, e, is_key, &selector);
    if (f && f->code) return wrong_with(to, f->code, f->why);

    enum web_format format = f ? FORMAT_JSON : (enum web_format)selector.format;
    if (f && f->choice.schema.parsed) {
        const struct web_schema *s = &f->choice.schema;
        format = (enum web_format)s->parsed->type;
        *produced =
            (struct part){.subject = f->subject, .id = s->version->id, .version = s->version->version};
    }
    produced->type = web_format_name(format);

    if (!web_encode(q, format, f ? &f->choice : NULL, &(struct web_data){source, part, "data"}, out, &why))
        return NULL;
    return wrong_with(to, SERDE_BAD_REQUEST, arena_printf(&q->admin.arena, "%s", why.text));
}

static bool read_header_value(struct web_request *q, const struct jvalue *x, struct kbytes *out) {
    struct strbuf bytes;
    *out = KBYTES_NULL;
    if (!is_given(x)) return true;

    strbuf_init(&bytes, WEB_DATA_MAX);
    if (lenient_bytes(x, &bytes) && strbuf_ok(&bytes)) {
        struct kstr kept = keep(q, (struct kstr){strbuf_str(&bytes), (int32_t)bytes.len});
        *out = (struct kbytes){(const uint8_t *)kept.s, kept.len};
    }
    strbuf_free(&bytes);
    return out->len >= 0;
}

static const char *take_headers(struct web_request *q, const struct jvalue *list, struct producer_record *r) {
    static const char wrong[] = "headers must list objects with a name, and a value in base64";
    size_t n = jvalue_count(list);
    if (jvalue_is_absent(list)) return NULL;
    if (!jvalue_is(list, J_ARRAY) || n > HEADERS_MAX) return wrong;
    r->headers = arena_calloc(&q->admin.arena, n + 1, sizeof *r->headers);
    if (!r->headers) return "there is no memory";

    for (size_t i = 0; i < n; i++) {
        const struct jvalue *h = &list->items[i];
        if (lenient_stray_member(h, "value name")) return wrong;
        struct kstr name = keep(q, name_of(q, jvalue_get(h, "name")));
        struct kbytes bytes;
        if (name.len < 0 || !read_header_value(q, jvalue_get(h, "value"), &bytes)) return wrong;
        r->headers[r->headers_n++] = (struct record_header){name.s, bytes.p, name.len, bytes.len};
    }
    return NULL;
}

static struct producer_record *add_entry(struct entries *e) {
    struct producer_record *r = &e->records[e->n++];
    *r = (struct producer_record){.partition = -1, .timestamp = clock_wall_ms()};
    return r;
}

static void take_record(struct web_request *q, const struct jvalue *object, struct kstr source,
                        struct entries *e) {
    struct entry *to = &e->v[e->n];
    int64_t n;
    struct producer_record *r = add_entry(e);
    const struct jvalue *partition = jvalue_get(object, "partition_id"), *id = jvalue_get(object, "id");
    if (is_given(id)) to->id = keep(q, name_of(q, id));
    to->code = SERDE_BAD_REQUEST;
    if (!jvalue_is(object, J_OBJECT)) { /* it would be written as a record without key and value */
        to->wrong = "a record must be a JSON object";
        return;
    }
    to->wrong = v3_why_stray(q, object, "value key headers timestamp partition_id id");
    if (!to->wrong) to->wrong = take_data(q, e, true, jvalue_get(object, "key"), source, &r->key);
    if (!to->wrong) to->wrong = take_data(q, e, false, jvalue_get(object, "value"), source, &r->value);
    if (!to->wrong) to->wrong = take_headers(q, jvalue_get(object, "headers"), r);
    if (!to->wrong && !web_read_time(q, jvalue_get(object, "timestamp"), &r->timestamp))
        to->wrong = lenient_time_refusal(jvalue_get(object, "timestamp"), &q->admin.arena);
    if (to->wrong || lenient_is_absent(partition)) return;
    if (!lenient_integer(partition, &n) || n < INT32_MIN || n > INT32_MAX)
        to->wrong = "partition_id must be a whole number";
    else if (n < 0)
        to->wrong = wrong_with(to, 404, "there is no such partition");
    else
        r->partition = (int32_t)n;
}

/* Writes the valid records; the others keep their error. metadata NULL: the cluster is asked for it. */
static bool write_entries(struct web_request *q, struct entries *e,
                          const struct metadata_response *metadata) {
    struct producer_record *good = arena_calloc(&q->admin.arena, (size_t)e->n + 1, sizeof *good);
    if (!good) return false;

    int n = 0;
    for (int i = 0; i < e->n; i++)
        if (!e->v[i].wrong) good[n++] = e->records[i];
    if (n == 0) return true;

    struct metadata_response fresh;
    bool has_topic = metadata ? v3_check_topic(q, q->args[1], metadata) : v3_metadata(q, q->args[1], &fresh);
    if (!has_topic) return false;
    web_produce(q, q->args[1], metadata ? metadata : &fresh, good, n);

    n = 0;
    for (int i = 0; i < e->n; i++)
        if (!e->v[i].wrong) e->records[i] = good[n++];
    return true;
}

/* ---- the answer ---- */

static void add_part(struct web_request *q, const char *name, const struct part *p, struct kbytes data) {
    if (!p->type) return;
    json_open_member(&q->json, name, '{');
    json_text(&q->json, "type", p->type);
    if (p->subject) {
        json_text(&q->json, "subject", p->subject);
        json_int(&q->json, "schema_id", p->id);
        json_int(&q->json, "schema_version", p->version);
    }
    json_int(&q->json, "size", data.len < 0 ? 0 : data.len);
    json_close(&q->json, '}');
}

static void add_place(struct web_request *q, struct kstr id, const struct entry *e,
                      const struct producer_record *r) {
    char time[DATE_TEXT];
    json_str(&q->json, "cluster_id", id);
    json_str(&q->json, "topic_name", q->args[1]);
    json_int(&q->json, "partition_id", r->partition);
    json_int(&q->json, "offset", r->offset);
    json_text(&q->json, "timestamp", date_utc(r->timestamp, time));
    add_part(q, "key", &e->key, r->key);
    add_part(q, "value", &e->value, r->value);
}

/* The error_code of a record that was not written. */
static int code_of(int16_t error) {
    switch (error) {
    case KERR_TOPIC_AUTHORIZATION_FAILED: return 403;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION: return 404;
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE: return 413;
    default: return producer_error_is_invalid_record(error) ? 400 : client_retriable(error) ? 50003 : 50002;
    }
}

static void add_error(struct web_request *q, const struct entry *e, const struct producer_record *r) {
    json_int(&q->json, "error_code", e->wrong ? e->code : code_of(r->error));
    if (e->wrong)
        json_text(&q->json, "message", e->wrong);
    else if (r->message.len > 0)
        json_str(&q->json, "message", r->message);
    else
        json_text(&q->json, "message", kerr_message(r->error));
}

static bool make_room(struct web_request *q, struct entries *e, int n) {
    if (!web_afford_or_refuse(q, (size_t)n * ENTRY_BYTES)) return false;
    e->records = arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof *e->records);
    e->v = arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof *e->v);
    if (e->records && e->v) return true;
    web_refuse(q, 413, 0, "too many records");
    return false;
}

/* ---- objects in a row ---- */

/* Finds where the objects of a body end, and never goes back, however the body is cut. */
struct row {
    struct kstr cluster;
    const struct metadata_response *metadata; /* NULL in a stream, which may outlive it */
    size_t seen;                              /* bytes of the object that has begun */
    int64_t depth;
    bool in_text, escaped;
    bool has_answered;
};

/* The length of the object at the start of `text`; 0: its end has not come yet; -1: it cannot be one. */
static ssize_t scan(struct row *s, const char *text, size_t n) {
    if (*text != '{') return -1;
    while (s->seen < n) {
        char c = text[s->seen++];
        if (s->in_text) {
            if (c == '\n') return -1; /* a quote is missing: its sender would wait in vain */
            s->in_text = s->escaped || c != '"';
            s->escaped = !s->escaped && c == '\\';
            continue;
        }
        s->in_text = c == '"';
        s->depth += (c == '{') - (c == '}');
        if (s->depth) continue;
        n = s->seen;
        s->seen = 0;
        return (ssize_t)n;
    }
    return 0;
}

static size_t skip_blanks(const struct web_request *q, size_t at) {
    /* Each file that is sent as a stream may begin with a byte order mark. */
    for (;; at += 3) {
        at += strspn(q->body.s + at, " \t\r\n");
        if (strncmp(q->body.s + at, "\xef\xbb\xbf", 3) != 0) return at;
    }
}

/* How many complete objects the body begins with. */
static int count_objects(const struct web_request *q, struct row s) {
    int count = 0;
    for (size_t at = skip_blanks(q, 0); count < RECORDS_MAX; count++) {
        ssize_t n = scan(&s, q->body.s + at, (size_t)q->body.len - at);
        if (n <= 0) break;
        at = skip_blanks(q, at + (size_t)n);
    }
    return count;
}

/* Only one record at a time is parsed. One that the budget has no room for gets an error of its own. Returns
 * why it is not JSON, or NULL. */
static const char *take_object(struct web_request *q, struct kstr text, struct entries *e) {
    size_t bytes = budget_estimate(text);
    int err = web_afford(q, bytes);
    if (err) {
        e->v[e->n] = (struct entry){budget_why(err), web_afford_status(err)};
        add_entry(e);
        return NULL;
    }

    char why[JVALUE_WHY];
    const struct jvalue *object = lenient_parse(text, false, &q->body_arena, why);
    bool is_json = object != NULL;
    if (is_json) take_record(q, object, text, e);
    arena_reset(&q->body_arena);
    web_give_back(q, bytes);
    return is_json ? NULL : arena_printf(&q->admin.arena, "the rest is not JSON: %s", why) ?: "not JSON";
}

/* Takes the complete objects of the body, and sets q->taken. Returns why the rest is of no use, or NULL. */
static const char *take_objects(struct web_request *q, struct row *s, struct entries *e) {
    for (;;) {
        q->taken = skip_blanks(q, q->taken);
        const char *at = q->body.s + q->taken;
        if (q->taken == (size_t)q->body.len) return NULL;
        ssize_t n = scan(s, at, (size_t)q->body.len - q->taken);
        if (n < 0) return *at == '{' ? "a string does not end on its line" : "a record must be a JSON object";
        if (!n) return q->body_goes_on ? NULL : "the last record is not complete";
        if (e->n == RECORDS_MAX) return "there are too many records; send them with chunked encoding";
        const char *broken = take_object(q, (struct kstr){at, (int32_t)n}, e);
        if (broken) return broken;
        q->taken += (size_t)n;
    }
}

static void add_line(struct web_request *q, struct kstr cluster, const struct entry *e,
                     const struct producer_record *r) {
    q->json.comma = false;
    json_open(&q->json, '{');
    if (e->wrong || r->error) {
        add_error(q, e, r);
    } else {
        json_int(&q->json, "error_code", 200);
        add_place(q, cluster, e, r);
    }
    json_close(&q->json, '}');
    strbuf_adds(&q->json.out, "\r\n");
}

static void add_last_line(struct web_request *q, const char *why) {
    q->json.comma = false;
    json_open(&q->json, '{');
    json_int(&q->json, "error_code", 400);
    json_text(&q->json, "message", why);
    json_close(&q->json, '}');
    strbuf_adds(&q->json.out, "\r\n");
}

/* In the middle of a stream the request's refusal is the line of each record, and the stream continues. */
static void repeat_refusal(struct web_request *q, int n) {
    const char *line = arena_printf(&q->admin.arena, "%s\r\n", strbuf_str(&q->json.out));
    strbuf_reset(&q->json.out);
    for (int i = 0; i < n && line; i++) strbuf_adds(&q->json.out, line);
    q->status = 200;
}

/* Writes the records that have come, and answers with a line for each. */
static bool produce_more(struct web_request *q) {
    struct row *s = q->state;
    struct entries e = {0};
    if (!make_room(q, &e, count_objects(q, *s))) return false;
    const char *broken = take_objects(q, s, &e);
    forget_schemas(&e);
    if (!e.n && !s->has_answered && (broken || !q->body_goes_on)) {
        web_refuse(q, 400, 400, "%s", broken ? broken : "there is no record in the body");
    } else if (write_entries(q, &e, s->metadata)) {
        for (int i = 0; i < e.n; i++) add_line(q, s->cluster, &e.v[i], &e.records[i]);
    } else if (s->has_answered) {
        repeat_refusal(q, e.n);
        q->more = produce_more;
    }
    if (broken && q->status == 200) add_last_line(q, broken);
    s->has_answered |= e.n > 0;
    web_forget_body(q);
    return !broken && q->status == 200;
}

/* The objects of the body, one after another; blanks between them are allowed. */
void v3_produce(struct web_request *q) {
    struct row *s = q->state = arena_calloc(&q->admin.arena, 1, sizeof *s);
    struct metadata_response metadata;
    if (!v3_cluster_and_topic(q, q->args[1], &metadata) || !v3_may_change(q, q->args[1])) return;

    s->cluster = metadata.cluster_id;
    if (q->body_goes_on) {
        if (v3_check_topic(q, q->args[1], &metadata)) q->more = produce_more;
        return;
    }
    s->metadata = &metadata;
    produce_more(q);
    s->metadata = NULL;
}

/* {"entries":[{"id":…, …},…]} */
static void produce_batch(struct web_request *q) {
    struct entries e = {0};
    struct metadata_response metadata;
    const struct jvalue *body = web_records_body(q), *list = NULL;
    if (!body || !web_member_list(q, body, "entries", &list) ||
        !v3_cluster_and_topic(q, q->args[1], &metadata) || !v3_may_change(q, q->args[1]) ||
        !make_room(q, &e, (int)jvalue_count(list)))
        return;

    for (size_t i = 0; i < jvalue_count(list); i++) take_record(q, &list->items[i], q->body, &e);
    forget_schemas(&e);
    if (!e.n) {
        web_refuse(q, 400, 400, "entries is missing or empty");
        return;
    }
    if (!write_entries(q, &e, &metadata)) return;
    q->status = 207;
    json_open(&q->json, '{');
    for (int failures = 0; failures < 2; failures++) {
        json_open_member(&q->json, failures ? "failures" : "successes", '[');
        for (int k = 0; k < e.n; k++) {
            bool failed = e.v[k].wrong || e.records[k].error;
            if (failed != failures) continue;
            json_open(&q->json, '{');
            json_str(&q->json, "id", e.v[k].id);
            if (failed)
                add_error(q, &e.v[k], &e.records[k]);
            else
                add_place(q, metadata.cluster_id, &e.v[k], &e.records[k]);
            json_close(&q->json, '}');
        }
        json_close(&q->json, ']');
    }
    json_close(&q->json, '}');
}

void v3_produce_batch(struct web_request *q) {
    produce_batch(q);
    web_forget_body(q);
}
