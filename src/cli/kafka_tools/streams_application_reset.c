/* kafka-streams-application-reset: org.apache.kafka.tools.StreamsResetter. */
#include <stdio.h>
#include <stdlib.h>

#include "api/leave_group.h"
#include "cli/input.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/streams_groups.h"
#include "cli/kafka_tools/topics.h"
#include "cli/text.h"

enum { CALL_MS = 60000, FILE_MAX = 64 << 20 };

#define TOPIC struct metadata_response_metadata_response_topic

struct list {
    struct kstr *v;
    int32_t n;
};

/* The input topics, or the intermediate ones: their partitions and new offsets. */
struct half {
    struct group_view view;
    struct group_reset reset;
    const int32_t *order;
};

struct reset {
    struct kstr group;
    struct metadata_response all;
    struct list inputs, intermediates;
    bool lacks; /* a topic does not exist */
};

/* ---- lists ---- */

/* The comma-separated values of an option. */
static struct list list_of(struct tool_run *r, const char *option) {
    const char *text;
    int64_t most = 0;
    for (int at = 0; (text = tool_next(r, option, &at));) most += (int64_t)strlen(text);

    struct list l = {tool_array(r, most, sizeof *l.v)};
    for (int at = 0; (text = tool_next(r, option, &at));)
        for (struct kstr name; text_next_item(&text, &name);)
            if (name.len) l.v[l.n++] = name;
    return l;
}

static bool has(const struct list *l, struct kstr name) { return tool_has_name(l->v, l->n, name); }

static void print_list(const char *front, const struct list *l) {
    printf("%s[", front);
    for (int32_t i = 0; i < l->n; i++) printf("%s%.*s", i ? ", " : "", l->v[i].len, l->v[i].s);
    puts("]");
}

static const TOPIC *find(const struct reset *x, struct kstr name) {
    for (int32_t i = 0; i < x->all.topics_n; i++)
        if (!x->all.topics[i].is_internal && kstr_equal(x->all.topics[i].name, name))
            return &x->all.topics[i];
    return NULL;
}

/* ---- members ---- */

static bool remove_members(struct tool_run *r, const struct group_view *g) {
    struct leave_group_request q;
    struct leave_group_response a;
    printf("Force deleting all active members in the group: %s\n", g->name.s);
    leave_group_request_init(&q);
    q.group_id = g->name;
    q.members = tool_array(r, g->members_n, sizeof *q.members);
    for (; q.members_n < g->members_n; q.members_n++) {
        leave_group_request_member_identity_init(&q.members[q.members_n]);
        q.members[q.members_n].member_id = g->members[q.members_n].id;
        q.members[q.members_n].reason = KSTR("member was removed by an admin");
    }
    return tool_ask_coordinator(r, g->name.s, API_LEAVE_GROUP, &q, &a) &&
           tool_check(r, a.error_code, KSTR_NULL);
}

/* Refuses a group that has members. */
static bool check_members(struct tool_run *r, const struct reset *x) {
    struct group_view g;
    bool missing;
    if (!tool_done(r, group_ask(&r->admin, x->group.s, &g, &missing))) return false;
    if (missing || !g.members_n || kstr_is(g.type, "streams") || kstr_is(g.type, "share")) return true;
    if (tool_has(r, "force")) return remove_members(r, &g);
    return tool_fail(r,
                     "Consumer group '%s' is still active and has %d members. Make sure to stop all running "
                     "application instances before running the reset tool. You can use option '--force' to "
                     "remove active members from the group.",
                     x->group.s, g.members_n);
}

/* ---- where to ---- */

/* Prints a line if the offset that was wanted for partition i is not strictly inside its log. */
static void say_if_outside(const struct half *h, int32_t i) {
    long long wanted = h->reset.wanted[i], to = h->reset.to[i];
    if (wanted >= h->view.partitions[i].end)
        printf("New offset (%lld) is higher than latest offset. Value will be set to %lld\n", wanted, to);
    else if (wanted <= h->view.partitions[i].start)
        printf("New offset (%lld) is lower than earliest offset. Value will be set to %lld\n", wanted, to);
}

