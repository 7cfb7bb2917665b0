/* Commands as tables: what a command is called, takes and does. Parsing, --help and the shells' completion
 * all come from these tables, so each option is defined once.
 *
 * A command either has commands of its own (topic → create, list, …) or runs. Every command knows --help;
 * those with CLI_CLIENT also know -b/--bootstrap-server, --timeout-ms, --config-file and -X; those with
 * CLI_JSON --json. */
#ifndef OTTLA_CLI_COMMAND_H
#define OTTLA_CLI_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "cli/cli.h"
#include "cli/values.h"

enum cli_flags {
    CLI_CLIENT = 1,     /* talks to a cluster */
    CLI_JSON = 2,       /* can print JSON */
    CLI_LIBRDKAFKA = 4, /* its client is librdkafka, whose settings -X knows */
};

/* What the shell completes an option's value or an argument with. */
enum cli_hint { HINT_NONE, HINT_FILE, HINT_DIR, HINT_TOPIC, HINT_GROUP, HINT_LINK };

struct cli_option {
    char letter; /* 0: none */
    const char *name;
    const char *value;   /* what --help calls its value; NULL: it has none */
    const char *help;    /* one line */
    const char *choices; /* the allowed values, "none gzip …"; NULL: any */
    enum cli_hint hint;
};

struct cli_example {
    const char *line, *what;
};

struct admin;
struct cli;
struct client_config;

struct cli_command {
    const char *name;
    const char *arguments; /* as --help shows them: "TOPIC..." */
    const char *summary;
    int (*run)(struct cli *c);
    const struct cli_command *commands; /* ends with a {0}; NULL: this command runs */
    const struct cli_option *options;   /* ends with a {0}; NULL: only the common ones */
    const struct cli_example *examples; /* ends with a {0} */
    const char *details;                /* more for --help, or NULL */
    unsigned flags;
    enum cli_hint hint; /* for the arguments */
    int least, most;    /* how many arguments; most -1: any number */

    int (*with_admin)(struct cli *c, struct admin *a); /* what runs, if `run` is admin_run (cli/admin.h) */
};

/* A parsed command line. */
struct cli {
    const struct cli_command *command;
    char path[64]; /* "topic create" */
    struct cli_setting {
        const struct cli_option *option;
        const char *value; /* in argv; "" for an option without one */
    } * settings;
    int settings_n;
    char **args; /* arguments from argv */
    int args_n;
    bool json;
    struct client_config *client_config; /* NULL until client_config_of */
    int failed; /* exit status for the first wrong value that cli_number or the like has found; 0: none */
};

/* All that a verb does: finds the command, parses its options, then shows help or runs it. */
int cli_run(const struct cli_command *verb, int argc, char **argv);
/* Only parses. 0 with *out filled (call cli_free), CLI_USAGE after one line on stderr, or CLI_DONE + 100 if
 * help was requested. */
int cli_parse(const struct cli_command *verb, int argc, char **argv, struct cli *out);
void cli_free(struct cli *c);

/* The last value of an option, or NULL if it was not given; "" if it has no value. The command must have this
 * option. */
const char *cli_get(const struct cli *c, const char *option);
static inline bool cli_has(const struct cli *c, const char *option) { return cli_get(c, option) != 0; }
/* The values of a repeated option, one at each call. Start with *at 0; NULL at the end. */
const char *cli_next(const struct cli *c, const char *option, int *at);
/* A whole number in [min, max], or `standard` if the option was not given. For a wrong value also prints one
 * line and sets c->failed. An option in a unit of time takes a duration too (cli/time_options.h). */
int64_t cli_number(struct cli *c, const char *option, int64_t min, int64_t max, int64_t standard);
/* The same, but the number may end with k, m or g (powers of 1024). */
int64_t cli_size(struct cli *c, const char *option, int64_t min, int64_t max, int64_t standard);
/* The options that flags add, ending with a {0}. */
const struct cli_option *cli_common_options(unsigned flag);

#endif
