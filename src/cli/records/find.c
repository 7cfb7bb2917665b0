/* ottla find: records by key, value, header or a condition, the newest first (client/scan/search.h). Records
 * go to stdout; progress, and what the result does not show, to stderr. Keys and values that have a schema
 * are searched and shown as JSON. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/io/clock.h"
#include "base/time/date.h"
#include "base/vec.h"
#include "cli/admin.h"
#include "cli/output.h"
#include "cli/records/consume_print.h"
#include "cli/records/kafka.h"
#include "cli/text.h"
#include "client/diagnosis/held_back.h"
#include "client/fetch/fetch.h"
#include "client/scan/search.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_MS = 200, KEY_MOST = 1 << 20, STOPPED = 128 + SIGINT };

struct finder {
    struct cli *c;
    struct filter on_bytes, on_text;   /* the conditions before and after decoding */
    struct record_schemas *schemas;    /* NULL: nothing is decoded */
    bool insists;                      /* on decoding: without the registry it ends */
    VEC(struct record_header) headers; /* the current record's headers */
};

/* ---- a record ---- */

/* Valid until the next call. */
static struct consumed open_record(struct finder *f, int32_t partition, const struct record *r) {
    const uint8_t *at = r->headers;
    struct record_header h;

    f->headers.n = 0;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        vec_push(&f->headers, h);
    return (struct consumed){f->c->args[0],        partition, *r, f->headers.at, (size_t)f->headers.n,
                             .schemas = f->schemas};
}

static struct record readable(const struct consumed *c, bool with_key) {
    struct record r = c->record;
    struct kbytes key = with_key ? consume_readable(c, true) : KBYTES_NULL,
                  value = consume_readable(c, false);
    r.key = key.p;
    r.key_len = key.len;
    r.value = value.p;
    r.value_len = value.len;
    return r;
}

static bool fits(void *ctx, int32_t partition, const struct record *r) {
    struct finder *f = ctx;
    if (!filter_fits(&f->on_bytes, partition, r)) return false;
    if (!filter_is_set(&f->on_text)) return true;
    struct consumed c = open_record(f, partition, r);
    struct record text = readable(&c, f->on_text.text.len > 0 || f->on_text.where);
    return filter_fits(&f->on_text, partition, &text);
}

/* Control characters, and bytes that are no text, become escapes: a record cannot steer the terminal. */
static void add_plain(struct strbuf *to, const void *bytes, int32_t n) {
    const uint8_t *p = bytes;
    bool is_text = charset_is_utf8(p, (size_t)n);
    for (int32_t i = 0; i < n; i++) {
        bool is_c1 = (p[i] == 0xc2 && i + 1 < n && p[i + 1] < 0xa0) || (i && p[i - 1] == 0xc2 && p[i] < 0xa0);
        if (p[i] == '\n' || p[i] == '\t')
            strbuf_adds(to, p[i] == '\n' ? "\\n" : "\\t");
        else if (p[i] < 0x20 || p[i] == 0x7f || (p[i] >= 0x80 && (is_c1 || !is_text)))
            strbuf_addf(to, "\\x%02x", p[i]);
        else
            strbuf_add(to, p + i, 1);
    }
}

static void add_field(struct strbuf *to, const char *label, const void *bytes, int32_t n, const char *null) {
    strbuf_adds(to, label);
    if (bytes)
        add_plain(to, bytes, n);
    else
        strbuf_adds(to, null);
}

