/* ottla produce: lines of files or stdin become records, sent by librdkafka. A record that cannot be sent is
 * reported with its line number, and the others are still sent. The exit status says whether all arrived. */
#include "cli/produce.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/input.h"
#include "cli/kafka.h"
#include "cli/output.h"
#include "cli/record_schemas.h"
#include "cli/text.h"
#include "io/clock.h"

enum { ERRORS_SHOWN = 10, FLUSH_MS = 100, QUEUE_WAIT_MS = 50, LINE_BITS = 40 };

enum format { FORMAT_VALUE, FORMAT_JSON, FORMAT_WHOLE };

struct producer {
    struct cli *c;
    rd_kafka_t *rk;
    const char *topic;
    enum format format;
    char *delimiter;
    size_t delimiter_len;
    const char *key;
    int32_t partition;
    bool empty_is_null;
    bool is_json; /* the input: by its format, or because values have a schema */
    int64_t limit;
    struct produce_record record;
    struct produce_header headers[PRODUCE_HEADERS_MAX]; /* from -H, for every record */
    int headers_n;
    struct record_schemas *schemas;
    struct progress progress;
    int64_t place;  /* of the record: the index of its file in c->args (0: none) << LINE_BITS | its line */
    bool timed_out; /* a record has timed out */
    int64_t started_ms, read, sent, failed, bytes; /* records; `bytes`: of keys and values */
};

static void complain(struct producer *p, int64_t place, const char *why) {
    int file = (int)(place >> LINE_BITS);
    long long line = place & ((INT64_C(1) << LINE_BITS) - 1);
    p->failed++;
    if (p->failed <= ERRORS_SHOWN) {
        progress_end(&p->progress);
        if (!line)
            cli_fail("%s: %s", file ? p->c->args[file] : "standard input", why);
        else
            cli_fail("%s%sline %lld: %s", file ? p->c->args[file] : "", file ? ": " : "", line, why);
    }
    if (p->failed == ERRORS_SHOWN) cli_fail("more errors are counted, not shown");
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    struct producer *p = opaque;
    if (m->err) {
        p->timed_out |= m->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
        complain(p, (int64_t)(intptr_t)m->_private, rdk()->err2str(m->err));
        return;
    }
    p->sent++;
    p->bytes += (int64_t)(m->len + m->key_len);
}

static void show(struct producer *p) {
    char bytes[24];
    if (!progress_due(&p->progress)) return;
    int64_t ms = clock_mono_ms() - p->started_ms;
    progress_show(&p->progress, "%lld records, %s, %lld a second", (long long)p->sent,
                  format_bytes(bytes, (double)p->bytes), (long long)(p->sent * 1000 / (ms ? ms : 1)));
}

/* ---- sending ---- */

static rd_kafka_headers_t *make_headers(const struct producer *p) {
    const struct produce_record *r = &p->record;
    if (p->headers_n + r->headers_n == 0) return NULL;
    rd_kafka_headers_t *h = rdk()->headers_new((size_t)p->headers_n + (size_t)r->headers_n);
    for (int i = 0; i < p->headers_n + r->headers_n; i++) {
        const struct produce_header *k = i < p->headers_n ? &p->headers[i] : &r->headers[i - p->headers_n];
        rdk()->header_add(h, k->name, (ssize_t)k->name_len, k->value, (ssize_t)k->value_len);
    }
    return h;
}

static void send_record(struct producer *p) {
    const struct produce_record *r = &p->record;
    int32_t partition = r->partition >= 0 ? r->partition : p->partition;
    for (;;) {
        rd_kafka_headers_t *h = make_headers(p);
        rd_kafka_vu_t v[] = {
            {.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = p->topic},
            {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition},
            {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
            {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {(void *)r->key, r->key_len}},
            {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)r->value, r->value_len}},
            {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = r->timestamp},
            {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = (void *)(intptr_t)p->place},
            {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = h},
        };
        rd_kafka_error_t *e = rdk()->produceva(p->rk, v, sizeof v / sizeof *v - (h ? 0 : 1));
        if (!e) return;
        rd_kafka_resp_err_t code = rdk()->error_code(e);
        if (h) rdk()->headers_destroy(h);
        if (code != RD_KAFKA_RESP_ERR__QUEUE_FULL || kafka_interrupted()) {
            complain(p, p->place, rdk()->error_string(e));
            rdk()->error_destroy(e);
            return;
        }
        rdk()->error_destroy(e);
        rdk()->poll(p->rk, QUEUE_WAIT_MS);
        show(p);
    }
}

