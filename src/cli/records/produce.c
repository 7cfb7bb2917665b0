/* ottla produce: the lines, JSON values or CSV rows of files become records. A record that cannot be sent is
 * reported with its line number, and the others are still sent. The exit status says whether all arrived.
 *
 * JSON and CSV are read twice. The first pass sends nothing, and finds what would leave half a dump in the
 * topic: a partition that the topic lacks, a file that breaks off. A pipe may never end, so only its
 * beginning is checked; if such a fault comes later, sending stops there.
 *
 * Such a file holds either records, with their keys and values, or the user's own objects, each of which
 * becomes a value. Its header or its first object decides which. */
#include "cli/records/produce.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "cli/confirm.h"
#include "cli/input.h"
#include "cli/records/kafka.h"
#include "cli/records/produce_csv.h"
#include "cli/records/produce_json.h"
#include "cli/records/produce_object.h"
#include "cli/records/produce_sender.h"
#include "cli/records/produce_sheet.h"
#include "cli/records/record_schemas.h"
#include "cli/terminal.h"
#include "cli/text.h"

static const int64_t end_of_1970_ms = INT64_C(365) * 86400000;

enum format { FORMAT_VALUE, FORMAT_JSON, FORMAT_CSV, FORMAT_WHOLE };
enum content { CONTENT_UNKNOWN, CONTENT_RECORDS, CONTENT_OBJECTS };

struct producer {
    struct cli *c;
    enum format format;
    enum content content; /* by the options */
    struct lines_options reading;
    struct sheet_options sheets;
    struct object_target target;
    bool has_asked_for_schemas;
    char *delimiter;
    size_t delimiter_len;
    const char *key;
    int32_t partition;     /* the value of -p; -1: none */
    bool keeps_partitions; /* those that records name */
    bool empty_is_null;
    bool has_schema; /* values are JSON, to be encoded */
    int64_t limit;
    int timeout_ms;
    int partitions;                  /* the topic's partition count */
    struct kafka_topic_check before; /* the topic, as this command found it */
    struct produce_record record;
    struct record_schemas *schemas;
    struct sender sender;
    int64_t read; /* records, in this pass */
    bool has_noticed_time;
};

/* One file. */
struct input {
    struct lines lines;
    struct json_reader json;
    struct csv_reader csv;
    struct sheet sheet;
    enum content content;
    bool has_noticed_member;
    struct produce_place place; /* where the last record is in the input */
};

/* ---- reading records ---- */

/* file: its index in the arguments; 0: standard input. */
static const char *path_of(const struct producer *p, int file) { return file ? p->c->args[file] : "-"; }

static bool fits_schema(struct producer *p, const char *json, size_t n) {
    struct record_part part = {p->sender.topic, false, json, n};
    const void *bytes;
    size_t len;
    return !record_schemas_encode(p->schemas, &part, 0, NULL, &bytes, &len);
}

/* An array is a list of records, unless the schema takes arrays. */
static bool schema_takes_array(void *producer, const char *line, size_t n) {
    return fits_schema(producer, "[]", 2) || fits_schema(producer, line, n);
}

static void begin_pass(struct producer *p, struct input *in) {
    in->has_noticed_member = false;
    csv_reader_init(&in->csv, &in->lines);
    in->csv.may_drop_columns = p->content == CONTENT_RECORDS;
    json_reader_init(&in->json, &in->lines);
    if (p->format != FORMAT_VALUE) return;
    in->json.takes_array = schema_takes_array;
    in->json.ctx = p;
    in->json.gives_blank_lines = p->empty_is_null;
}

static void end_pass(struct input *in) {
    csv_reader_free(&in->csv);
    json_reader_free(&in->json);
}

/* The highest number after a "partition" anywhere in the JSON; -1: there is none. Parsing takes most of the
 * command's time, and this spares the first pass nearly all of it. */
static int64_t highest_partition_named(const char *json) {
    static const char name[] = "\"partition\"";
    int64_t highest = -1;

    for (const char *at = json; (at = strcasestr(at, name));) {
        at += sizeof name - 1;
        int64_t number = strtoll(at + strspn(at, " \t\r\n:\""), NULL, 10);
        if (number > highest) highest = number;
    }
    return highest;
}

