/* kafka-streams-groups: org.apache.kafka.tools.streams.StreamsGroupCommand. streams_groups_describe.c has
 * --describe. */
#include "cli/kafka_tools/streams_groups.h"

#include <ctype.h>
#include <stdio.h>

#include "base/prefix.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/topics.h"
#include "kafka/wire/kerr.h"

bool streams_groups_ask(struct tool_run *r, struct kstr name, STREAMS_GROUP *d) {
    if (!group_tool_describe(r, API_STREAMS_GROUP_DESCRIBE, name, d)) return false;
    return d->topology || tool_fail(r, "java.lang.IllegalStateException: Topology information is missing");
}

static bool is_source(const STREAMS_GROUP *d, struct kstr topic) {
    for (int32_t s = 0; s < d->topology->subtopologies_n; s++)
        for (int32_t i = 0; i < d->topology->subtopologies[s].source_topics_n; i++)
            if (kstr_equal(d->topology->subtopologies[s].source_topics[i], topic)) return true;
    return false;
}

/* ---- offsets ---- */

/* The group's committed offsets for its source topics. */
static bool input_offsets(struct tool_run *r, struct group_view *g) {
    STREAMS_GROUP d;
    int32_t kept = 0;
    if (!streams_groups_ask(r, g->name, &d)) {
        const char *why = arena_printf(&r->admin.arena, "%s", r->why);
        return tool_fail(r, "java.util.concurrent.ExecutionException: %s", why ? why : "");
    }
    if (!tool_done(r, group_ask_committed(&r->admin, g))) return false;
    for (int32_t i = 0; i < g->partitions_n; i++)
        if (is_source(&d, g->partitions[i].topic)) g->partitions[kept++] = g->partitions[i];
    g->partitions_n = kept;
    return true;
}

static bool choose(struct tool_run *r, struct group_view *g) {
    struct group_view all = {.name = g->name};
    const char *text;
    if (tool_has(r, "all-input-topics")) return input_offsets(r, g);
    if (!tool_has(r, "input-topic"))
        return tool_has(r, "from-file") ||
               tool_usage(r, "One of the reset scopes should be defined: --all-input-topics, --input-topic.");
    for (int at = 0; (text = tool_next(r, "input-topic", &at));)
        if (!group_tool_partitions(r, text, g)) return false;
    group_sort(g);
    if (!group_tool_check_exist(r, g)) return false;
    if (!tool_done(r, group_ask_committed(&r->admin, &all))) return false;
    group_copy_known(g, &all);
    for (int32_t i = 0; i < g->partitions_n; i++)
        if (g->partitions[i].committed < 0) {
            group_tool_error("One or more topics are not part of the group '%s'.", g->name.s);
            g->partitions_n = 0;
        }
    return true;
}

/* ---- internal topics ---- */

/* Matches "…-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic" and the same with RESPONSE. */
static bool is_subscription(struct kstr s) {
    static const char *const middles[] = {"-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION",
                                          "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE"};
    if (!kstr_ends_with(s, "-topic")) return false;
    int32_t at = s.len - (int32_t)strlen("-topic"), digits = at;
    while (digits > 0 && isdigit((unsigned char)s.s[digits - 1])) digits--;
    if (digits == at || digits == 0 || s.s[digits - 1] != '-') return false;
    struct kstr front = {s.s, digits - 1};
    for (int i = 0; i < 2; i++)
        if (kstr_ends_with(front, middles[i]) && (size_t)front.len > strlen(middles[i])) return true;
    return false;
}

bool streams_groups_is_internal(struct kstr topic, struct kstr group) {
    if (topic.len <= group.len || memcmp(topic.s, group.s, (size_t)group.len) != 0 ||
        topic.s[group.len] != '-')
        return false;
    return kstr_ends_with(topic, "-changelog") || kstr_ends_with(topic, "-repartition") ||
           kstr_ends_with(topic, "-subscription-registration-topic") ||
           kstr_ends_with(topic, "-subscription-response-topic") || is_subscription(topic);
}

struct topics {
    struct kstr *v;
    int32_t n;
};

static void add_internal(const STREAMS_GROUP *d, const struct group_describe_response_topic_info *v,
                         int32_t n, struct topics *to) {
    for (int32_t i = 0; i < n; i++)
        if (streams_groups_is_internal(v[i].name, d->group_id))
            to->v[to->n++] = v[i].name;
        else if (!is_source(d, v[i].name))
            group_tool_error(
                "The internal topic '%.*s' is not inferred as internal and thus will not be deleted "
                "with the group '%.*s'.",
                v[i].name.len, v[i].name.s, d->group_id.len, d->group_id.s);
}