/* Replaces the key or value by its encoding, if the line or an option names a schema. false: complained. */
static bool encode(struct producer *p, bool is_key) {
    struct produce_record *r = &p->record;
    const struct produce_schema *s = is_key ? &r->key_schema : &r->value_schema;
    const void **bytes = is_key ? &r->key : &r->value;
    size_t *len = is_key ? &r->key_len : &r->value_len;
    if (s->is_bytes || (!*bytes && !(s->id && s->json.s))) return true;
    bool is_typed = s->json.s && (s->id || *bytes != p->key);
    struct record_part part = {p->topic, is_key, is_typed ? s->json.s : *bytes,
                               is_typed ? (size_t)s->json.len : *len};
    const char *why = record_schemas_encode(p->schemas, &part, s->id, s->message, bytes, len);
    if (why) complain(p, p->place, why);
    return !why;
}

static void take_line(struct producer *p, const char *line, size_t n) {
    struct produce_record *r = &p->record;
    char why[200];
    produce_record_reset(r);
    p->read++;
    if (p->format == FORMAT_JSON) {
        if (produce_parse_json(r, line, n, why)) {
            complain(p, p->place, why);
            return;
        }
    } else {
        produce_split(r, line, n, p->delimiter, p->delimiter_len);
    }
    if (p->key && !r->key) {
        r->key = p->key;
        r->key_len = strlen(p->key);
    }
    if (p->empty_is_null && r->value_len == 0) r->value = NULL;
    if (encode(p, true) && encode(p, false)) send_record(p);
    rdk()->poll(p->rk, 0);
    show(p);
}

/* Editors may put a byte order mark before JSON, and blank lines between its records. Returns an exit status
 * if the rest of the file is of no use. */
static int take_json(struct producer *p, const char *text, size_t n, const char *name) {
    size_t mark = input_mark(text, n), blanks = strspn(text + mark, " \t\r");
    if (input_is_utf16(text, n)) return cli_fail("%s is UTF-16; save it as UTF-8", name);
    text += mark;
    n -= mark;
    if (p->format == FORMAT_WHOLE) {
        take_line(p, text, n);
    } else if (n && !p->delimiter && strchr("{[", *text) && 1 + strspn(text + 1, " \t\r") == n) {
        return cli_fail("%s has JSON over several lines; put each record on one line, as `jq -c` does%s",
                        name,
                        p->format == FORMAT_VALUE ? ", or send the file as one record with -f whole" : "");
    } else if (blanks < n || (p->empty_is_null && p->format == FORMAT_VALUE)) {
        take_line(p, text, n - (n && text[n - 1] == '\r'));
    }
    return 0;
}

static int read_lines(struct producer *p, FILE *f, const char *name) {
    char *line = NULL;
    size_t cap = 0;
    ssize_t n;
    int status = 0;
    while (!kafka_interrupted() && (!p->limit || p->read < p->limit) && (n = getline(&line, &cap, f)) >= 0) {
        if (n && line[n - 1] == '\n') n--;
        p->place++;
        if (p->is_json)
            status = take_json(p, line, (size_t)n, name);
        else
            take_line(p, line, (size_t)n);
        if (status || rdk()->fatal_error(p->rk, NULL, 0)) break;
    }
    free(line);
    return ferror(f) && !kafka_interrupted() ? cli_fail("%s cannot be read: %s", name, strerror(errno))
                                             : status;
}

static int read_whole(struct producer *p, FILE *f, const char *name) {
    struct strbuf all;
    size_t n;
    char *room;
    strbuf_init(&all, PRODUCE_LINE_MAX);
    while ((room = strbuf_reserve(&all, 1 << 16)) && (n = fread(room, 1, 1 << 16, f)) > 0) all.len += n;
    int status = 0;
    if (ferror(f))
        status = cli_fail("%s cannot be read: %s", name, strerror(errno));
    else if (!strbuf_ok(&all))
        status = cli_fail("%s is too large for a record", name);
    else if (p->is_json)
        status = take_json(p, strbuf_str(&all), all.len, name);
    else
        take_line(p, strbuf_str(&all), all.len);
    strbuf_free(&all);
    return status;
}

