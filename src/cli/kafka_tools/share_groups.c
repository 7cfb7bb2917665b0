/* kafka-share-groups: org.apache.kafka.tools.consumer.group.ShareGroupCommand. */
#include <stdio.h>

#include "base/sort.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/group_tool.h"
#include "cli/terminal.h"
#include "client/admin/groups/shares.h"
#include "kafka/wire/kerr.h"

#define DESCRIBED struct group_describe_response_described_group
#define MEMBER struct group_describe_response_member
#define OFFSETS struct describe_share_group_offsets_response_describe_share_group_offsets_response_group
#define OFFSET struct describe_share_group_offsets_response_describe_share_group_offsets_response_partition
#define WIDER(width, s) ((s).len > (width) ? (s).len : (width))

/* ---- what the coordinator says ---- */

static bool ask_offsets(struct tool_run *r, struct kstr name, OFFSETS *g) {
    struct describe_share_group_offsets_response a;
    if (!tool_done(r, share_ask_offsets(&r->admin, name.s, &a))) return false;
    if (a.groups_n != 1) return tool_fail(r, "the answer does not name %s", name.s);
    *g = a.groups[0];
    return tool_check(r, g->error_code, g->error_message) || group_tool_exception(r);
}

/* ---- describe ---- */

/* Prints a remark if the group has an unusual state; does it exist? */
static bool is_there(const DESCRIBED *d) {
    if (kstr_is(d->group_state, "Dead"))
        group_tool_error("Share group '%.*s' does not exist.", d->group_id.len, d->group_id.s);
    else if (kstr_is(d->group_state, "Empty"))
        fprint_escaped(stderr, "\nShare group '%.*s' has no active members.\n", d->group_id.len,
                       d->group_id.s);
    return !kstr_is(d->group_state, "Dead");
}

/* Prints the number with this width; "-" if it is unknown. */
static void print_known(int width, int64_t v) {
    if (v < 0)
        printf("%-*s", width, "-");
    else
        printf("%-*lld", width, (long long)v);
}

struct row {
    struct kstr topic;
    OFFSET p;
};

/* The partitions without an error, sorted. From the arena. */
static bool sorted(struct tool_run *r, const OFFSETS *g, struct row **v, int32_t *n) {
    int32_t most = 1;
    for (int32_t t = 0; t < g->topics_n; t++) most += g->topics[t].partitions_n;
    *n = 0;
    *v = tool_array(r, most, sizeof **v);
    for (int32_t t = 0; t < g->topics_n; t++)
        for (int32_t i = 0; i < g->topics[t].partitions_n; i++)
            if (!g->topics[t].partitions[i].error_code)
                (*v)[(*n)++] = (struct row){g->topics[t].topic_name, g->topics[t].partitions[i]};
    sort_by_two(*v, *n, topic, p.partition_index);
    return true;
}

static bool print_offsets(struct tool_run *r, const DESCRIBED *d) {
    bool verbose = tool_has(r, "verbose");
    int group = WIDER(15, d->group_id), topic = 15;
    struct row *v;
    OFFSETS g;
    int32_t n;
    struct kstr name = kstr_of(admin_cstr(&r->admin, d->group_id));
    if (!ask_offsets(r, name, &g) || !sorted(r, &g, &v, &n)) return false;
    if (!n) {
        print_escaped("\nShare group '%s' has no offset information.\n", name.s);
        return true;
    }
    for (int32_t i = 0; i < n; i++) topic = WIDER(topic, v[i].topic);
    printf("\n%-*s %-*s %-10s ", group, "GROUP", topic, "TOPIC", "PARTITION");
    if (verbose) printf("%-13s ", "LEADER-EPOCH");
    printf("%-13s %s", "START-OFFSET", "LAG");
    for (int32_t i = 0; i < n; i++) {
        const OFFSET *p = &v[i].p;
        print_escaped("\n%-*s %-*.*s %-10d ", group, name.s, topic, v[i].topic.len, v[i].topic.s,
                      p->partition_index);
        if (verbose) {
            print_known(13, p->start_offset < 0 ? -1 : p->leader_epoch);
            putchar(' ');
        }
        print_known(13, p->start_offset);
        putchar(' ');
        print_known(0, p->start_offset < 0 ? -1 : p->lag);
    }
    putchar('\n');
    return true;
}

