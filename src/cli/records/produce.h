/* The input formats of `ottla produce`. */
#ifndef OTTLA_CLI_RECORDS_PRODUCE_H
#define OTTLA_CLI_RECORDS_PRODUCE_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/strbuf.h"

enum { PRODUCE_HEADERS_MAX = 100, PRODUCE_LINE_MAX = 1 << 30, PRODUCE_WHY = 200 };
enum { PRODUCE_PIPE_MAX_WAIT_MS = 1000 }; /* how long in all a check waits for more of a pipe */
/* What produce_parse_json returns for the lines between the records of /api/topics/T/messages. */
enum { PRODUCE_NO_RECORD = 1 };

#define PRODUCE_CUT "the console's export truncated this large record; export it with `ottla consume -f json`"

struct produce_header {
    const char *name;
    const void *value; /* NULL: null */
    size_t name_len, value_len;
    long at; /* during parsing: the value's offset in `bytes`; -1: it is not in there */
};

/* What a line of JSON says about the schema of its key or value. */
struct produce_schema {
    struct kstr json;    /* the key or value as it was typed, without blanks; s NULL: the line has none */
    bool is_bytes;       /* it is given in base64 */
    int32_t id;          /* 0: none */
    const char *message; /* the name of the Protobuf message, or NULL */
};

/* One record to send. Pointers borrow from the line or from the record's own memory. */
struct produce_record {
    const void *key, *value; /* NULL: null */
    size_t key_len, value_len;
    int32_t partition; /* -1: chosen by the key */
    int64_t timestamp; /* 0: now */
    struct produce_header headers[PRODUCE_HEADERS_MAX];
    int headers_n;
    struct produce_schema key_schema, value_schema;
    const struct jvalue *object; /* the line of JSON, also if it is no record; NULL: it is no object */
    struct strbuf bytes;         /* decoded base64 and values that are JSON */
    struct arena tree;           /* the parsed line */
};

void produce_record_init(struct produce_record *r);
/* Clears the record, but keeps its memory for the next one. */
void produce_record_reset(struct produce_record *r);
void produce_record_free(struct produce_record *r);
/* Parses "key<delimiter>value". Without a delimiter the whole line is the value, and the key is null. */
void produce_split(struct produce_record *r, const char *line, size_t n, const char *delimiter,
                   size_t delimiter_len);
/* {"key":…, "value":…, "headers":{…}, "partition":n, "timestamp":ms}: the form that `ottla consume -f json`
 * prints and the console exports. Other names are ignored. keyBase64 and valueBase64 are for bytes that are
 * not text. headers may also be [[name, value], …]; a header's value may be {"base64":…}. A value that is not
 * a string is sent as JSON. keySchemaId, keyMessage and the same for the value go into key_schema and
 * value_schema.
 *
 * A line of /api/topics/T/messages is read, too: its key and value are {"text":…} or {"base64":…}.
 *
 * The line has a NUL after it. 0, PRODUCE_NO_RECORD, or OE_MALFORMED with `why`. */
int produce_parse_json(struct produce_record *r, const char *line, size_t n, char why[PRODUCE_WHY]);
/* Completes a record from CSV: decodes the base64 of a key or value whose schema says `is_bytes`, and takes
 * the headers from their JSON, or none from "". 0, or OE_MALFORMED with `why`. */
int produce_decode_cells(struct produce_record *r, const char *headers, char why[PRODUCE_WHY]);
/* A whole number in [min, max], also as pandas and spreadsheets write it: 3.0. 0, OE_MALFORMED or
 * OE_RANGE. */
int produce_parse_number(struct kstr text, int64_t min, int64_t max, int64_t *v);
/* A record's time: milliseconds since 1970, or a date. Returns as time_parse_date does. */
const char *produce_parse_time(const char *text, int64_t *ms);
/* Whether this JSON can be a key or value in such a line. Some valid JSON cannot: a name twice, a NUL in a
 * name, half a surrogate pair, a number beyond a double's range. */
bool produce_can_parse(const char *json, size_t n);

#endif