/* file: its index in the arguments; 0: standard input. */
static int read_file(struct producer *p, int file) {
    const char *name = file ? p->c->args[file] : "-";
    p->place = (int64_t)file << LINE_BITS;
    bool input = !strcmp(name, "-");
    FILE *f = input ? stdin : fopen(name, "rb");
    if (!f) return cli_fail("%s cannot be opened: %s", name, strerror(errno));
    if (input) name = "standard input";
    int status = p->format == FORMAT_WHOLE ? read_whole(p, f, name) : read_lines(p, f, name);
    if (!input) fclose(f);
    return status;
}

/* Waits for the records in flight. librdkafka gives up each record after --timeout-ms. */
static void finish(struct producer *p) {
    while (rdk()->outq_len(p->rk) > 0) {
        rdk()->flush(p->rk, FLUSH_MS);
        show(p);
        if (kafka_interrupted()) {
            rdk()->purge(p->rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
            rdk()->flush(p->rk, FLUSH_MS);
            break;
        }
    }
    progress_end(&p->progress);
}

/* ---- set-up ---- */

static int parse_headers(struct producer *p) {
    const char *text;
    for (int at = 0; (text = cli_next(p->c, "header", &at));) {
        const char *equal = strchr(text, '=');
        if (!equal || equal == text) return cli_wrong_usage("-H %s: write name=value", text);
        if (p->headers_n == PRODUCE_HEADERS_MAX)
            return cli_wrong_usage("more than %d headers", PRODUCE_HEADERS_MAX);
        p->headers[p->headers_n++] = (struct produce_header){.name = text,
                                                             .name_len = (size_t)(equal - text),
                                                             .value = equal + 1,
                                                             .value_len = strlen(equal + 1)};
    }
    return 0;
}

static int parse_options(struct producer *p) {
    struct cli *c = p->c;
    const char *format = cli_get(c, "format"), *delimiter = cli_get(c, "key-delimiter");
    p->topic = c->args[0];
    p->format = !format || !strcmp(format, "value") ? FORMAT_VALUE
                : !strcmp(format, "json")           ? FORMAT_JSON
                                                    : FORMAT_WHOLE;
    p->is_json = p->format == FORMAT_JSON || cli_has(c, "value-schema");
    p->key = cli_get(c, "key");
    p->empty_is_null = cli_has(c, "empty-is-null");
    p->partition = (int32_t)cli_number(c, "partition", 0, INT32_MAX, -1);
    p->limit = cli_number(c, "count", 1, INT64_MAX, 0);
    if (delimiter && p->format != FORMAT_VALUE)
        return cli_wrong_usage("--key-delimiter works only with --format value");
    if (delimiter) {
        p->delimiter = xstrdup(delimiter);
        long n = unescape(p->delimiter);
        if (n < 1) return cli_wrong_usage("-k %s: write characters, \\t, \\n, \\0 or \\xHH", delimiter);
        p->delimiter_len = (size_t)n;
    }
    int status = parse_headers(p);
    return status ? status : c->failed;
}

static int start(struct producer *p) {
    rd_kafka_conf_t *conf;
    int status = kafka_conf(p->c, &conf);
    if (status) return status;
    rdk()->conf_set_opaque(conf, p);
    rdk()->conf_set_dr_msg_cb(conf, on_delivery);
    status = kafka_option(p->c, conf, "compression", "compression.codec", NULL);
    if (!status) status = kafka_option(p->c, conf, "acks", "acks", NULL);
    if (!status) status = kafka_default(p->c, conf, "partitioner", "murmur2_random"); /* as in Java */
    if (!status && cli_has(p->c, "idempotent")) status = kafka_set(conf, "enable.idempotence", "true");
    if (status) {
        rdk()->conf_destroy(conf);
        return status;
    }
    p->rk = kafka_create(RD_KAFKA_PRODUCER, conf);
    return p->rk ? 0 : CLI_FAILED;
}

static void summary(struct producer *p) {
    struct json j;
    if (!p->c->json) return;
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, "topic", p->topic);
    json_int(&j, "sent", p->sent);
    json_int(&j, "failed", p->failed);
    json_int(&j, "bytes", p->bytes);
    json_int(&j, "ms", clock_mono_ms() - p->started_ms);
    json_close(&j, '}');
    json_print(&j);
}