static bool print_state(struct tool_run *r, const DESCRIBED *d) {
    char where[400];
    struct tool_node node;
    bool verbose = tool_has(r, "verbose");
    if (!tool_coordinator(r, admin_cstr(&r->admin, d->group_id), TOOL_KEY_GROUP, &node)) return false;
    snprintf(where, sizeof where, "%.*s:%d  (%d)", node.host.len, node.host.s, node.port, node.id);
    int group = WIDER(15, d->group_id), width = strlen(where) > 25 ? (int)strlen(where) : 25;
    is_there(d);
    printf("\n%-*s %-*s %-15s ", group, "GROUP", width, "COORDINATOR (ID)", "STATE");
    if (verbose) printf("%-12s %-17s ", "GROUP-EPOCH", "ASSIGNMENT-EPOCH");
    print_escaped("#MEMBERS\n%-*.*s %-*s %-15.*s ", group, d->group_id.len, d->group_id.s, width, where,
                  d->group_state.len, d->group_state.s);
    if (verbose) printf("%-12d %-17d ", d->group_epoch, d->assignment_epoch);
    printf("%d\n", d->members_n);
    return true;
}

/* The member's partitions as "a:0,1;b:2", and how many there are. */
static const char *assignment(struct tool_run *r, const MEMBER *m, int32_t *n) {
    struct group_view g = {0};
    *n = 0;
    for (int32_t t = 0; t < m->assignment.topic_partitions_n; t++) {
        const struct group_describe_response_topic_partitions *p = &m->assignment.topic_partitions[t];
        for (int32_t i = 0; i < p->partitions_n; i++) {
            struct group_partition *one = group_partition(&r->admin, &g, p->topic_name, p->partitions[i]);
            if (one) one->member = 0;
        }
    }
    *n = g.partitions_n;
    group_sort(&g);
    return *n ? group_tool_assignment(r, &g, 0) : "";
}

static bool print_members(struct tool_run *r, const DESCRIBED *d) {
    bool verbose = tool_has(r, "verbose");
    int group = WIDER(15, d->group_id), member = 15, host = 15, client = 15;
    if (!is_there(d) || !d->members_n) return true;
    sort_by(d->members, d->members_n, member_id);
    for (int32_t i = 0; i < d->members_n; i++) {
        member = WIDER(member, d->members[i].member_id);
        host = WIDER(host, d->members[i].client_host);
        client = WIDER(client, d->members[i].client_id);
    }
    printf("\n%-*s %-*s %-*s %-*s %-12s ", group, "GROUP", member, "CONSUMER-ID", host, "HOST", client,
           "CLIENT-ID", "#PARTITIONS");
    if (verbose) printf("%-13s ", "MEMBER-EPOCH");
    fputs("ASSIGNMENT", stdout);
    for (int32_t i = 0; i < d->members_n; i++) {
        const MEMBER *m = &d->members[i];
        int32_t n;
        const char *text = assignment(r, m, &n);
        print_escaped("\n%-*.*s %-*.*s %-*.*s %-*.*s %-12d ", group, d->group_id.len, d->group_id.s, member,
                      m->member_id.len, m->member_id.s, host, m->client_host.len, m->client_host.s, client,
                      m->client_id.len, m->client_id.s, n);
        if (verbose) printf("%-13d ", m->member_epoch);
        fputs(text, stdout);
    }
    putchar('\n');
    return true;
}