/* After p->record has been parsed from a file of records. */
static enum read_result check_members(struct producer *p, struct input *in) {
    const char *unknown = object_unknown_member(p->record.object);
    if (!unknown) return READ_OK;

    if (!p->content && object_is_users_own(p->record.object))
        return lines_reject(&in->lines,
                            "the member '%.60s' would be lost; `--as objects` sends whole objects, and `--as "
                            "records` only their values",
                            unknown);
    if (!in->has_noticed_member)
        lines_notice(&in->lines,
                     "line %lld: members such as '%.60s' are ignored; `--as objects` sends whole objects",
                     (long long)in->json.line, unknown);
    in->has_noticed_member = true;
    return READ_OK;
}

static enum read_result read_json(struct producer *p, struct input *in) {
    const struct json_reader *j = &in->json;
    char why[PRODUCE_WHY];

    for (;;) {
        enum read_result result = json_reader_next(&in->json);
        if (result) return result;
        in->place.is_item = j->item != 0;
        in->place.number = (uint64_t)(j->item ? j->item : j->line);

        if (p->format == FORMAT_VALUE) {
            produce_split(&p->record, j->text, j->len, NULL, 0);
            return READ_OK;
        }
        if (in->content == CONTENT_OBJECTS)
            return in->lines.is_looking_ahead ? READ_OK : object_take(&p->target, j, &p->record);
        if (in->lines.is_looking_ahead) {
            int64_t highest = p->keeps_partitions ? highest_partition_named(j->text) : -1;
            if (highest < p->partitions) {
                p->record.partition = (int32_t)highest;
                return READ_OK;
            }
        }

        int err = produce_parse_json(&p->record, j->text, j->len, why);
        if (err != PRODUCE_NO_RECORD) return err ? lines_reject(&in->lines, "%s", why) : check_members(p, in);
        produce_record_reset(&p->record);
    }
}

static enum read_result read_line(struct producer *p, struct input *in) {
    struct lines *l = &in->lines;
    bool skips_blank = p->has_schema && !p->empty_is_null;

    do {
        enum read_result result = lines_next(l);
        if (result) return result;
    } while (skips_blank && strspn(l->text, " \t") == l->len);

    in->place.number = (uint64_t)l->number;
    produce_split(&p->record, l->text, l->len, p->delimiter, p->delimiter_len);
    return READ_OK;
}

static bool is_at_end(const struct producer *p) {
    return kafka_interrupted() || (p->limit && p->read >= p->limit);
}

/* Reads the next one into p->record, and counts it. */
static enum read_result read_record(struct producer *p, struct input *in) {
    enum read_result result;
    if (is_at_end(p)) return READ_STOPPED;
    produce_record_reset(&p->record);

    if (p->format == FORMAT_CSV && in->content == CONTENT_OBJECTS) {
        result = sheet_next(&in->sheet, &p->record);
        in->place.number = (uint64_t)in->sheet.row.line;
    } else if (p->format == FORMAT_CSV) {
        result = csv_reader_next(&in->csv, &p->record);
        in->place.number = (uint64_t)in->csv.row.line;
    } else if (p->format == FORMAT_JSON || (p->has_schema && !p->delimiter)) {
        result = read_json(p, in);
    } else {
        result = read_line(p, in);
    }
    p->read += result <= READ_BAD_RECORD;
    return result;
}

/* Does the topic have the partition that p->record names? 0, or an exit status after one line. */
static int check_partition(struct producer *p, struct produce_place place) {
    int32_t partition = p->record.partition;
    if (!p->keeps_partitions || partition < p->partitions) return 0;

    /* The topic may have grown while a pipe was read. */
    p->partitions = kafka_partitions(p->c, p->sender.rk, p->sender.topic, p->timeout_ms, false);
    if (p->partitions < 0) return CLI_FAILED;
    if (partition < p->partitions) return 0;

    char text[PRODUCE_PLACE_TEXT];
    return cli_fail("%s: the record is for partition %d, but '%s' has %d partition%s; --repartition chooses "
                    "partitions by the keys, and -p N sends all records to one",
                    produce_place_text(p->c, place, text), partition, p->sender.topic, p->partitions,
                    p->partitions == 1 ? "" : "s");
}

/* ---- opening a file ---- */

