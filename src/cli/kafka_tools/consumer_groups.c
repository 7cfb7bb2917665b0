/* kafka-consumer-groups: org.apache.kafka.tools.consumer.group.ConsumerGroupCommand. As in that tool, errors
 * from the cluster are printed to stdout, and the exit status stays 0. */
#include "cli/kafka_tools/consumer_groups.h"

#include <stdio.h>

#include "api/list_groups.h"
#include "base/re2.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/terminal.h"

/* ---- list ---- */

static void print_type(struct kstr type) {
    printf(" %-20s", kstr_is(type, "consumer")  ? "Consumer"
                     : kstr_is(type, "classic") ? "Classic"
                                                : "Unknown");
}

static bool list(struct tool_run *r) {
    bool type = tool_has(r, "type"), state = tool_has(r, "state");
    const char *types = tool_get(r, "type");
    struct list_groups_response_listed_group *v;
    int32_t n, kept = 0;
    int width = 15;
    if (types && !group_tool_words_are(types, "classic,consumer"))
        return tool_usage(r, "Invalid types list '%s'. Valid types are: Classic, Consumer", types);
    if (!group_tool_ask_list(r, &consumer_groups_kind, &v, &n)) return false;
    for (int32_t i = 0; i < n; i++)
        if (group_tool_is_among(v[i].group_type, types)) {
            v[kept++] = v[i];
            if (v[i].group_id.len > width) width = v[i].group_id.len;
        }
    if (type || state) {
        printf("%-*s", width + 10, "GROUP");
        if (type) printf(" %-20s", "TYPE");
        if (state) printf(" %-20s", "STATE");
        putchar('\n');
    }
    for (int32_t i = 0; i < kept; i++) {
        if (!type && !state) {
            print_escaped("%.*s\n", v[i].group_id.len, v[i].group_id.s);
            continue;
        }
        print_escaped("%-*.*s", width + 10, v[i].group_id.len, v[i].group_id.s);
        if (type) print_type(v[i].group_type);
        if (state) print_escaped(" %-20.*s", v[i].group_state.len, v[i].group_state.s);
        putchar('\n');
    }
    return true;
}

/* ---- offsets ---- */

/* Chooses the partitions of --topic, or all for which the group has offsets. */
static bool choose(struct tool_run *r, struct group_view *g) {
    struct group_view chosen = {.name = g->name};
    const char *text;
    if (!tool_done(r, group_ask_committed(&r->admin, g))) return false;
    if (tool_has(r, "all-topics")) return tool_done(r, group_ask_unlisted(&r->admin, g));
    if (!tool_has(r, "topic") && !tool_has(r, "from-file"))
        return tool_usage(r, "One of the reset scopes should be defined: --all-topics, --topic.");
    for (int at = 0; (text = tool_next(r, "topic", &at));)
        if (!group_tool_partitions(r, text, &chosen)) return false;
    group_copy_known(&chosen, g);
    *g = chosen;
    return true;
}

const struct group_kind consumer_groups_kind = {
    .word = "consumer",
    .states = "Empty,Dead,Stable,PreparingRebalance,CompletingRebalance,Assigning,Reconciling,Unknown",
    .topic = "topic",
    .choose = choose,
    .commit = group_tool_commit};

/* ---- the tool ---- */

static void validate_regex(const char *regex) {
    const char *why = "";
    struct re2_pattern *p = re2_compile(regex, strlen(regex), &why);
    if (p)
        printf("The regular expression `%s` is valid.\n", regex);
    else
        printf("The regular expression `%s` is invalid: %s.\n", regex, why);
    re2_free(p);
}

static bool check_reset(struct tool_run *r) {
    bool execute = tool_has(r, "execute"), dry = tool_has(r, "dry-run");
    if (execute && dry)
        return tool_usage(r, "Option [reset-offsets] only accepts one of [execute] and [dry-run]");
    if (!execute && !dry)
        fputs("WARN: nothing is changed without --execute; pass --dry-run if that is what you want\n",
              stderr);
    if (!tool_has(r, "group") && !tool_has(r, "all-groups"))
        return tool_usage(r, "Option [reset-offsets] takes one of these options: [group], [all-groups]");
    return group_tool_check_scenarios(r);
}