/* Reads "topic,partition,offset" lines, one for each partition. */
static bool place_by_file(struct tool_run *r, struct half *h) {
    const char *path = tool_get(r, "from-file");
    struct group_view plan = {0};
    uint8_t *bytes = NULL;
    size_t len = 0;
    if (input_read_text(path, FILE_MAX, &bytes, &len))
        return tool_fail(r, "java.nio.file.NoSuchFileException: %s", path);
    char *text = arena_strndup(&r->admin.arena, (char *)bytes, len);
    free(bytes);
    for (char *line = text; line && *line; line += strcspn(line, "\n"), line += *line == '\n') {
        int topic = 0, partition, end = 0;
        long long offset;
        if (strspn(line, ", \t\r") >= strcspn(line, "\n")) continue; /* an empty row */
        if (sscanf(line, "%*[^,\n]%n,%d,%lld%n", &topic, &partition, &offset, &end) != 2 || !end)
            return tool_fail(r, "Reset plan CSV file is not following the format `TOPIC,PARTITION,OFFSET`.");
        struct group_partition *p = group_partition(&r->admin, &plan, (struct kstr){line, topic}, partition);
        if (p) p->committed = offset;
    }
    group_sort(&plan);
    if (plan.partitions_n != h->view.partitions_n)
        return tool_fail(r, "the plan does not name the partitions of the input topics, and only these");
    const int32_t *order = group_tool_order(r, &plan, 0);
    for (int32_t k = 0; k < plan.partitions_n; k++) {
        const struct group_partition *p = &plan.partitions[order[k]], *own = &h->view.partitions[order[k]];
        if (p->partition != own->partition || !kstr_equal(p->topic, own->topic))
            return tool_fail(r, "the plan names a partition that is not one of the input topics");
        reset_place(&h->view, &h->reset, order[k], p->committed);
        say_if_outside(h, order[k]);
    }
    return true;
}

static bool plan_inputs(struct tool_run *r, struct half *h) {
    /* This tool shifts from where a new consumer would begin. */
    int32_t n = h->view.partitions_n;
    for (struct group_partition *p = h->view.partitions; p < h->view.partitions + n; p++)
        if (p->committed < 0) p->committed = p->end;
    if (!group_tool_target(r, &h->reset) || !tool_done(r, reset_plan(&r->admin, &h->view, &h->reset)))
        return false;
    if (tool_has(r, "from-file")) return place_by_file(r, h);

    if (h->reset.target == RESET_TO_OFFSET || h->reset.target == RESET_TO_SHIFT) {
        const int32_t *order = group_tool_order(r, &h->view, n);
        for (int32_t k = 0; k < n; k++) say_if_outside(h, order[k]);
    }
    for (int32_t k = 0; k < n && h->reset.target == RESET_TO_TIME; k++) {
        const struct group_partition *p = &h->view.partitions[h->order[k]];
        if (h->reset.wanted[h->order[k]] < 0)
            printf(
                "Partition %d from topic %.*s is empty, without a committed record. Falling back to latest "
                "known offset.\n",
                p->partition, p->topic.len, p->topic.s);
    }
    return true;
}

static bool reset_inputs(struct tool_run *r, const struct reset *x, struct half *h) {
    if (!h->view.partitions_n) return true;
    printf("Following input topics offsets will be reset to (for consumer group %s)\n", x->group.s);
    if (!plan_inputs(r, h)) return false;
    for (int32_t k = 0; k < h->view.partitions_n; k++) {
        const struct group_partition *p = &h->view.partitions[h->order[k]];
        printf("Topic: %.*s Partition: %d Offset: %lld\n", p->topic.len, p->topic.s, p->partition,
               (long long)h->reset.to[h->order[k]]);
    }
    return true;
}

static bool seek_to_end(struct tool_run *r, const struct reset *x, struct half *h) {
    if (!h->view.partitions_n) return true;
    h->reset.target = RESET_TO_LATEST;
    if (!tool_done(r, reset_plan(&r->admin, &h->view, &h->reset))) return false;

    printf("Following intermediate topics offsets will be reset to end (for consumer group %s)\n",
           x->group.s);
    for (int32_t k = 0; k < h->view.partitions_n; k++) {
        const struct group_partition *p = &h->view.partitions[h->order[k]];
        printf("Topic: %.*s\n", p->topic.len, p->topic.s);
    }
    return true;
}

