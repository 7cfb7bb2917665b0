/* Private to kafka-dump-log: the state of a dump. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_DUMP_LOG_H
#define OTTLA_CLI_KAFKA_TOOLS_DUMP_LOG_H

#include "cli/disk/log.h"
#include "cli/kafka_tools/tool.h"

/* Kinds of errors in a file, in the order in which they are printed. */
enum complaint { INDEX_MISMATCH, TIME_MISMATCH, TIME_ORDER, TIME_NOT_FOUND, NOT_CONSECUTIVE, COMPLAINTS };

/* How keys and values are shown if no other decoder was chosen. */
enum plain { PLAIN_STRING, PLAIN_INTEGER, PLAIN_LONG };

struct dump {
    struct tool_run *r;
    const char *path, *name; /* name: the path without its directories */
    enum log_decode decode;
    enum plain key, value;
    bool contents, deep, skip_metadata, verify_only, sanity_only;
    int64_t max_bytes;
    struct codec *codec;
    struct strbuf line;
    struct strbuf complaints[COMPLAINTS];
    bool complained[COMPLAINTS]; /* already reported for this file */
};

/* Notes an error, with two numbers, to be printed at the end. */
void dump_complain(struct dump *d, enum complaint what, int64_t a, int64_t b);
/* Dumps a segment. false: r->why. */
bool dump_open(struct dump *d, const char *path, struct log_batches *b);
/* Dumps the file d->path. false: Kafka's tool would throw; r->why. */
bool dump_index(struct dump *d);
bool dump_time_index(struct dump *d);
bool dump_txn_index(struct dump *d);
bool dump_producers(struct dump *d);

#endif