static int find_schemas(struct producer *p) {
    struct object_target *target = &p->target;
    if (p->has_asked_for_schemas) return 0;
    p->has_asked_for_schemas = true;

    int status =
        record_schemas_outline(p->schemas, p->sender.topic, false, &target->value_id, &target->value);
    if (status || !target->key_column) return status;
    return record_schemas_outline(p->schemas, p->sender.topic, true, &target->key_id, &target->key);
}

/* 0, or an exit status after one line. Call close_input in either case. */
static int open_input(struct producer *p, int file, struct input *in) {
    struct lines *l = &in->lines;
    *in = (struct input){.content = p->content, .place.file = (uint64_t)file};
    lines_open(l, path_of(p, file), &p->reading);
    sheet_init(&in->sheet, l, &p->sheets, &p->target);
    if (p->format == FORMAT_VALUE) return 0;

    if (!in->content) {
        bool has_objects = p->format == FORMAT_CSV ? csv_is_sheet(l) : object_begins_file(l, &p->record);
        in->content = has_objects ? CONTENT_OBJECTS : CONTENT_RECORDS;
    }
    if (in->content == CONTENT_RECORDS) return 0;

    int status = find_schemas(p);
    if (!status && p->format == FORMAT_CSV && sheet_survey(&in->sheet) == READ_FAILED)
        status = cli_fail("%s: %s", l->name, l->why);
    return status;
}

static void close_input(struct input *in) {
    sheet_free(&in->sheet);
    lines_close(&in->lines);
}

/* ---- the first pass ---- */

static int check_input(struct producer *p, struct input *in) {
    struct lines *l = &in->lines;
    enum read_result result = READ_END;
    int status = 0;
    if (p->format == FORMAT_CSV && in->content == CONTENT_OBJECTS) return 0; /* the survey has read it */

    lines_look_ahead(l);
    begin_pass(p, in);

    while (!status && (result = read_record(p, in)) <= READ_BAD_RECORD) {
        bool is_dump = !result && p->keeps_partitions && p->record.partition >= 0;
        if (l->max_wait_ms < 0) l->max_wait_ms = is_dump ? PRODUCE_PIPE_MAX_WAIT_MS : 0;
        if (is_dump) status = check_partition(p, in->place);
    }
    if (result == READ_FAILED) status = cli_fail("%s: %s", l->name, l->why);

    end_pass(in);
    lines_rewind(l);
    return status;
}

/* Checks a file after the first. A pipe is left out: the files before it should not wait for it. */
static int check_later_file(struct producer *p, int file) {
    const char *path = path_of(p, file);
    struct input in;
    struct stat about;
    if (!strcmp(path, "-") || (!stat(path, &about) && !S_ISREG(about.st_mode))) return 0;

    int status = open_input(p, file, &in) ?: check_input(p, &in);
    close_input(&in);
    return status;
}

/* ---- the second pass ---- */

/* Replaces the key or value by its encoding, if the line or an option names a schema. false: complained. */
static bool encode(struct producer *p, bool is_key, struct produce_place place) {
    struct produce_record *r = &p->record;
    const struct produce_schema *s = is_key ? &r->key_schema : &r->value_schema;
    const void **bytes = is_key ? &r->key : &r->value;
    size_t *len = is_key ? &r->key_len : &r->value_len;
    if (s->is_bytes || (!*bytes && !(s->id && s->json.s))) return true;

    bool is_typed = s->json.s && (s->id || *bytes != p->key);
    struct record_part part = {p->sender.topic, is_key, is_typed ? s->json.s : *bytes,
                               is_typed ? (size_t)s->json.len : *len};
    const char *why = record_schemas_encode(p->schemas, &part, s->id, s->message, bytes, len);
    if (why) sender_complain(&p->sender, place, why);
    return !why;
}

static void send_record(struct producer *p, struct produce_place place) {
    struct produce_record *r = &p->record;
    if (p->key && !r->key) {
        r->key = p->key;
        r->key_len = strlen(p->key);
    }
    if (p->empty_is_null && r->value_len == 0) r->value = NULL;
    if (!p->keeps_partitions) r->partition = p->partition;
    if (encode(p, true, place) && encode(p, false, place)) sender_send(&p->sender, r, place);
}