static void format_record(void *ctx, struct strbuf *to, int32_t partition, const struct record *r) {
    struct finder *f = ctx;
    struct consumed c = open_record(f, partition, r);
    char time[DATE_TEXT];
    if (f->c->json) {
        if (!f->insists) c.schemas = NULL; /* as in `consume`: scripts read this form */
        consume_print_json(to, &c);
    } else {
        const struct record_header *h = c.headers;
        struct record text = readable(&c, true);
        strbuf_addf(to, "%s  partition %d  offset %lld", date_utc(r->timestamp, time), partition,
                    (long long)r->offset);
        add_field(to, "\n  key     ", text.key, text.key_len, "(none)");
        for (size_t i = 0; i < c.headers_n; i++) {
            add_field(to, "\n  header  ", h[i].key, h[i].key_len, "");
            add_field(to, "=", h[i].value, h[i].value_len, "(null)");
        }
        add_field(to, r->value ? "\n  value   " : "\n  ", text.value, text.value_len,
                  r->key ? "tombstone: the key was deleted" : "no value");
    }
    strbuf_adds(to, "\n");
}

/* ---- the search ---- */

static const char *why_slow(const struct search_report *r) {
    return r->not_offered ? " (this broker has no key index)" : r->scanned ? " (not indexed yet)" : "";
}

static enum search_state run(const struct finder *f, struct search *s) {
    struct progress progress;
    struct strbuf out;
    enum search_state state = SEARCH_GOES_ON;
    progress_init(&progress);
    strbuf_init(&out, SIZE_MAX);
    kafka_catch_signals();
    while (state <= SEARCH_WAITS && !kafka_interrupted() && !ferror(stdout)) {
        if (state == SEARCH_WAITS) clock_sleep_ms(PAUSE_MS);
        state = search_step(s, &out);
        if (f->insists && record_schemas_has_failed(f->schemas)) {
            state = SEARCH_FAILED;
        } else if (out.len) {
            progress_end(&progress);
            fwrite(out.s, 1, out.len, stdout);
            fflush(stdout);
            strbuf_reset(&out);
        }
        if (!progress_due(&progress)) continue;
        struct search_report r = search_report(s);
        progress_show(&progress, "%lld read, at most %lld left%s; Ctrl-C stops", (long long)r.seen,
                      (long long)r.left, why_slow(&r));
    }
    progress_end(&progress);
    strbuf_free(&out);
    return state;
}

/* Says what the records do not. held may be NULL. Returns the exit status. */
static int conclude(const struct cli *c, struct admin *a, struct search *s, enum search_state state,
                    const struct held_back *held) {
    struct search_report r = search_report(s);
    int status = CLI_DONE, at = 0;
    if (state == SEARCH_FAILED) return CLI_FAILED;
    if (state == SEARCH_BROKEN) return admin_refused(c->args[0], r.error, KSTR_NULL);
    if (ferror(stdout) && !kafka_interrupted()) return cli_fail("cannot write to standard output");
    if (state <= SEARCH_WAITS) {
        cli_fail("stopped: %lld records were read, and at most %lld are left", (long long)r.seen,
                 (long long)r.left);
        return STOPPED;
    }
    for (int32_t p; (p = search_next_missing(s, &at)) >= 0;)
        status = cli_fail("%s:%d was not searched: its leader does not respond (ottla cluster health)",
                          c->args[0], p);
    if (r.unconfirmed) status = cli_fail("%s (ottla cluster health)", r.unconfirmed);
    if (r.unreadable)
        status = cli_fail(ADMIN_DAMAGED
                          "; unreadable records were skipped (ottla cluster health, ottla log verify)",
                          c->args[0], r.damaged_partition, (long long)r.damaged_offset);
    if (r.not_offered) cli_fail("the broker has no key index, so the topic was scanned");
    if (held) {
        cli_fail("not searched: %s", held_back_sentence(a, held));
        cli_fail("to see them: ottla consume %s --partition %d --from %lld -e -f key-value", c->args[0],
                 held->partition, (long long)held->offset);
        if (!r.shown) return cli_fail("no other record of %s matches", c->args[0]);
    }

    struct search_losses l;
    bool only_key = state == SEARCH_ALL && search_losses(s, &l);
    const char *losses = only_key ? l.sentence : NULL;
    if (r.shown && losses) cli_fail("%s", losses);
    if (r.shown) return status;
    return cli_fail("%s has no record %s%s%s", c->args[0], only_key ? "with this key" : "that matches",
                    losses ? "; " : "", losses ? losses : "");
}