/* The internal topics of the group's application. Prints errors. */
static struct topics internal_topics(struct tool_run *r, struct kstr group) {
    STREAMS_GROUP d;
    struct topics to = {0};
    size_t most = 1;
    if (!streams_groups_ask(r, group, &d)) {
        group_tool_error("Retrieving internal topics failed due to %s", r->why);
        return to;
    }
    for (int32_t s = 0; s < d.topology->subtopologies_n; s++)
        most += (size_t)(d.topology->subtopologies[s].repartition_source_topics_n +
                         d.topology->subtopologies[s].state_changelog_topics_n);
    to.v = tool_array(r, most, sizeof *to.v);
    for (int32_t s = 0; s < d.topology->subtopologies_n; s++) {
        const struct group_describe_response_subtopology *one = &d.topology->subtopologies[s];
        add_internal(&d, one->repartition_source_topics, one->repartition_source_topics_n, &to);
        add_internal(&d, one->state_changelog_topics, one->state_changelog_topics_n, &to);
    }
    return to;
}

/* Deletes the topics. false: r->why and r->code are for the first failure. `say`: prints each failure. */
static bool delete_topics(struct tool_run *r, const struct topics *t, bool say) {
    struct delete_topics_response a;
    bool ok = true;
    if (!topics_delete(r, t->v, t->n, &a)) return false;
    for (int32_t i = 0; i < a.responses_n; i++) {
        if (!a.responses[i].error_code) continue;
        if (say)
            printf("Failed to delete internal topic: %.*s\n", a.responses[i].name.len, a.responses[i].name.s);
        if (ok) ok = tool_check(r, a.responses[i].error_code, a.responses[i].error_message);
    }
    return ok;
}

/* After --reset-offsets: deletes the topics of --delete-all-internal-topics or --delete-internal-topic. */
static bool after_reset(struct tool_run *r, struct kstr group) {
    struct topics t;
    if (tool_has(r, "delete-all-internal-topics"))
        t = internal_topics(r, group);
    else
        t.v = tool_values(r, "delete-internal-topic", &t.n);

    if (!t.n || delete_topics(r, &t, false)) return true;
    if (r->code == KERR_UNKNOWN_TOPIC_OR_PARTITION)
        group_tool_error("Deleting internal topics for group '%s' failed because the topics do not exist.",
                         group.s);
    else
        group_tool_error("Deleting internal topics for group '%s' failed due to %s", group.s,
                         tool_execution_text(r));
    return true;
}

static const struct group_kind kind = {.word = "streams",
                                       .type = "streams",
                                       .states = "Stable,Dead,Empty,Assigning,Reconciling,NotReady",
                                       .topic = "input-topic",
                                       .streams = true,
                                       .choose = choose,
                                       .commit = group_tool_commit,
                                       .after = after_reset};

/* ---- delete ---- */

/* Deletes the internal topics of the deleted groups, and prints the result. */
static void delete_internal(struct tool_run *r, const struct group_removal *v, const struct topics *t,
                            int32_t n) {
    int32_t gone = 0, had = 0, failed = 0;
    const char *names = "", *failures = "";
    for (int32_t i = 0; i < n; i++) {
        had += t[i].n > 0;
        if (v[i].why) continue;
        gone++;
        if (!t[i].n) continue;
        names = arena_printf(&r->admin.arena, "%s%s%s", names, *names ? "', '" : "", v[i].name.s);
        if (delete_topics(r, &t[i], true)) continue;
        failed++;
        failures =
            arena_printf(&r->admin.arena,
                         "%s* Internal topics of the streams group '%s' could not be deleted due to: %s\n",
                         failures, v[i].name.s, tool_execution_text(r));
    }
    group_tool_report(r, &kind, v, n);
    if (!had || !gone) return;
    if (failed)
        printf("Deletion of some associated internal topics failed:\n%s", failures);
    else
        printf("Deletion of associated internal topics of the streams groups ('%s') was successful.\n",
               names);
}

static bool remove_groups(struct tool_run *r) {
    struct group_removal *v;
    int32_t n;
    if (!group_tool_removable(r, &kind, &v, &n)) return false;
    struct topics *t = tool_array(r, n, sizeof *t);
    for (int32_t i = 0; i < n && tool_has(r, "delete-all-internal-topics"); i++)
        if (!v[i].why) t[i] = internal_topics(r, v[i].name);
    if (!group_tool_remove(r, v, n)) return false;
    delete_internal(r, v, t, n);
    return true;
}

static bool forget(struct tool_run *r) {
    struct group_view g = {.name = kstr_of(tool_get(r, "group"))};
    if (!tool_has(r, "all-input-topics")) return group_tool_forget(r, &kind, NULL);
    return input_offsets(r, &g) && group_tool_forget(r, &kind, &g);
}

/* ---- the tool ---- */

static bool check_delete_offsets(struct tool_run *r) {
    int groups = tool_times(r, "group");
    if ((!tool_has(r, "input-topic") && !tool_has(r, "all-input-topics")) || !groups)
        return tool_usage(r, "Option [delete-offsets] takes the [group] and one of these options: "
                             "[all-input-topics], [input-topic]");
    return groups == 1 || tool_usage(r, "Option [delete-offsets] supports only one [group] at a time");
}

static bool check_reset(struct tool_run *r) {
    if (tool_has(r, "dry-run") && tool_has(r, "execute"))
        return tool_usage(r, "Option [reset-offsets] only accepts one of [execute] and [dry-run]");
    if (!tool_has(r, "dry-run") && !tool_has(r, "execute"))
        return tool_usage(r, "Option [reset-offsets] takes the option: [execute] or [dry-run]");
    if (!tool_has(r, "group") && !tool_has(r, "all-groups"))
        return tool_usage(r, "Option [reset-offsets] takes one of these options: [all-groups], [group]");
    return group_tool_check_scenarios(r);
}