/* Lines are the default, but perhaps not what was meant. 0, or an exit status after one line. */
static int check_format(const struct producer *p, const struct lines *l) {
    if (cli_has(p->c, "format") || p->delimiter || p->has_schema || l->number != 1) return 0;

    const char *rest = l->len ? l->text + 1 + strspn(l->text + 1, " \t") : "";
    bool is_array = *l->text == '[' && (!*rest || *rest == '{');
    bool is_torn = (*l->text == '{' && !*rest) || (is_array && !strchr(rest, ']'));
    if (is_torn && strcasestr(l->name, ".json"))
        return cli_fail("%s: its JSON spans several lines; use -f json to send each object, or -f value to "
                        "send each line",
                        l->name);

    if (strcasestr(l->name, ".csv"))
        lines_notice(l, "each line is sent unchanged, including the header; use -f csv to read the columns");
    else if (is_array || is_torn)
        lines_notice(l, "each line is sent unchanged; use -f json to send each object as a record");
    return 0;
}

/* Seconds since 1970, and the days that spreadsheets count, look like milliseconds. */
static void notice_time(struct producer *p, const struct input *in) {
    int64_t ms = p->record.timestamp;
    if (ms <= 0 || ms >= end_of_1970_ms || p->has_noticed_time) return;

    p->has_noticed_time = true;
    lines_notice(&in->lines,
                 "the timestamp %lld is in 1970, because numbers are read as milliseconds; retention may "
                 "delete such records at once",
                 (long long)ms);
}

static int send_input(struct producer *p, struct input *in) {
    enum read_result result = READ_END;
    int status = 0;
    begin_pass(p, in);
    if (p->format == FORMAT_JSON && in->content == CONTENT_OBJECTS && !p->content)
        lines_notice(&in->lines, "each object is sent whole, as the value of a record");

    while (!status && !sender_has_given_up(&p->sender) && (result = read_record(p, in)) <= READ_BAD_RECORD) {
        if ((status = check_format(p, &in->lines))) break;
        if (!result) notice_time(p, in);
        if (result)
            sender_complain(&p->sender, in->place, in->lines.why);
        else if (!(status = check_partition(p, in->place)))
            send_record(p, in->place);
    }
    if (result == READ_FAILED) status = cli_fail("%s: %s", in->lines.name, in->lines.why);

    end_pass(in);
    return status;
}

static int send_whole(struct producer *p, int file) {
    const char *path = path_of(p, file), *name = strcmp(path, "-") ? path : "standard input";
    uint8_t *bytes;
    size_t n;
    if ((p->has_schema ? input_read_text : input_read)(path, PRODUCE_LINE_MAX, &bytes, &n))
        return errno == EFBIG ? cli_fail("%s is too large for a record: this command's limit is 1 GiB", name)
                              : cli_fail("%s cannot be read: %s", name, strerror(errno));

    p->read++;
    produce_record_reset(&p->record);
    produce_split(&p->record, (const char *)bytes, n, NULL, 0);
    send_record(p, (struct produce_place){.file = (uint64_t)file});
    free(bytes);
    return 0;
}

/* A mistyped name among several must not leave the files before it sent. */
static int check_names(const struct producer *p) {
    for (int file = 1; file < p->c->args_n; file++) {
        const char *path = path_of(p, file);
        struct stat about;
        if (!strcmp(path, "-")) continue;
        if (access(path, R_OK) || stat(path, &about))
            return cli_fail("%s cannot be read: %s", path, strerror(errno));
        if (S_ISDIR(about.st_mode)) return cli_fail("%s cannot be read: %s", path, strerror(EISDIR));
    }
    return 0;
}

static int send_files(struct producer *p) {
    int first = p->c->args_n > 1, end = first ? p->c->args_n : 1, status = check_names(p);
    if (status) return status;
    if (p->format == FORMAT_WHOLE) {
        for (int file = first; file < end && !status && !is_at_end(p); file++) status = send_whole(p, file);
        return status;
    }

    /* The first file stays open between the passes, because it may be a pipe. */
    struct input in;
    status = open_input(p, first, &in);
    if (!status && p->format != FORMAT_VALUE) {
        status = check_input(p, &in);
        for (int file = first + 1; file < end && !status; file++) status = check_later_file(p, file);
        p->read = 0;
    }
    if (!status) status = send_input(p, &in);
    close_input(&in);

    for (int file = first + 1; file < end && !status; file++) {
        status = open_input(p, file, &in) ?: send_input(p, &in);
        close_input(&in);
    }
    return status;
}