static int search_topic(struct cli *c, const struct search_options *o) {
    struct admin a;
    struct metadata_response m = {0};
    struct search *s = NULL;
    int status = admin_begin(c, &a);
    if (!status) status = admin_metadata(&a, c->args, 1, &m);
    if (!status && (m.topics_n != 1 || m.topics[0].error_code))
        status = admin_reject(
            &a, c->args[0], m.topics_n == 1 ? m.topics[0].error_code : KERR_UNKNOWN_SERVER_ERROR, KSTR_NULL);

    /* Before the search, because a transaction that ends meanwhile may still have been left out. */
    const struct held_back *held = status ? NULL : held_back_ask(&a, c->args[0], o->partition);
    if (!status)
        status = (s = search_begin(&a, m.topics, o)) ? conclude(c, &a, s, run(o->ctx, s), held) : CLI_FAILED;
    search_end(s);
    admin_end(&a);
    return status;
}

static struct kstr text_of(const struct cli *c, const char *option) {
    return cli_has(c, option) ? kstr_of(cli_get(c, option)) : KSTR_NULL;
}

/* key: holds a decoded one. */
static int read_filter(const struct cli *c, struct filter *f, struct strbuf *key) {
    const char *base64 = cli_get(c, "key-base64"), *where = cli_get(c, "where");
    char why[WHERE_WHY];
    *f = (struct filter){text_of(c, "key"), text_of(c, "value"), text_of(c, "header"), text_of(c, "text")};
    if (base64 && f->key.len >= 0) return cli_wrong_usage("--key and --key-base64 cannot be used together");
    if (base64 && base64_decode(base64, strlen(base64), key))
        return cli_wrong_usage("--key-base64: the value is not valid base64");
    if (base64) f->key = (struct kstr){strbuf_str(key), (int32_t)key->len};
    if (where && !(f->where = where_parse(where, clock_wall_ms(), why)))
        return cli_wrong_usage("--where: %s", why);
    return filter_is_set(f)
               ? 0
               : cli_wrong_usage("specify what to find: --key, --value, --header, --text or --where");
}

/* An age in --where counts from the cluster's time. The text has been checked, without a cluster. */
static int read_where_again(struct cli *c, struct filter *f) {
    int status = f->where ? admin_ask_time(c) : 0;
    if (status || !f->where) return status;

    char why[WHERE_WHY];
    where_free(f->where);
    f->where = where_parse(cli_get(c, "where"), clock_wall_ms(), why);
    return f->where ? 0 : cli_wrong_usage("--where: %s", why);
}

/* Replaces the JSON of --key by its bytes. */
static int encode_key(struct finder *f, struct kstr *key) {
    const char *topic = f->c->args[0];
    const void *bytes = key->s;
    size_t len = (size_t)key->len;
    if (!cli_has(f->c, "key")) return cli_wrong_usage("--key-schema needs --key");
    int status = record_schemas_choose(f->schemas, topic, true);
    if (status) return status;
    const char *why = record_schemas_encode(f->schemas, &(struct record_part){topic, true, bytes, len}, 0,
                                            NULL, &bytes, &len);
    *key = (struct kstr){bytes, (int32_t)len};
    return why ? cli_fail("%s", why) : 0;
}

static int use_schemas(struct finder *f, struct filter *all) {
    bool encodes = cli_has(f->c, "key-schema") || cli_has(f->c, "key-message");
    f->insists = cli_has(f->c, "decode") || cli_has(f->c, "registry");
    if (!cli_has(f->c, "raw"))
        f->schemas = record_schemas_create(f->c);
    else if (f->insists || encodes)
        return cli_wrong_usage("--raw cannot be used with --decode, --registry or --key-schema");
    int status = encodes ? encode_key(f, &all->key) : 0;
    f->on_bytes = (struct filter){all->key, KSTR_NULL, all->header, KSTR_NULL};
    f->on_text = (struct filter){KSTR_NULL, all->value, KSTR_NULL, all->text, all->where};
    return status;
}

