/* Private to the console consumers: prints records to stdout as Kafka's formatters do. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_CONSOLE_FORMAT_H
#define OTTLA_CLI_KAFKA_TOOLS_CONSOLE_FORMAT_H

#include "cli/disk/log.h"
#include "cli/kafka_tools/console.h"
#include "kafka/config/properties.h"

/* One record to print. Borrowed. */
struct console_record {
    int64_t offset, timestamp;
    int32_t partition;
    int delivery;          /* for share groups; otherwise -1 */
    const char *time_type; /* "CreateTime", "LogAppendTime"; NULL: no timestamp */
    const void *key, *value;
    size_t key_len, value_len;
    const struct record_header *headers;
    int headers_n;
};

/* How a deserializer shows bytes. */
enum console_deserializer { AS_BYTES, AS_STRING, AS_SHORT, AS_INTEGER, AS_LONG, AS_BOOLEAN };

enum console_class { FORMAT_DEFAULT, FORMAT_NOTHING, FORMAT_COORDINATOR };

struct console_format {
    enum console_class class;
    bool timestamp, key, offset, delivery, epoch, partition, headers, value;
    const char *key_separator, *line_separator, *headers_separator, *null_literal;
    enum console_deserializer of_key, of_value, of_headers;
    enum log_decode decode; /* FORMAT_COORDINATOR */
    uint32_t types;         /* the record types to print, as bits; 0: all */
    struct properties file; /* from --formatter-config */
};

/* The options of the console consumers that choose the format. */
#define CONSOLE_FORMAT_OPTIONS                                                                               \
    {"formatter", TOOL_TEXT, "class",                                                                        \
     "org.apache.kafka.tools.consumer.{Default,Logging,NoOp,Offsets,GroupMetadata,TransactionLog,"           \
     "ShareGroup,group.share.ShareGroupState}MessageFormatter"},                                             \
        {"property", TOOL_TEXT, "key=value", "the old name of --formatter-property"},                        \
        {"formatter-property", TOOL_TEXT, "key=value",                                                       \
         "print.{timestamp,key,offset,delivery,epoch,partition,headers,value}, "                             \
         "{key,line,headers}.separator, null.literal, {key,value,headers}.deserializer"},                    \
        {"formatter-config", TOOL_TEXT, "file", "such properties"},                                          \
        {"key-deserializer", TOOL_TEXT, "class", "of keys"}, {                                               \
        "value-deserializer", TOOL_TEXT, "class", "of values"                                                \
    }

/* Reads these options. false: they are wrong, and the error is printed. Call console_format_end in either
 * case. */
bool console_format_begin(struct tool_run *r, struct console_format *f);
void console_format_end(struct console_format *f);
/* false: the reference's formatter would throw; r->why. */
bool console_format_print(struct tool_run *r, const struct console_format *f, const struct console_record *m);

#endif