/* ---- set-up ---- */

static int parse_headers(struct sender *s) {
    const char *text;
    for (int at = 0; (text = cli_next(s->c, "header", &at));) {
        const char *equal = strchr(text, '=');
        if (!equal || equal == text) return cli_wrong_usage("-H %s: expected NAME=VALUE", text);
        if (s->headers_n == PRODUCE_HEADERS_MAX)
            return cli_wrong_usage("more than %d headers", PRODUCE_HEADERS_MAX);
        s->headers[s->headers_n++] = (struct produce_header){.name = text,
                                                             .name_len = (size_t)(equal - text),
                                                             .value = equal + 1,
                                                             .value_len = strlen(equal + 1)};
    }
    return 0;
}

static int parse_format(struct producer *p) {
    static const char names[][8] = {"value", "json", "csv", "whole"};
    const char *format = cli_get(p->c, "format"), *encoding = cli_get(p->c, "encoding");
    struct lines_options *o = &p->reading;
    while (format && p->format < FORMAT_WHOLE && strcmp(format, names[p->format]) != 0) p->format++;
    if (encoding && p->format == FORMAT_WHOLE)
        return cli_wrong_usage("--encoding cannot be used with --format whole");

    o->needs_text = p->format != FORMAT_VALUE || (p->has_schema && !cli_has(p->c, "key-delimiter"));
    o->is_binary = encoding && !strcmp(encoding, "binary");
    o->has_charset = encoding && !o->is_binary;
    while (o->has_charset && o->charset < CHARSET_CP1252 &&
           strcasecmp(encoding, charset_name(o->charset)) != 0)
        o->charset++;
    return 0;
}

/* Each option that concerns only the user's own objects says that the files have such. */
static int parse_content(struct producer *p) {
    static const char names[][12] = {"key-column", "text-column", "header-line", "decimal"};
    struct cli *c = p->c;
    const char *as = cli_get(c, "as"), *decimal = cli_get(c, "decimal"), *column;
    bool is_structured = p->format == FORMAT_JSON || p->format == FORMAT_CSV;
    if (as && !is_structured) return cli_wrong_usage("--as works only with -f csv or -f json");
    if (as) p->content = strcmp(as, "records") ? CONTENT_OBJECTS : CONTENT_RECORDS;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        bool suits_json = i == 0;
        if (!cli_has(c, names[i])) continue;
        if (!(suits_json ? is_structured : p->format == FORMAT_CSV))
            return cli_wrong_usage("--%s works only with -f csv%s", names[i],
                                   suits_json ? " or -f json" : "");
        if (p->content == CONTENT_RECORDS)
            return cli_wrong_usage("--%s and `--as records` cannot be used together", names[i]);
        p->content = CONTENT_OBJECTS;
    }

    p->target.key_column = cli_get(c, "key-column");
    p->sheets.header_line = cli_number(c, "header-line", 1, INT32_MAX, 0);
    p->sheets.constant_key = p->key;
    if (decimal) p->sheets.decimal_mark = strcmp(decimal, "comma") ? '.' : ',';
    for (int at = 0; (column = cli_next(c, "text-column", &at));) vec_push(&p->sheets.text_columns, column);
    return 0;
}

static int parse_options(struct producer *p) {
    struct cli *c = p->c;
    const char *delimiter = cli_get(c, "key-delimiter");
    p->has_schema = cli_has(c, "value-schema");
    p->key = cli_get(c, "key");
    p->empty_is_null = cli_has(c, "empty-is-null");
    p->partition = (int32_t)cli_number(c, "partition", 0, INT32_MAX, -1);
    p->keeps_partitions = p->partition < 0 && !cli_has(c, "repartition");
    p->limit = cli_number(c, "count", 1, INT64_MAX, 0);
    p->timeout_ms = (int)cli_number(c, "timeout-ms", 1, 3600000, 30000);
    int status = parse_format(p) ?: parse_content(p);
    if (status) return status;

    if (p->partition >= 0 && cli_has(c, "repartition"))
        return cli_wrong_usage("--partition and --repartition cannot be used together");
    if (delimiter && p->format != FORMAT_VALUE)
        return cli_wrong_usage("--key-delimiter works only with --format value");
    if (delimiter) {
        p->delimiter = xstrdup(delimiter);
        long n = unescape(p->delimiter);
        if (n < 1) return cli_wrong_usage("-k %s: expected characters, \\t, \\n, \\0 or \\xHH", delimiter);
        p->delimiter_len = (size_t)n;
    }

    status = parse_headers(&p->sender);
    return status ? status : c->failed;
}