/* ---- offsets ---- */

/* Prints the names of topics that do not exist. */
static void say_missing(struct reset *x, const struct list *l, const char *kind, const char *front) {
    bool any = false;
    for (int32_t i = 0; i < l->n; i++) {
        if (find(x, l->v[i])) continue;
        if (!any) printf("Following %s topics are not found, skipping them\n", kind);
        any = true;
        printf("%s%.*s\n", front, l->v[i].len, l->v[i].s);
    }
    x->lacks = x->lacks || any;
}

/* Gets the partitions of the existing topics, with their offsets. */
static bool load(struct tool_run *r, const struct reset *x, const struct list *l, const struct list *without,
                 struct half *h) {
    struct group_view committed = {.name = x->group};
    *h = (struct half){.view = {.name = x->group}};
    for (int32_t i = 0; i < l->n; i++) {
        const TOPIC *t = without && has(without, l->v[i]) ? NULL : find(x, l->v[i]);
        for (int32_t p = 0; t && p < t->partitions_n; p++)
            if (!group_partition(&r->admin, &h->view, l->v[i], t->partitions[p].partition_index))
                return tool_fail(r, "too many partitions");
    }
    group_sort(&h->view);
    if (!tool_done(r, group_ask_committed(&r->admin, &committed))) return false;
    group_copy_known(&h->view, &committed);
    if (!tool_done(r, group_ask_ends(&r->admin, &h->view))) return false;
    h->order = group_tool_order(r, &h->view, 0);
    return true;
}

static bool reset_offsets(struct tool_run *r, struct reset *x) {
    struct half inputs, ends;
    if (tool_has(r, "intermediate-topics"))
        puts("WARN: `--intermediate-topics` is deprecated and will be removed in a future release");
    if (!x->inputs.n && !x->intermediates.n) {
        puts("No input or intermediate topics specified. Skipping seek.");
        return true;
    }
    if (x->inputs.n) print_list("Reset-offsets for input topics ", &x->inputs);
    if (x->intermediates.n) print_list("Seek-to-end for intermediate topics ", &x->intermediates);
    say_missing(x, &x->inputs, "input", "Topic: ");
    say_missing(x, &x->intermediates, "intermediate", "Topic:");
    if (!load(r, x, &x->inputs, NULL, &inputs) || !load(r, x, &x->intermediates, &x->inputs, &ends))
        return false;
    if (!inputs.view.partitions_n && !ends.view.partitions_n) return true;
    if (!reset_inputs(r, x, &inputs) || !seek_to_end(r, x, &ends)) return false;
    if (!tool_has(r, "dry-run")) {
        if (inputs.view.partitions_n && !group_tool_commit(r, &inputs.view, inputs.reset.to)) return false;
        if (ends.view.partitions_n && !group_tool_commit(r, &ends.view, ends.reset.to)) return false;
    }
    puts("Done.");
    return true;
}

/* ---- internal topics ---- */

/* The topics that the application has created, in the order of the tool's list of all topics. */
static struct list inferred(struct tool_run *r, const struct reset *x) {
    struct kstr *names = tool_array(r, x->all.topics_n, sizeof *names);
    int32_t n = 0;
    for (int32_t i = 0; i < x->all.topics_n; i++)
        if (!x->all.topics[i].is_internal) names[n++] = x->all.topics[i].name;
    tool_sort_names(r, names, n);

    struct list kept = {names};
    for (int32_t i = 0; i < n; i++)
        if (streams_groups_is_internal(names[i], x->group) && !has(&x->inputs, names[i]) &&
            !has(&x->intermediates, names[i]))
            kept.v[kept.n++] = names[i];
    return kept;
}