static bool check_internal_topics(struct tool_run *r) {
    bool resets = tool_has(r, "reset-offsets"), executes = tool_has(r, "execute");
    if (tool_has(r, "delete-all-internal-topics")) {
        if (!resets && !tool_has(r, "delete"))
            return tool_usage(
                r,
                "Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]");
        return !resets || executes ||
               tool_usage(
                   r, "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.");
    }
    return !tool_has(r, "delete-internal-topic") || (resets && executes) ||
           tool_usage(r, "Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.");
}

static bool check(struct tool_run *r) {
    if (!group_tool_check(r)) return false;
    if (tool_has(r, "delete") && !tool_has(r, "group") && !tool_has(r, "all-groups"))
        return tool_usage(r, "Option [delete] takes one of these options: [all-groups], [group]");
    if (tool_has(r, "delete") && (tool_has(r, "input-topic") || tool_has(r, "all-input-topics")))
        return tool_usage(
            r, "Kafka Streams does not support topic-specific offset deletion from a streams group.");
    if (tool_has(r, "delete-offsets") && !check_delete_offsets(r)) return false;
    if (tool_has(r, "reset-offsets") && !check_reset(r)) return false;
    if (!check_internal_topics(r)) return false;
    if ((tool_has(r, "dry-run") || tool_has(r, "execute")) && !tool_has(r, "reset-offsets"))
        return tool_usage(r, "Only Option [reset-offsets] accepts [execute] or [dry-run]");
    if (!tool_excludes(r, "group", "all-groups list") ||
        !tool_excludes(r, "input-topic", "list describe delete"))
        return false;
    int actions = tool_count(r, "list describe delete reset-offsets delete-offsets");
    return actions == 1 || tool_usage(r, "Command must include exactly one action: --list, --describe, "
                                         "--delete, --reset-offsets, or --delete-offsets.");
}

static bool act(struct tool_run *r) {
    if (tool_has(r, "list")) return group_tool_list(r, &kind);
    if (tool_has(r, "describe")) return streams_groups_describe(r, &kind);
    if (tool_has(r, "delete")) return remove_groups(r);
    return tool_has(r, "reset-offsets") ? group_tool_reset(r, &kind) : forget(r);
}

static bool run(struct tool_run *r) { return check(r) && group_tool_act(r, &kind, act); }

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"group", TOOL_TEXT, "group", "the group; may be repeated"},
    {"all-groups", TOOL_FLAG, NULL, "all streams groups"},
    {"input-topic", TOOL_TEXT, "topic[:0,1]", "a source topic, or some of its partitions; may be repeated"},
    {"all-input-topics", TOOL_FLAG, NULL, "all source topics for which the group has offsets"},
    {"list", TOOL_FLAG, NULL, "list the groups"},
    {"describe", TOOL_FLAG, NULL, "offsets, members or state of groups"},
    {"delete", TOOL_FLAG, NULL, "delete groups"},
    {"delete-offsets", TOOL_FLAG, NULL, "delete the offsets of topics"},
    {"timeout", TOOL_LONG, "ms", "how long to wait (30000)"},
    {"state", TOOL_OPTIONAL, "states", "describe the state; with --list: only groups in these states"},
    {"members", TOOL_FLAG, NULL, "describe the members"},
    {"offsets", TOOL_FLAG, NULL, "describe the offsets (what --describe does)"},
    {"reset-offsets", TOOL_FLAG, NULL, "move the offsets of a group without members"},
    {"to-offset", TOOL_LONG, "offset", "to this offset"},
    {"from-file", TOOL_TEXT, "file", "to the offsets of a CSV file"},
    {"to-datetime", TOOL_TEXT, "time", "to the first records since YYYY-MM-DDThh:mm:ss.sss[Z]"},
    {"by-duration", TOOL_TEXT, "PnDTnHnMnS", "to the first records since this long ago"},
    {"to-earliest", TOOL_FLAG, NULL, "to the first record"},
    {"to-latest", TOOL_FLAG, NULL, "to the end"},
    {"to-current", TOOL_FLAG, NULL, "to the current offsets"},
    {"shift-by", TOOL_LONG, "n", "by this many records, back when negative"},
    {"delete-internal-topic", TOOL_TEXT, "topic",
     "with --reset-offsets --execute: delete it; may be repeated"},
    {"delete-all-internal-topics", TOOL_FLAG, NULL, "delete the application's internal topics"},
    {"verbose", TOOL_FLAG, NULL, "describe with more columns"},
    {"dry-run", TOOL_FLAG, NULL, "only show the new offsets"},
    {"execute", TOOL_FLAG, NULL, "change the offsets"},
    {"export", TOOL_FLAG, NULL, "print the new offsets as CSV"},
    {0},
};
static const struct tool tool = {"kafka-streams-groups",
                                 "This tool helps to list, or describe streams groups.", options};

int kafka_streams_groups_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