/* By default a broker creates any topic that a producer names, and so also a mistyped one. */
static void notice_new_topic(const struct producer *p) {
    if (p->before.is_missing)
        fprint_escaped(stderr, "ottla: note: topic '%s' did not exist, and was created%s\n", p->sender.topic,
                       p->before.offer);
}

static int find_topic(struct producer *p) {
    const char *topic = p->sender.topic;
    p->partitions = kafka_partitions(p->c, p->sender.rk, topic, p->timeout_ms, true);
    if (p->partitions < 0) return CLI_FAILED;

    notice_new_topic(p);
    if (p->partition < p->partitions) return 0;
    return cli_fail("topic '%s' has %d partition%s; there is no partition %d", topic, p->partitions,
                    p->partitions == 1 ? "" : "s", p->partition);
}

static void print_summary(const struct sender *s) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, "topic", s->topic);
    json_int(&j, "sent", s->sent);
    json_int(&j, "failed", s->failed);
    json_int(&j, "bytes", s->bytes);
    json_int(&j, "ms", clock_mono_ms() - s->started_ms);
    json_close(&j, '}');
    json_print(&j);
}

/* An empty input is no failure, but headers or a key suggest that one record was meant. */
static void notice_no_records(const struct producer *p) {
    bool means_one = p->format == FORMAT_VALUE && (p->sender.headers_n || p->key);
    fprint_escaped(stderr, "ottla: note: 0 records were sent to '%s', because the input has none%s\n",
                   p->sender.topic,
                   means_one ? "; `echo | ottla produce ...` sends one with an empty value" : "");
}

/* Tells whoever is about to run the command again what the topic already has. An interrupt is the usual way
 * to end standard input, but it leaves a file unfinished. */
static void warn_of_second_run(const struct producer *p, int status) {
    const struct sender *s = &p->sender;
    bool is_cut_short = status || (kafka_interrupted() && p->c->args_n > 1);

    if (is_cut_short && s->sent)
        cli_fail("stopped after %lld record%s had been sent to '%s'; a second run would send %s again",
                 (long long)s->sent, s->sent == 1 ? "" : "s", s->topic, s->sent == 1 ? "it" : "them");
    if (s->in_doubt)
        cli_fail("%lld failed record%s may be in '%s' nevertheless, because the broker did not confirm or "
                 "reject the write; look there before you retry",
                 (long long)s->in_doubt, s->in_doubt == 1 ? "" : "s", s->topic);
}

/* Records that have to be sent again must not wait for the pipe's next line. */
static bool tend_sender(void *sender) {
    sender_tend(sender);
    return !kafka_interrupted();
}

static int produce(struct cli *c) {
    struct producer p = {
        .c = c, .schemas = record_schemas_create(c), .sender = {.c = c, .topic = c->args[0]}};
    struct sender *s = &p.sender;
    produce_record_init(&p.record);
    int status = parse_options(&p);
    if (!status) status = confirm_records(c, s->topic);
    if (!status) status = kafka_check_topic(c, s->topic, &p.before);
    if (!status) status = record_schemas_choose(p.schemas, s->topic, true);
    if (!status) status = record_schemas_choose(p.schemas, s->topic, false);
    if (!status) status = sender_start(s);
    if (status) goto out;
    kafka_catch_signals();
    if ((status = find_topic(&p))) goto out;

    progress_init(&s->progress);
    s->progress.on = s->progress.on && !(c->args_n < 2 && isatty(STDIN_FILENO)); /* it would disturb typing */
    s->started_ms = clock_mono_ms();
    p.reading.on_idle = tend_sender;
    p.reading.ctx = s;
    status = send_files(&p);
    sender_finish(s);

    if (c->json) print_summary(s);
    if (!c->json && !status && !p.read && !kafka_interrupted()) notice_no_records(&p);
    if (s->timed_out) kafka_check_every(c); /* finds out why */
    if (s->was_denied) kafka_denied(c, "write", s->topic);
    warn_of_second_run(&p, status);
    if (s->failed && !status)
        status =
            cli_fail("%lld of %lld record%s %s not sent to '%s'", (long long)s->failed, (long long)p.read,
                     p.read == 1 ? "" : "s", s->failed == 1 ? "was" : "were", s->topic);
out:
    sender_free(s);
    produce_record_free(&p.record);
    record_schemas_free(p.schemas);
    free(p.delimiter);
    vec_free(&p.sheets.text_columns);
    return status;
}