static int produce(struct cli *c) {
    struct producer p = {.c = c, .partition = -1, .schemas = record_schemas_create(c)};
    produce_record_init(&p.record);
    int status = parse_options(&p);
    if (!status) status = kafka_check(c);
    if (!status) status = record_schemas_choose(p.schemas, p.topic, true);
    if (!status) status = record_schemas_choose(p.schemas, p.topic, false);
    if (!status) status = start(&p);
    if (status) goto out;
    int timeout = (int)cli_number(c, "timeout-ms", 1, 3600000, 30000);
    kafka_catch_signals();
    if (kafka_partitions(p.rk, p.topic, timeout, true) < 0) {
        status = CLI_FAILED;
        goto out;
    }
    progress_init(&p.progress);
    p.progress.on = p.progress.on && !(c->args_n < 2 && isatty(STDIN_FILENO)); /* it would disturb typing */
    p.started_ms = clock_mono_ms();
    if (c->args_n < 2) status = read_file(&p, 0);
    for (int i = 1; i < c->args_n && !status; i++) status = read_file(&p, i);
    finish(&p);
    summary(&p);
    if (p.timed_out) kafka_check_every(c); /* finds out why */
    if (p.failed && !status)
        status = cli_fail("%lld of %lld records were not sent to '%s'", (long long)p.failed,
                          (long long)p.read, p.topic);
out:
    if (p.rk) rdk()->destroy(p.rk);
    produce_record_free(&p.record);
    record_schemas_free(p.schemas);
    free(p.delimiter);
    return status;
}

static const struct cli_option options[] = {
    {'k', "key-delimiter", "TEXT",
     "what separates key and value in a line (\\t is a tab); a line without it has no key"},
    {0, "key", "TEXT", "the key of records that have none"},
    {'H', "header", "NAME=VALUE", "a header of every record; may be repeated"},
    {'f', "format", "FORMAT", "what a record is (a line; a line of JSON; a whole file)", "value json whole"},
    {'p', "partition", "N", "the partition (default: chosen from the key, as in the Java client)"},
    {'z', "compression", "CODEC", "the codec (none)", KAFKA_COMPRESSIONS},
    {'a', "acks", "ACKS", "which acknowledgements to wait for (all)", "0 1 all"},
    {'i', "idempotent", NULL, "an idempotent producer: no duplicates, in order"},
    {'n', "count", "N", "stop after this many records"},
    {'0', "empty-is-null", NULL, "an empty value is sent as null: a tombstone"},
    {'s', "value-schema", "SCHEMA",
     "values are JSON, to be encoded by: latest (of TOPIC-value), an id, or SUBJECT[@VERSION]"},
    {0, "key-schema", "SCHEMA", "the same for keys; latest is that of TOPIC-key"},
    {0, "value-message", "NAME", "which message of the values' Protobuf schema (the first)"},
    {0, "key-message", "NAME", "the same for keys"},
    SCHEMA_REGISTRY_OPTION,
    {0},
};
static const struct cli_example examples[] = {
    {"echo hello | ottla produce greetings", "one record per line"},
    {"ottla produce orders -k : -z zstd orders.txt", "lines like 17:{\"price\":3}; 17 is the key"},
    {"ottla produce orders -f json < dump.jsonl", "what `ottla consume orders -f json` printed"},
    {"ottla produce orders -s latest orders.jsonl", "lines of JSON, encoded by the schema of orders-value"},
    {"ottla produce pictures -f whole -H type=png *.png", "one record per file"},
    {0},
};
const struct cli_command cli_produce_command = {"produce",
                                                "TOPIC [FILE]...",
                                                "send records, from files or standard input",
                                                produce,
                                                NULL,
                                                options,
                                                examples,
                                                .flags = CLI_CLIENT | CLI_JSON | CLI_LIBRDKAFKA,
                                                .hint = HINT_TOPIC,
                                                .least = 1,
                                                .most = -1};

int cli_produce(int argc, char **argv) { return cli_run(&cli_produce_command, argc, argv); }