/* Gets the data of all groups before it prints the first one. */
static bool describe(struct tool_run *r, const struct group_kind *k) {
    struct kstr *names;
    int32_t n;
    if (!group_tool_named(r, k, &names, &n)) return false;
    DESCRIBED *d = tool_array(r, n, sizeof *d);
    sort_values(names, n);
    for (int32_t i = 0; i < n; i++)
        if (!group_tool_describe(r, API_SHARE_GROUP_DESCRIBE, names[i], &d[i])) return false;
    for (int32_t i = 0; i < n; i++)
        if (i && kstr_equal(names[i], names[i - 1]))
            continue;
        else if (!(tool_has(r, "members") ? print_members
                   : tool_has(r, "state") ? print_state
                                          : print_offsets)(r, &d[i]))
            return false;
    return true;
}

/* ---- delete-offsets ---- */

#define ANSWER struct delete_share_group_offsets_response

/* Checks the result for a topic; an error goes to r->why and r->code. */
static bool check_topic(struct tool_run *r, const ANSWER *a, struct kstr topic) {
    for (int32_t i = 0; i < a->responses_n && !a->error_code; i++)
        if (kstr_equal(a->responses[i].topic_name, topic))
            return tool_check(r, a->responses[i].error_code, a->responses[i].error_message);
    return tool_check(r, a->error_code, a->error_message);
}

/* Prints the first error. */
static void print_error(struct tool_run *r) {
    if (r->code == KERR_INVALID_GROUP_ID || r->code == KERR_GROUP_ID_NOT_FOUND ||
        r->code == KERR_GROUP_AUTHORIZATION_FAILED || r->code == KERR_NON_EMPTY_GROUP)
        group_tool_error("%s", r->why);
    else if (r->code != KERR_TOPIC_AUTHORIZATION_FAILED && r->code != KERR_UNKNOWN_TOPIC_OR_PARTITION)
        group_tool_error("Encounter some unknown error: %s", tool_execution_text(r));
}

static bool forget(struct tool_run *r) {
    int32_t given, n = 0;
    struct kstr *topics = tool_values(r, "topic", &given);
    sort_values(topics, given);
    for (int32_t i = 0; i < given; i++)
        if (!n || !kstr_equal(topics[i], topics[n - 1])) topics[n++] = topics[i];

    ANSWER a;
    if (!tool_done(r, share_forget_offsets(&r->admin, tool_get(r, "group"), topics, n, &a))) return false;

    struct kstr *in_map = memcpy(tool_array(r, n, sizeof *topics), topics, (size_t)n * sizeof *topics);
    int32_t first = 0;
    tool_sort_names(r, in_map, n);
    while (first < n && check_topic(r, &a, in_map[first])) first++;
    if (first < n) print_error(r);

    int width = 15;
    for (int32_t i = 0; i < n; i++) width = WIDER(width, topics[i]);
    printf("\n%-*s STATUS", width, "TOPIC");
    for (int32_t i = 0; i < n; i++) {
        bool ok = check_topic(r, &a, topics[i]);
        print_escaped("\n%-*s %s%s", width, topics[i].s, ok ? "" : "Error: ", ok ? "Successful" : r->why);
    }
    putchar('\n');
    return true;
}

/* ---- reset-offsets ---- */

static bool is_chosen(const struct group_view *g, struct kstr topic, int32_t partition) {
    for (int32_t i = 0; i < g->partitions_n; i++)
        if (g->partitions[i].partition == partition && kstr_equal(g->partitions[i].topic, topic)) return true;
    return false;
}

static bool choose(struct tool_run *r, struct group_view *g) {
    const char *text;
    OFFSETS all;
    for (int at = 0; (text = tool_next(r, "topic", &at));)
        if (!group_tool_partitions(r, text, g)) return false;
    if (!tool_has(r, "all-topics") && !tool_has(r, "to-current")) return true;
    if (!ask_offsets(r, g->name, &all)) return false;

    for (int32_t t = 0; t < all.topics_n; t++)
        for (int32_t i = 0; i < all.topics[t].partitions_n; i++) {
            struct kstr topic = all.topics[t].topic_name;
            int32_t index = all.topics[t].partitions[i].partition_index;
            if (all.topics[t].partitions[i].error_code) continue;
            if (!tool_has(r, "all-topics") && !is_chosen(g, topic, index)) continue;

            struct group_partition *p = group_partition(&r->admin, g, topic, index);
            if (!p) return tool_fail(r, "too many partitions");
            p->committed = all.topics[t].partitions[i].start_offset;
        }
    return true;
}