static const struct cli_option options[] = {
    {'k', "key-delimiter", "TEXT",
     "the separator between key and value in a line (\\t is a tab); a line without it has no key"},
    {0, "key", "TEXT", "the key for records that have none"},
    {'H', "header", "NAME=VALUE", "add this header to every record; may be repeated"},
    {'f', "format", "FORMAT", "one record per line (the default), JSON object, CSV row or file",
     "value json csv whole"},
    {0, "as", "KIND",
     "what CSV rows and JSON objects are: records with a key and a value, or your own objects, which are "
     "sent whole (default: detected)",
     "records objects"},
    {0, "key-column", "NAME", "take each record's key from this CSV column or JSON member"},
    {0, "text-column", "NAME", "keep this CSV column as text, even if it has numbers; may be repeated"},
    {0, "header-line", "N", "the line that names the CSV columns (default: detected)"},
    {0, "decimal", "MARK", "the decimal separator of numbers in CSV (default: detected)", "point comma"},
    {0, "encoding", "NAME",
     "the input's encoding (default: detected); binary sends all bytes unchanged, including CR and gzip",
     "utf-8 utf-16le utf-16be windows-1252 binary"},
    {'p', "partition", "N",
     "send all records to this partition (default: the record's own, or by its key's hash, as in Java)"},
    {0, "repartition", NULL, "choose partitions by key, even if the records specify a partition"},
    {'z', "compression", "CODEC", "the compression codec (default: none)", KAFKA_COMPRESSIONS},
    {'a', "acks", "ACKS", "which acknowledgements to wait for (default: all)", "0 1 all"},
    {'i', "idempotent", NULL,
     "insist on an idempotent producer (default: idempotent if the settings and the cluster allow it)"},
    {'n', "count", "N", "stop after this many records"},
    {'0', "empty-is-null", NULL, "send empty values as null (tombstones)"},
    {'s', "value-schema", "SCHEMA",
     "encode JSON values with this schema: latest (of TOPIC-value), an id, or SUBJECT[@VERSION]"},
    {0, "key-schema", "SCHEMA",
     "encode JSON keys with this schema: latest (of TOPIC-key), an id, or SUBJECT[@VERSION]"},
    {0, "value-message", "NAME", "the message type in the values' Protobuf schema (default: the first)"},
    {0, "key-message", "NAME", "the message type in the keys' Protobuf schema (default: the first)"},
    {0, "no-schema", NULL, "do not look for the topic's schema: send your own objects as plain JSON"},
    SCHEMA_REGISTRY_OPTION,
    CONFIRM_OPTION,
    {0},
};
static const struct cli_example examples[] = {
    {"echo hello | ottla produce greetings", "one record per line"},
    {"ottla produce orders -k : -z zstd orders.txt", "lines like 17:{\"price\":3}; 17 is the key"},
    {"ottla produce orders -f json < dump.jsonl", "load the output of `ottla consume orders -f json`"},
    {"ottla produce smaller -f json --repartition dump.jsonl.gz",
     "load a dump into a topic with a different number of partitions"},
    {"ottla produce prices -f csv prices.csv", "a CSV file with the columns key and value"},
    {"ottla produce orders -f csv --key-column id orders.csv",
     "any other sheet: each row becomes a JSON object"},
    {"ottla produce orders -s latest orders.jsonl", "JSON lines, encoded with the schema of orders-value"},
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