static int find(struct cli *c) {
    struct finder f = {c};
    struct search_options o = {.partition = (int32_t)cli_number(c, "partition", 0, INT32_MAX, -1),
                               .limit = cli_number(c, "count", 1, INT64_MAX, INT64_MAX),
                               .format = format_record,
                               .fits = fits,
                               .ctx = &f};
    struct strbuf key;
    strbuf_init(&key, KEY_MOST);
    int status = c->failed ? c->failed : read_filter(c, &o.filter, &key);
    if (!status) status = read_where_again(c, &o.filter);
    if (!status) status = use_schemas(&f, &o.filter);
    o.newest = o.limit == 1 || (o.filter.key.len >= 0 && !cli_has(c, "history") && !cli_has(c, "count"));
    if (!status) status = search_topic(c, &o);
    record_schemas_free(f.schemas);
    vec_free(&f.headers);
    where_free(o.filter.where);
    strbuf_free(&key);
    return status;
}

static const struct cli_option options[] = {
    {'k', "key", "TEXT", "find the newest record with this key"},
    {0, "key-base64", "BASE64", "like --key, for a binary key"},
    {0, "key-schema", "SCHEMA",
     "encode --key from JSON with this schema: latest, an id, or SUBJECT[@VERSION]"},
    {0, "key-message", "NAME", "the message type in the key's Protobuf schema (default: the first)"},
    {0, "history", NULL, "show all records with the key, not only the newest"},
    {0, "value", "TEXT", "find records whose value contains this text"},
    {0, "header", "NAME[=VALUE]", "find records with this header"},
    {0, "text", "TEXT", "find records whose key, value or headers contain this text"},
    {'w', "where", "CONDITION", "find records that match an SQL-like condition, as described above"},
    {'n', "count", "N", "stop after this many records"},
    {'p', "partition", "N", "only this partition"},
    {0, "decode", NULL, "print keys and values that have a schema as JSON, also with --json"},
    {0, "raw", NULL, "do not decode records or contact the schema registry"},
    SCHEMA_REGISTRY_OPTION,
    {0},
};
static const struct cli_example examples[] = {
    {"ottla find orders --key 4711", "the newest record with this key"},
    {"ottla find orders --key 4711 --history --json", "all records with this key, one line of JSON each"},
    {"ottla find orders --header trace-id=7f3a -n 1", "the newest record with this header"},
    {"ottla find orders --where \"value.total > 100 AND value.country = 'NO'\"", "by fields of a JSON value"},
    {0},
};
static const char details[] =
    "Prints the newest records first, and skips open and aborted transactions. The exit status is 1 if\n"
    "nothing matches. The first search by key scans the topic and makes the brokers index it; later ones\n"
    "read almost nothing. Other searches, and all searches on Apache Kafka, scan backwards until Ctrl-C\n"
    "or the start of the topic. Keys and values in Avro, Protobuf or JSON Schema are searched and shown\n"
    "as JSON; --key compares bytes.\n\n"
    "A condition compares key, value, partition, offset, timestamp, header.NAME, or a JSON path such as\n"
    "value.items[0].price, using = != < <= > >=, LIKE or IS NULL. Combine conditions with AND, OR, NOT\n"
    "and parentheses.";
const struct cli_command cli_find_command = {"find",
                                             "TOPIC",
                                             "find records by key, value, header or a condition",
                                             find,
                                             NULL,
                                             options,
                                             examples,
                                             details,
                                             .flags = CLI_CLIENT | CLI_JSON,
                                             .hint = HINT_TOPIC,
                                             .least = 1,
                                             .most = 1};
