/* kafka-consumer-groups --describe. */
#include <stdio.h>

#include "base/sort.h"
#include "cli/kafka_tools/consumer_groups.h"
#include "cli/terminal.h"
#include "kafka/wire/kerr.h"

#define WIDER(width, s) ((s).len > (width) ? (s).len : (width))

/* The number as text; "-" if it is unknown. */
static const char *known(char text[24], int64_t v) {
    snprintf(text, 24, v < 0 ? "-" : "%lld", (long long)v);
    return text;
}

/* Prints a remark if the group has an unusual state. Is there anything to list? */
static bool is_there(const struct group_view *g, int32_t rows) {
    if (kstr_is(g->state, "Dead"))
        group_tool_error("Consumer group '%s' does not exist.", g->name.s);
    else if (kstr_is(g->state, "Empty"))
        fprint_escaped(stderr, "\nConsumer group '%s' has no active members.\n", g->name.s);
    else if (!kstr_is(g->state, "Stable"))
        fprint_escaped(stderr, "\nWarning: Consumer group '%s' is rebalancing.\n", g->name.s);
    return !kstr_is(g->state, "Dead") && rows > 0;
}

/* ---- offsets ---- */

struct widths {
    int group, topic, member, host;
};

static void print_row(const struct widths *w, struct kstr group, struct kstr topic, const char *partition,
                      const char *epoch, const char *offset, const char *end, const char *lag,
                      struct kstr member, struct kstr host, struct kstr client) {
    print_escaped("\n%-*.*s %-*.*s %-10s ", w->group, group.len, group.s, w->topic, topic.len, topic.s,
                  partition);
    if (epoch) printf("%-15s ", epoch);
    print_escaped("%-15s %-15s %-15s %-*.*s %-*.*s %.*s", offset, end, lag, w->member, member.len, member.s,
                  w->host, host.len, host.s, client.len, client.s);
}

static void print_partition(const struct widths *w, const struct group_view *g,
                            const struct group_partition *p, bool verbose) {
    char epoch[24], partition[24], offset[24], end[24], lag[24] = "-";
    const struct group_member *m = p->member < 0 ? NULL : &g->members[p->member];
    if (p->committed >= 0 && p->end >= 0)
        snprintf(lag, sizeof lag, "%lld", (long long)(p->end - p->committed));
    print_row(w, g->name, p->topic, known(partition, p->partition),
              verbose ? known(epoch, p->leader_epoch) : NULL, known(offset, p->committed), known(end, p->end),
              lag, m ? m->id : KSTR("-"), m ? m->host : KSTR("-"), m ? m->client : KSTR("-"));
}

/* Sorts the members by how many partitions they have, most first, and otherwise keeps the group's order. */
static int32_t *by_size(struct tool_run *r, const struct group_view *g) {
    int32_t *order = tool_array(r, g->members_n, sizeof *order);
    for (int32_t i = 0; i < g->members_n; i++) {
        int32_t at = i;
        for (; at > 0 && g->members[order[at - 1]].partitions < g->members[i].partitions; at--)
            order[at] = order[at - 1];
        order[at] = i;
    }
    return order;
}

static bool print_offsets(struct tool_run *r, const struct group_view *g, bool verbose) {
    struct widths w = {WIDER(15, g->name), 15, 15, 15};
    if (!is_there(g, g->partitions_n)) return true;
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *p = &g->partitions[i];
        w.topic = WIDER(w.topic, p->topic);
        if (p->member < 0) continue;
        w.member = WIDER(w.member, g->members[p->member].id);
        w.host = WIDER(w.host, g->members[p->member].host);
    }
    print_row(&w, KSTR("GROUP"), KSTR("TOPIC"), "PARTITION", verbose ? "LEADER-EPOCH" : NULL,
              "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", KSTR("CONSUMER-ID"), KSTR("HOST"),
              KSTR("CLIENT-ID"));
    int32_t *order = by_size(r, g);
    for (int32_t m = 0; m <= g->members_n; m++)
        for (int32_t i = 0; i < g->partitions_n; i++)
            if (g->partitions[i].member == (m < g->members_n ? order[m] : -1))
                print_partition(&w, g, &g->partitions[i], verbose);
    putchar('\n');
    return true;
}

/* ---- members ---- */

/* The same for the member's target assignment. */
static const char *target_text(struct tool_run *r, const struct group_view *g, int32_t member) {
    struct group_view target = {.name = g->name, .members = g->members, .members_n = g->members_n};
    if (!g->described) return "-";
    const struct group_describe_response_assignment *a = &g->described->members[member].target_assignment;
    for (int32_t t = 0; t < a->topic_partitions_n; t++)
        for (int32_t i = 0; i < a->topic_partitions[t].partitions_n; i++) {
            struct group_partition *p = group_partition(&r->admin, &target, a->topic_partitions[t].topic_name,
                                                        a->topic_partitions[t].partitions[i]);
            if (p) p->member = member;
        }
    group_sort(&target);
    return group_tool_assignment(r, &target, member);
}

struct member_row {
    const char *now, *target;
};

struct member_widths {
    int group, member, instance, host, client, now, target;
    bool instances, mixed; /* print these columns? */
};