static bool delete_internal(struct tool_run *r, const struct reset *x) {
    struct delete_topics_response a;
    struct list all = inferred(r, x), given = list_of(r, "internal-topics");
    for (int32_t i = 0; i < given.n; i++)
        if (!has(&all, given.v[i]))
            return tool_fail(
                r, "Invalid topic specified in the --internal-topics option. Ensure that the topics "
                   "specified are all internal topics. Do a dry run without the --internal-topics "
                   "option to see the list of all internal topics that can be deleted.");
    if (given.n) all = given;
    print_list(given.n ? "Deleting specified internal topics " : "Deleting inferred internal topics ", &all);
    if (!tool_has(r, "dry-run") && all.n) {
        bool ok = true;
        if (!topics_delete(r, all.v, all.n, &a)) return false;
        for (int32_t i = 0; i < a.responses_n; i++) {
            if (!a.responses[i].error_code) continue;
            fprintf(stderr, "ERROR: deleting topic %.*s\n", a.responses[i].name.len, a.responses[i].name.s);
            ok = tool_fail(r, "Encountered an error deleting one or more topics");
        }
        if (!ok) return false;
    }
    puts("Done.");
    return true;
}

/* ---- the tool ---- */

static bool run(struct tool_run *r) {
    struct reset x = {0};
    const char *server = tool_get(r, "bootstrap-server"), *config = tool_get(r, "command-config");
    if (!tool_has(r, "application-id")) return tool_usage(r, "Missing required option(s) [application-id]");
    if (!group_tool_check_scenarios(r) || !tool_excludes(r, "config-file", "command-config")) return false;
    x.group = kstr_of(tool_get(r, "application-id"));
    if (tool_has(r, "config-file")) {
        puts("Option --config-file has been deprecated and will be removed in a future version. Use "
             "--command-config instead.");
        config = tool_get(r, "config-file");
    }

    x.inputs = list_of(r, "input-topics");
    x.intermediates = list_of(r, "intermediate-topics");
    if (!tool_connect_with(r, server ? server : "localhost:9092", config, CALL_MS) || !check_members(r, &x) ||
        !topics_all(r, &x.all))
        return false;
    if (tool_has(r, "dry-run"))
        puts("----Dry run displays the actions which will be performed when running Streams Reset Tool----");
    if (!reset_offsets(r, &x) || !delete_internal(r, &x)) return false;
    r->status = x.lacks;
    return !x.lacks;
}

static const struct tool_option options[] = {
    {"bootstrap-server", TOOL_TEXT, "host:port,...", "the cluster's address (localhost:9092)"},
    {"command-config", TOOL_TEXT, "file", "properties of the client"},
    {"config-file", TOOL_TEXT, "file", "the old name of --command-config"},
    {"application-id", TOOL_TEXT, "id", "the application's application.id"},
    {"input-topics", TOOL_TEXT, "a,b", "topics that it reads: their offsets go back to the first record"},
    {"intermediate-topics", TOOL_TEXT, "a,b", "topics that it writes and reads: their offsets go to the end"},
    {"internal-topics", TOOL_TEXT, "a,b", "only these of the topics that it has created are deleted"},
    {"to-offset", TOOL_LONG, "offset", "input topics: to this offset"},
    {"to-datetime", TOOL_TEXT, "time", "input topics: to the first records since YYYY-MM-DDThh:mm:ss.sss[Z]"},
    {"by-duration", TOOL_TEXT, "PnDTnHnMnS", "input topics: to the first records since this long ago"},
    {"to-earliest", TOOL_FLAG, NULL, "input topics: to the first record"},
    {"to-latest", TOOL_FLAG, NULL, "input topics: to the end"},
    {"from-file", TOOL_TEXT, "file", "input topics: to the offsets of a CSV file"},
    {"shift-by", TOOL_LONG, "n", "input topics: by this many records, back when negative"},
    {"force", TOOL_FLAG, NULL, "remove members of the group"},
    {"dry-run", TOOL_FLAG, NULL, "only show what would be done"},
    {0},
};
static const struct tool tool = {"kafka-streams-application-reset",
                                 "This tool helps to quickly reset an application in order to reprocess its "
                                 "data from scratch: it resets the "
                                 "offsets of its input topics and deletes the topics that it has made for "
                                 "itself. Clean up its local state, "
                                 "too, and try --dry-run first.",
                                 options};

int kafka_streams_application_reset_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
