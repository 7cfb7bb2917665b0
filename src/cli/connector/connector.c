/* ottla connector: its table. */
#include "cli/connector/connector.h"

#include "cli/connector/commands.h"

/* ---- running a command ---- */

static int run_command(struct cli *c, connector_command *command) {
    if (c->args_n && !*c->args[0]) return cli_wrong_usage("the name is empty");

    struct admin admin;
    int status = admin_begin(c, &admin);
    if (!status) {
        struct connect_api api;
        connect_api_init(&api, c, &admin);
        status = connect_api_use_named(&api);
        if (!status && !api.url && connect_api_locate(&api)) status = connect_api_fail(&api);
        if (!status) status = command(&api);
        connect_api_free(&api);
    }
    admin_end(&admin);
    return status;
}

static int run_list(struct cli *c) { return run_command(c, connector_list); }
static int run_create(struct cli *c) { return run_command(c, connector_create); }
static int run_describe(struct cli *c) { return run_command(c, connector_describe); }
static int run_update(struct cli *c) { return run_command(c, connector_update); }
static int run_pause(struct cli *c) { return run_command(c, connector_pause); }
static int run_resume(struct cli *c) { return run_command(c, connector_resume); }
static int run_stop(struct cli *c) { return run_command(c, connector_stop); }
static int run_restart(struct cli *c) { return run_command(c, connector_restart); }
static int run_delete(struct cli *c) { return run_command(c, connector_delete); }
static int run_offsets(struct cli *c) { return run_command(c, connector_offsets); }
static int run_plugins(struct cli *c) { return run_command(c, connector_plugins); }

/* ---- the table ---- */

/* clang-format off */
#define NO_WAIT_OPTION \
    {0, "no-wait", NULL, "return once the change is stored, without waiting for the tasks"}
#define FORCE_OPTION {0, "force", NULL, "do not ask for confirmation"}
/* clang-format on */

static const struct cli_option read_options[] = {WEB_OPTION, {0}};
static const struct cli_option state_options[] = {NO_WAIT_OPTION, WEB_OPTION, {0}};
static const struct cli_option create_options[] = {
    {0, "stopped", NULL, "create the connector stopped, so that its offsets can be set first"},
    NO_WAIT_OPTION,
    WEB_OPTION,
    {0},
};
static const struct cli_option update_options[] = {
    {0, "unset", "KEY", "remove this key; may be repeated"},
    NO_WAIT_OPTION,
    WEB_OPTION,
    {0},
};
static const struct cli_option restart_options[] = {
    {0, "only-failed", NULL, "restart only failed tasks"},
    {0, "task", "N", "restart only this task"},
    NO_WAIT_OPTION,
    WEB_OPTION,
    {0},
};
static const struct cli_option delete_options[] = {FORCE_OPTION, WEB_OPTION, {0}};
static const struct cli_option offsets_options[] = {
    {0, "set", "FILE", "set the offsets from this file, in the format that --json prints", NULL, HINT_FILE},
    {0, "reset", NULL, "delete all offsets, so that the connector starts over"},
    FORCE_OPTION,
    WEB_OPTION,
    {0},
};
static const struct cli_option plugins_options[] = {
    {0, "all", NULL, "include converters and transformations; with CLASS, include keys that have no effect"},
    WEB_OPTION,
    {0},
};

static const struct cli_example list_examples[] = {
    {"ottla connector list",
     "show each connector's state, rate and lag, and why it has failed or is waiting"},
    {0}};
static const struct cli_example create_examples[] = {
    {"ottla connector create shop.json", "from a Kafka Connect file that includes the name"},
    {"ottla connector create shop2 shop.properties slot.name=shop2",
     "with a different name and one more key"},
    {"ottla connector create out connector.class=FileStreamSink topics=orders file=/srv/out/orders",
     "without a file"},
    {0}};