static bool check_delete(struct tool_run *r) {
    if (!tool_has(r, "group") && !tool_has(r, "all-groups"))
        return tool_usage(r, "Option [delete] takes one of these options: [group], [all-groups]");
    if (tool_has(r, "topic"))
        return tool_usage(
            r, "The consumer does not support topic-specific offset deletion from a consumer group.");
    return true;
}

static bool check(struct tool_run *r) {
    if (!group_tool_check(r)) return false;
    if (tool_has(r, "delete") && !check_delete(r)) return false;
    if (tool_has(r, "delete-offsets") && (!tool_has(r, "group") || !tool_has(r, "topic")))
        return tool_usage(r, "Option [delete-offsets] takes the following options: [group], [topic]");
    if (tool_has(r, "reset-offsets") && !check_reset(r)) return false;
    if (!tool_excludes(r, "group", "all-groups list") || !tool_excludes(r, "topic", "list describe"))
        return false;
    int actions = tool_count(r, "list describe delete reset-offsets delete-offsets validate-regex");
    if (actions != 1)
        return tool_usage(r, "Command must include exactly one action: --list, --describe, --delete, "
                             "--reset-offsets, --delete-offsets, --validate-regex");
    return true;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"group", TOOL_TEXT, "group", "the group; may be repeated"},
    {"all-groups", TOOL_FLAG, NULL, "all groups of consumers"},
    {"topic", TOOL_TEXT, "topic[:0,1]", "a topic, or some of its partitions; may be repeated"},
    {"all-topics", TOOL_FLAG, NULL, "all topics for which the group has offsets"},
    {"list", TOOL_FLAG, NULL, "list the groups"},
    {"describe", TOOL_FLAG, NULL, "offsets, members or state of groups"},
    {"delete", TOOL_FLAG, NULL, "delete groups"},
    {"timeout", TOOL_LONG, "ms", "how long to wait (30000)"},
    {"reset-offsets", TOOL_FLAG, NULL, "move the offsets of a group without members"},
    {"delete-offsets", TOOL_FLAG, NULL, "delete the offsets of topics"},
    {"dry-run", TOOL_FLAG, NULL, "only show the new offsets"},
    {"execute", TOOL_FLAG, NULL, "change the offsets"},
    {"export", TOOL_FLAG, NULL, "print the new offsets as CSV"},
    {"to-offset", TOOL_LONG, "offset", "to this offset"},
    {"from-file", TOOL_TEXT, "file", "to the offsets of a CSV file"},
    {"to-datetime", TOOL_TEXT, "time", "to the first records since YYYY-MM-DDThh:mm:ss.sss[Z]"},
    {"by-duration", TOOL_TEXT, "PnDTnHnMnS", "to the first records since this long ago"},
    {"to-earliest", TOOL_FLAG, NULL, "to the first record"},
    {"to-latest", TOOL_FLAG, NULL, "to the end"},
    {"to-current", TOOL_FLAG, NULL, "to the current offsets"},
    {"shift-by", TOOL_LONG, "n", "by this many records, back when negative"},
    {"members", TOOL_FLAG, NULL, "describe the members"},
    {"verbose", TOOL_FLAG, NULL, "describe with more columns"},
    {"offsets", TOOL_FLAG, NULL, "describe the offsets (what --describe does)"},
    {"state", TOOL_OPTIONAL, "states", "describe the state; with --list: only groups in these states"},
    {"type", TOOL_OPTIONAL, "types", "with --list: only groups of these types"},
    {"validate-regex", TOOL_TEXT, "regex", "check a regular expression for subscriptions"},
    {0},
};
static const struct tool tool = {
    "kafka-consumer-groups",
    "This tool helps to list all consumer groups, describe a consumer group, delete "
    "consumer group info, or reset consumer group offsets.",
    options};

static bool act(struct tool_run *r) {
    if (tool_has(r, "list")) return list(r);
    if (tool_has(r, "describe")) return consumer_groups_describe(r);
    if (tool_has(r, "delete")) return group_tool_delete(r, &consumer_groups_kind);
    return tool_has(r, "reset-offsets") ? group_tool_reset(r, &consumer_groups_kind)
                                        : group_tool_forget(r, &consumer_groups_kind, NULL);
}

static bool run(struct tool_run *r) {
    if (!check(r)) return false;
    if (!tool_has(r, "validate-regex")) return group_tool_act(r, &consumer_groups_kind, act);
    validate_regex(tool_get(r, "validate-regex"));
    return true;
}

int kafka_consumer_groups_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
