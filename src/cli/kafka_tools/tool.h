/* Shared by Kafka's tools: options parsed as jopt-simple does, a client like Java's Admin with
 * --command-config, and errors in the words of the Java client.
 *
 * An option is written --name value, --name=value or -name value; names cannot be abbreviated. After a wrong
 * command line, the tool prints one sentence and the options to stderr, with exit status 1. --help does the
 * same. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_TOOL_H
#define OTTLA_CLI_KAFKA_TOOLS_TOOL_H

#include "base/sort.h"
#include "base/strbuf.h"
#include "cli/admin.h"
#include "client/admin/send.h"

enum { TOOL_RESPONSE_MAX = 256 << 20 }; /* bytes */

enum tool_value {
    TOOL_FLAG,     /* no value */
    TOOL_TEXT,     /* a value */
    TOOL_INT,      /* a value, a Java int */
    TOOL_LONG,     /* a value, a Java long */
    TOOL_DOUBLE,   /* a value, a Java double */
    TOOL_OPTIONAL, /* a value unless an option follows */
    TOOL_SOME,     /* values until an option follows, at least one */
};

struct tool_option {
    const char *name;
    enum tool_value value;
    const char *is; /* what --help calls the value */
    const char *help;
};

struct tool {
    const char *name;                  /* "kafka-topics" */
    const char *about;                 /* the first line of --help */
    const struct tool_option *options; /* ends with a {0} */
    bool late;                         /* tool_numbers, not tool_begin, rejects wrong numbers */
    bool argparse;                     /* uses argparse4j: no --version, and status 0 without arguments */
    /* "describe upgrade": a tool that argparse4j reads. Its first argument is one of them, and --help goes to
     * stdout with status 0. */
    const char *commands;
};

#define TOOL_CONNECTION                                                                                      \
    {"bootstrap-server", TOOL_TEXT, "host:port,...", "the cluster's address"}, {                             \
        "command-config", TOOL_TEXT, "file", "properties of the client"                                      \
    }

/* A parsed command line, and the outcome of the run. */
struct tool_run {
    const struct tool *tool;
    struct tool_setting {
        const struct tool_option *option;
        const char *value; /* in argv; NULL: none */
    } * settings;
    int settings_n;
    char **args; /* arguments that are not options, in argv */
    int args_n;
    const char *command; /* one of tool.commands: args[0] */
    struct admin admin;  /* after tool_connect */
    int status;          /* exit status of a wrong command line */
    int16_t code;        /* Kafka's error of the last failure, or 0 */
    char why[1000];      /* its text */
};

/* ---- running and failing: tool.c ---- */

/* Runs a whole tool: parses the command line and calls `run`. If that returns false, it has either set
 * r->status, or r->why is printed to stderr, with status 1. */
int tool_main(const struct tool *t, int argc, char **argv, bool (*run)(struct tool_run *r));
/* n cleared items in the run's arena, never NULL. If that is full, the tool ends with status 1. */
void *tool_array(struct tool_run *r, int64_t n, size_t size);
/* Stores an error of Kafka's in r->code and r->why; true for code 0. message: from the broker, may be
 * null. */
bool tool_check(struct tool_run *r, int16_t code, struct kstr message);
/* For tools that print errors to stdout: prints r->why with this prefix, sets the status to 1, and returns
 * false. */