static int16_t partition_code(const struct alter_share_group_offsets_response *a,
                              const struct group_partition *p) {
    for (int32_t t = 0; t < a->responses_n && !a->error_code; t++)
        for (int32_t i = 0; i < a->responses[t].partitions_n; i++)
            if (a->responses[t].partitions[i].partition_index == p->partition &&
                kstr_equal(a->responses[t].topic_name, p->topic))
                return a->responses[t].partitions[i].error_code;
    return a->error_code;
}

/* Prints the partitions that were refused, in the order of the tool's map. */
static bool refused(struct tool_run *r, const struct group_view *g,
                    const struct alter_share_group_offsets_response *a) {
    const char *text = "";
    const int32_t *order = group_tool_order(r, g, 0);
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *p = &g->partitions[order[i]];
        if (partition_code(a, p))
            text = arena_printf(&r->admin.arena, "%s%s%.*s-%d", text, *text ? ", " : "", p->topic.len,
                                p->topic.s, p->partition);
    }
    return tool_fail(r, "Failed altering group offsets for the following partitions: [%s]", text);
}

static bool commit(struct tool_run *r, const struct group_view *g, const int64_t *to) {
    struct alter_share_group_offsets_response a;
    if (!tool_done(r, share_alter_offsets(&r->admin, g, to, &a))) return false;
    if (a.error_code == KERR_POLICY_VIOLATION && a.error_message.len > 0)
        return tool_fail(r, "%.*s", a.error_message.len, a.error_message.s);

    for (int32_t i = 0; i < g->partitions_n; i++)
        if (partition_code(&a, &g->partitions[i])) return refused(r, g, &a);
    return true;
}

static const struct group_kind kind = {.word = "share",
                                       .type = "share",
                                       .states = "Stable,Dead,Empty",
                                       .topic = "topic",
                                       .choose = choose,
                                       .commit = commit};

static bool reset(struct tool_run *r) {
    DESCRIBED d;
    const char *name = tool_get(r, "group");
    bool there = group_tool_describe(r, API_SHARE_GROUP_DESCRIBE, kstr_of(name), &d);
    if (there && !kstr_is(d.group_state, "Empty") && !kstr_is(d.group_state, "Dead")) {
        fprintf(stderr, "Share group '%s' is not empty.\n", name);
        r->status = 1;
        return false;
    }
    return group_tool_reset(r, &kind);
}

/* ---- the tool ---- */

static bool check_delete(struct tool_run *r) {
    if (!tool_has(r, "group") && !tool_has(r, "all-groups"))
        return tool_usage(r, "Option [delete] takes the options [group] or [all-groups].");
    if (tool_has(r, "group") && tool_has(r, "all-groups"))
        return tool_usage(r, "Option [delete] takes either [group] or [all-groups], not both.");
    return !tool_count(r, "topic all-topics") ||
           tool_usage(r, "Option [delete] does not take the options [topic] or [all-topics].");
}