static void measure(const struct group_view *g, const struct member_row *rows, struct member_widths *w) {
    bool classic = false, consumer = false;
    *w = (struct member_widths){g->members_n ? WIDER(15, g->name) : 15, 15, 17, 15, 15, 20, 20, false, false};
    for (int32_t i = 0; i < g->members_n; i++) {
        const struct group_member *m = &g->members[i];
        w->member = WIDER(w->member, m->id);
        w->instance = WIDER(w->instance, m->instance);
        w->host = WIDER(w->host, m->host);
        w->client = WIDER(w->client, m->client);
        w->instances = w->instances || m->instance.len > 0;
        if ((int)strlen(rows[i].now) > w->now) w->now = (int)strlen(rows[i].now);
        if ((int)strlen(rows[i].target) > w->target) w->target = (int)strlen(rows[i].target);
        if (!g->described) continue;
        classic = classic || g->described->members[i].member_type == 0;
        consumer = consumer || g->described->members[i].member_type == 1;
    }
    w->mixed = classic && consumer;
}

static void print_member(const struct group_view *g, int32_t i, const struct member_widths *w,
                         const struct member_row *row, bool verbose) {
    const struct group_member *m = &g->members[i];
    const struct group_describe_response_described_group *d = g->described;
    char epoch[24], target[24];
    print_escaped("%-*s %-*.*s ", w->group, g->name.s, w->member, m->id.len, m->id.s);
    if (w->instances)
        print_escaped("%-*.*s ", w->instance, m->instance.len < 0 ? 0 : m->instance.len,
                      m->instance.s ? m->instance.s : "");
    print_escaped("%-*.*s %-*.*s %-15d ", w->host, m->host.len, m->host.s, w->client, m->client.len,
                  m->client.s, m->partitions);
    if (verbose) {
        print_escaped("%-15s %-*s %-15s %-*s", known(epoch, d ? d->members[i].member_epoch : -1), w->now,
                      row->now, known(target, d ? d->assignment_epoch : -1), w->target, row->target);
        if (w->mixed) printf(" %s", d->members[i].member_type == 1 ? "true" : "false");
    }
    putchar('\n');
}

static bool print_members(struct tool_run *r, const struct group_view *g, bool verbose) {
    struct member_row *rows = tool_array(r, g->members_n, sizeof *rows);
    struct member_widths w;
    is_there(g, g->members_n); /* only for its remark: the heading is always printed */
    for (int32_t i = 0; i < g->members_n; i++)
        rows[i] = (struct member_row){group_tool_assignment(r, g, i), target_text(r, g, i)};
    measure(g, rows, &w);
    printf("\n%-*s %-*s ", w.group, "GROUP", w.member, "CONSUMER-ID");
    if (w.instances) printf("%-*s ", w.instance, "GROUP-INSTANCE-ID");
    printf("%-*s %-*s %-15s ", w.host, "HOST", w.client, "CLIENT-ID", "#PARTITIONS");
    if (verbose)
        printf("%-15s %-*s %-15s %-*s%s", "CURRENT-EPOCH", w.now, "CURRENT-ASSIGNMENT", "TARGET-EPOCH",
               w.target, "TARGET-ASSIGNMENT", w.mixed ? " UPGRADED" : "");
    putchar('\n');
    for (int32_t i = 0; i < g->members_n; i++) print_member(g, i, &w, &rows[i], verbose);
    return true;
}

/* ---- state ---- */

static bool print_state(struct tool_run *r, const struct group_view *g, bool verbose) {
    char where[400], epoch[24], target[24];
    struct tool_node node;
    int group = WIDER(15, g->name), width;
    if (!is_there(g, 1)) return true;
    if (!tool_coordinator(r, g->name.s, TOOL_KEY_GROUP, &node)) return false;
    snprintf(where, sizeof where, "%.*s:%d  (%d)", node.host.len, node.host.s, node.port, node.id);
    width = strlen(where) > 25 ? (int)strlen(where) : 25;
    struct kstr assignor = g->assignor.len > 0 ? g->assignor : KSTR("-");
    printf("\n%-*s %-*s %-20s %-20s ", group, "GROUP", width, "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY",
           "STATE");
    if (verbose) printf("%-15s %-25s ", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH");
    print_escaped("#MEMBERS\n%-*s %-*s %-20.*s %-20.*s ", group, g->name.s, width, where, assignor.len,
                  assignor.s, g->state.len, g->state.s);
    if (verbose)
        printf("%-15s %-25s ", known(epoch, g->epoch),
               known(target, g->described ? g->described->assignment_epoch : -1));
    printf("%d\n", g->members_n);
    return true;
}

/* ---- the tool ---- */

static bool describe_one(struct tool_run *r, struct kstr name) {
    struct group_view g;
    bool missing, verbose = tool_has(r, "verbose");
    if (!tool_done(r, group_ask(&r->admin, name.s, &g, &missing))) return false;
    if (missing)
        return tool_fail(r, "org.apache.kafka.common.errors.GroupIdNotFoundException: Group %s not found.",
                         name.s);
    if (kstr_is(g.type, "share") || kstr_is(g.type, "streams"))
        return tool_fail(
            r, "org.apache.kafka.common.errors.GroupIdNotFoundException: Group %s is not a classic group.",
            name.s);
    if (tool_has(r, "members")) {
        group_sort(&g);
        return print_members(r, &g, verbose);
    }
    if (tool_has(r, "state")) return print_state(r, &g, verbose);
    if (!tool_done(r, group_ask_committed(&r->admin, &g) || group_ask_ends(&r->admin, &g))) return false;
    return print_offsets(r, &g, verbose);
}

bool consumer_groups_describe(struct tool_run *r) {
    struct kstr *names;
    int32_t n;
    if (!group_tool_named(r, &consumer_groups_kind, &names, &n)) return false;
    sort_values(names, n);
    for (int32_t i = 0; i < n; i++)
        if (!describe_one(r, names[i])) return false;
    return true;
}