bool tool_complain(struct tool_run *r, const char *front);
/* Stores a text in r->why; returns false. */
bool tool_fail(struct tool_run *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The Java client's exception for an error code, "UnknownTopicOrPartitionException". text: provided by the
 * caller. */
const char *tool_exception(int16_t code, char text[100]);
/* r->why with the full name of the exception in front, as an ExecutionException has it. From the arena. */
const char *tool_execution_text(struct tool_run *r);

/* ---- the command line: tool_options.c ---- */

/* Parses the command line. false: it is wrong, or has --help or --version; r->status is the exit status. Call
 * tool_end in either case. */
bool tool_begin(struct tool_run *r, const struct tool *t, int argc, char **argv);
void tool_end(struct tool_run *r);

bool tool_has(const struct tool_run *r, const char *option);
/* The first value, or NULL. */
const char *tool_get(const struct tool_run *r, const char *option);
/* The values of a repeated option, one at each call. Start with *at 0; NULL at the end. */
const char *tool_next(const struct tool_run *r, const char *option, int *at);
/* All of them, from the arena. */
struct kstr *tool_values(struct tool_run *r, const char *option, int32_t *n);
/* How often is the option given? */
int tool_times(const struct tool_run *r, const char *option);
/* How many of these space-separated options are given? */
int tool_count(const struct tool_run *r, const char *options);
/* Checks that all numeric options have numbers. false: r->why. */
bool tool_numbers(struct tool_run *r);
int64_t tool_number(const struct tool_run *r, const char *option, int64_t standard);
double tool_real(const struct tool_run *r, const char *option, double standard);
/* Like admin_parse_ints, but rejects spaces, as the reference's Integer.parseInt does. */
int tool_parse_ints(struct tool_run *r, const char *text, int32_t **v, int32_t *n);

/* Prints one sentence and the options to stderr; sets r->status to 1 and returns false. */
bool tool_usage(struct tool_run *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Requires all of these space-separated options. If one is missing, calls tool_usage. */
bool tool_required(struct tool_run *r, const char *options);
/* If `used` is given, forbids these space-separated options. If one is given, too, calls tool_usage. */
bool tool_excludes(struct tool_run *r, const char *used, const char *options);

/* ---- the client: tool_client.c ---- */

/* Makes the client r->admin, with --bootstrap-server (or the given servers) and --command-config. timeout_ms:
 * for each call. false: r->why. */
bool tool_connect(struct tool_run *r, const char *bootstrap, int timeout_ms);
/* Was --bootstrap-controller given? Then the client talks to the quorum, and its nodes are the
 * controllers. */
bool tool_asks_controllers(const struct tool_run *r);
/* Connects to --bootstrap-server or --bootstrap-controller. */
bool tool_connect_either(struct tool_run *r, int timeout_ms);
/* The same, with the properties of this file (NULL: none). */
bool tool_connect_with(struct tool_run *r, const char *bootstrap, const char *path, int timeout_ms);
/* An absolute path for a path relative to the working directory. From the arena. */
const char *tool_absolute(struct tool_run *r, const char *path);
struct properties;
/* Reads a properties file. Call properties_free in either case. false: r->why. */
bool tool_properties(struct tool_run *r, const char *path, struct properties *p);
/* The same without trimming the values, for a file that Kafka does not read through ConfigDef. */
bool tool_raw_properties(struct tool_run *r, const char *path, struct properties *p);
/* Takes the result of a function of client/admin. false: r->why has the reason, and r->code is 0. */
bool tool_done(struct tool_run *r, int err);
/* As in client/admin/send.h, followed by tool_done. A response that has an error of Kafka's returns true. */
bool tool_ask(struct tool_run *r, int16_t key, const void *request, void *response);
bool tool_ask_controller(struct tool_run *r, int16_t key, const void *request, void *response);
/* No error in the response makes it repeat the request. */
bool tool_ask_controller_once(struct tool_run *r, int16_t key, const void *request, void *response);
bool tool_ask_coordinator(struct tool_run *r, const char *name, int16_t key, const void *request,
                          void *response);
bool tool_ask_node(struct tool_run *r, int32_t node, int16_t key, const void *request, void *response);
struct api_versions_response;
/* Gets the ApiVersions of a node, or of any (-1). */
bool tool_ask_versions(struct tool_run *r, int32_t node, struct api_versions_response *a);
/* Finds the coordinator of a group or a transaction (FindCoordinator's key types). */
enum tool_key { TOOL_KEY_GROUP, TOOL_KEY_TRANSACTION };
struct tool_node {
    int32_t id, port;
    struct kstr host;
};
bool tool_coordinator(struct tool_run *r, const char *name, enum tool_key type, struct tool_node *node);

/* ---- as Java does it: tool_java.c ---- */

/* Prints and frees a table as the reference's ToolsUtils does, with a tab after each column. */
struct table;
void tool_table(struct table *t);

/* Finds topics by a pattern, as org.apache.kafka.server.util.TopicFilter.IncludeList does: a list of regular
 * expressions. NULL: r->why. */
struct regex;
struct regex *tool_topic_pattern(struct tool_run *r, const char *text);
bool tool_has_name(const struct kstr *names, int32_t n, struct kstr name);
/* Is it an internal topic, such as __consumer_offsets? */
bool tool_is_internal(struct kstr topic);

/* These sort an array as a java.util.HashMap returns its entries, which is the order in which the tools
 * print. The key is the item itself or its `member`, an ASCII struct kstr, or its `topic` and `partition`.
 * room: the capacity with which the map was created; 0: the default. */
#define tool_sort_names(r, names, n)                                                                         \
    tool_sort_items(r, names, n, sizeof(struct kstr), (struct sort_key){SORT_KSTR, 0}, (struct sort_key){0}, \
                    0)
#define tool_sort_by(r, items, n, member, room)                                                              \
    tool_sort_items(r, items, n, sizeof *(items), SORT_KEY(items, member), (struct sort_key){0}, room)
#define tool_sort_partitions(r, items, n)                                                                    \
    tool_sort_items(r, items, n, sizeof *(items), SORT_KEY(items, topic), SORT_KEY(items, partition), 0)
void tool_sort_items(struct tool_run *r, void *items, int32_t n, size_t size, struct sort_key name,
                     struct sort_key partition, int32_t room);
/* The same order as indexes into hashes, from the arena. */
const int32_t *tool_hash_order(struct tool_run *r, const uint32_t *hashes, int32_t n, int32_t room);
/* The Java hash code of a TopicPartition. */
uint32_t tool_hash_partition(struct kstr topic, int32_t partition);

#endif