static bool check_reset(struct tool_run *r) {
    if (tool_has(r, "dry-run") && tool_has(r, "execute"))
        return tool_usage(r, "Option [reset-offsets] only accepts one of [execute] and [dry-run]");
    if (!tool_has(r, "dry-run") && !tool_has(r, "execute"))
        return tool_usage(r, "Option [reset-offsets] takes the option: [execute] or [dry-run]");
    if (!tool_has(r, "group")) return tool_usage(r, "Option [reset-offsets] takes the option: [group]");
    if (!tool_count(r, "topic all-topics from-file"))
        return tool_usage(
            r, "Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]");
    if (!tool_excludes(r, "topic", "all-topics from-file") || !tool_excludes(r, "all-topics", "from-file"))
        return false;
    if (!tool_count(r, "from-file to-current to-datetime to-earliest to-latest to-offset"))
        return tool_usage(r, "Option [reset-offsets] takes one of these options: [from-file], [to-current], "
                             "[to-datetime], [to-earliest], [to-latest], [to-offset]");
    return group_tool_check_scenarios(r);
}

static bool check(struct tool_run *r) {
    if (!group_tool_check(r) || (tool_has(r, "delete") && !check_delete(r))) return false;
    if (tool_has(r, "delete-offsets") && (!tool_has(r, "group") || !tool_has(r, "topic")))
        return tool_usage(r, "Option [delete-offsets] takes the following options: [group], [topic]");
    if (tool_has(r, "reset-offsets") && !check_reset(r)) return false;
    if (!tool_excludes(r, "group", "all-groups list") || !tool_excludes(r, "topic", "list describe"))
        return false;
    int actions = tool_count(r, "list describe delete reset-offsets delete-offsets");
    return actions == 1 || tool_usage(r, "Command must include exactly one action: --list, --describe, "
                                         "--delete, --reset-offsets, --delete-offsets.");
}

static bool act(struct tool_run *r) {
    if (tool_has(r, "list")) return group_tool_list(r, &kind);
    if (tool_has(r, "describe")) return describe(r, &kind);
    if (tool_has(r, "delete")) return group_tool_delete(r, &kind);
    return tool_has(r, "reset-offsets") ? reset(r) : forget(r);
}

static bool run(struct tool_run *r) { return check(r) && group_tool_act(r, &kind, act); }

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"group", TOOL_TEXT, "group", "the group; may be repeated"},
    {"all-groups", TOOL_FLAG, NULL, "all share groups"},
    {"topic", TOOL_TEXT, "topic[:0,1]", "a topic, or some of its partitions; may be repeated"},
    {"all-topics", TOOL_FLAG, NULL, "all topics for which the group has offsets"},
    {"list", TOOL_FLAG, NULL, "list the groups"},
    {"describe", TOOL_FLAG, NULL, "offsets, members or state of groups"},
    {"delete", TOOL_FLAG, NULL, "delete groups"},
    {"timeout", TOOL_LONG, "ms", "how long to wait (30000)"},
    {"reset-offsets", TOOL_FLAG, NULL, "move the offsets of a group without members"},
    {"delete-offsets", TOOL_FLAG, NULL, "forget topics"},
    {"dry-run", TOOL_FLAG, NULL, "only show the new offsets"},
    {"execute", TOOL_FLAG, NULL, "change the offsets"},
    {"to-datetime", TOOL_TEXT, "time", "to the first records since YYYY-MM-DDThh:mm:ss.sss[Z]"},
    {"to-earliest", TOOL_FLAG, NULL, "to the first record"},
    {"to-latest", TOOL_FLAG, NULL, "to the end"},
    {"to-offset", TOOL_LONG, "offset", "to this offset"},
    {"to-current", TOOL_FLAG, NULL, "to where the group is"},
    {"from-file", TOOL_TEXT, "file", "to the offsets in this CSV file"},
    {"export", TOOL_FLAG, NULL, "print the new offsets as CSV"},
    {"members", TOOL_FLAG, NULL, "describe the members"},
    {"offsets", TOOL_FLAG, NULL, "describe the offsets (what --describe does)"},
    {"state", TOOL_OPTIONAL, "states", "describe the state; with --list: only groups in these states"},
    {"verbose", TOOL_FLAG, NULL, "describe with more columns"},
    {0},
};
static const struct tool tool = {
    "kafka-share-groups", "This tool helps to list, describe, reset and delete share groups.", options};

int kafka_share_groups_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
