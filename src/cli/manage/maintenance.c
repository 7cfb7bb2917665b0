/* ottla cluster maintenance start|stop. */
#include "client/admin/maintenance.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/admin.h"
#include "cli/manage/cluster.h"
#include "cli/output.h"

static void begin_json(struct json *j, int32_t broker, bool is_on) {
    json_init(j);
    json_open(j, '{');
    json_int(j, "broker", broker);
    json_bool(j, "maintenance", is_on);
}

static void on_interrupt(int number) {
    static const char text[] =
        "ottla: interrupted; the broker may be in maintenance by now. Repeat the command, "
        "or end that with `ottla cluster maintenance stop`\n";
    (void)!write(STDERR_FILENO, text, sizeof text - 1);
    _exit(128 + number);
}

static int start_maintenance(const struct cli *c, struct admin *a, int32_t broker) {
    struct maintenance_start result;
    sigaction(SIGINT, &(struct sigaction){.sa_handler = on_interrupt}, NULL);
    if (maintenance_start(a, broker, cli_has(c, "force"), &result)) return CLI_FAILED;
    cli_note(result.danger);
    cli_note(result.warning);

    struct json j;
    begin_json(&j, broker, true);
    json_int(&j, "moved", result.moved);
    json_int(&j, "leads", result.kept);
    json_close(&j, '}');
    json_print_if(c->json, &j);
    if (c->json) return 0;

    char count[COUNT_TEXT];
    printf("broker %d is in maintenance, and has handed over %s\n", broker,
           format_count(count, result.moved, "partition"));
    if (result.kept > 0)
        printf("it still leads %s, for which no other replica is ready\n",
               format_count(count, result.kept, "partition"));
    if (!result.danger) puts("it can be stopped now: writes and the quorum do not need it");
    printf("when you are done: ottla cluster maintenance stop %d\n", broker);
    return 0;
}

static int stop_maintenance(const struct cli *c, struct admin *a, int32_t broker) {
    bool was_on;
    if (maintenance_stop(a, broker, &was_on)) return CLI_FAILED;

    struct json j;
    begin_json(&j, broker, false);
    json_close(&j, '}');
    json_print_if(c->json, &j);
    if (c->json) return 0;

    if (was_on)
        printf("broker %d is out of maintenance, and leads its partitions again once it is in sync\n",
               broker);
    else
        printf("broker %d was not in maintenance\n", broker);
    return 0;
}

int cluster_maintenance(struct cli *c) {
    bool starts = !strcmp(c->args[0], "start");
    int64_t broker;
    if (!starts && strcmp(c->args[0], "stop") != 0)
        return cli_wrong_usage("expected start or stop, not '%s'", c->args[0]);
    if (cli_parse_number(c->args[1], 0, INT32_MAX, &broker))
        return cli_wrong_usage("'%s' is not a broker id", c->args[1]);
    if (!starts && cli_has(c, "force")) return cli_wrong_usage("--force is only for start");

    struct admin a;
    int status = admin_begin(c, &a);
    if (!status) status = (starts ? start_maintenance : stop_maintenance)(c, &a, (int32_t)broker);
    admin_end(&a);
    return status;
}