static const struct cli_example describe_examples[] = {
    {"ottla connector describe shop", "exits with status 1 if the connector or a task has failed"}, {0}};
static const struct cli_example update_examples[] = {
    {"ottla connector update out tasks.max=4 --unset transforms", "change or remove some keys"},
    {"ottla connector update shop shop.json", "replace the whole configuration"},
    {0}};
static const struct cli_example pause_examples[] = {
    {"ottla connector pause out", "pause until `ottla connector resume out`"}, {0}};
static const struct cli_example resume_examples[] = {
    {"ottla connector resume out", "continue from the stored offsets"}, {0}};
static const struct cli_example stop_examples[] = {
    {"ottla connector stop out", "required before changing its offsets"}, {0}};
static const struct cli_example restart_examples[] = {
    {"ottla connector restart out --only-failed", "after fixing the cause of a failure"}, {0}};
static const struct cli_example delete_examples[] = {
    {"ottla connector delete shop", "also reports what is left behind, such as a replication slot"}, {0}};
static const struct cli_example offsets_examples[] = {
    {"ottla connector offsets out --json", "show the current offsets"},
    {"ottla connector offsets out --set offsets.json", "rewind, or skip a record"},
    {0}};
static const struct cli_example plugins_examples[] = {
    {"ottla connector plugins", "list the connector classes"},
    {"ottla connector plugins PostgresConnector", "show the configuration keys of one class"},
    {0}};

static const char create_details[] =
    "FILE is JSON or properties, as for Kafka Connect. If NAME is omitted, FILE must contain a /, end in\n"
    ".json or .properties, or be - for standard input. If a task fails or has to wait, the connector is\n"
    "still created, but the exit status is 1.";

enum { FLAGS = CLI_CLIENT | CLI_JSON };

static const struct cli_command commands[] = {
    {"list", "", "list the connectors", run_list, NULL, read_options, list_examples, NULL, FLAGS},
    {"create", "[NAME] [FILE] [KEY=VALUE]...", "create a connector, and check that it runs", run_create, NULL,
     create_options, create_examples, create_details, FLAGS, HINT_FILE, 1, -1},
    {"describe", "NAME", "show a connector's tasks, topics and configuration", run_describe, NULL,
     read_options, describe_examples, NULL, FLAGS, .least = 1, .most = 1},
    {"update", "NAME [FILE] [KEY=VALUE]...", "change a connector's configuration", run_update, NULL,
     update_options, update_examples, "A file replaces the whole configuration. The tasks restart.", FLAGS,
     HINT_FILE, 1, -1},
    {"pause", "NAME", "pause a connector", run_pause, NULL, state_options, pause_examples, NULL, FLAGS,
     .least = 1, .most = 1},
    {"resume", "NAME", "resume a paused or stopped connector", run_resume, NULL, state_options,
     resume_examples, NULL, FLAGS, .least = 1, .most = 1},
    {"stop", "NAME", "stop a connector and shut down its tasks", run_stop, NULL, state_options, stop_examples,
     NULL, FLAGS, .least = 1, .most = 1},
    {"restart", "NAME", "restart a connector and its tasks", run_restart, NULL, restart_options,
     restart_examples, NULL, FLAGS, .least = 1, .most = 1},
    {"delete", "NAME", "delete a connector; its offsets are kept", run_delete, NULL, delete_options,
     delete_examples, NULL, FLAGS, .least = 1, .most = 1},
    {"offsets", "NAME", "show or change a connector's offsets", run_offsets, NULL, offsets_options,
     offsets_examples, "To change them, stop the connector first.", FLAGS, .least = 1, .most = 1},
    {"plugins", "[CLASS]", "list the plugin classes, or the configuration keys of one", run_plugins, NULL,
     plugins_options, plugins_examples, NULL, FLAGS, .most = 1},
    {0},
};
const struct cli_command cli_connector_command = {
    "connector", .summary = "list, create, describe, pause, resume, delete connectors", .commands = commands};
