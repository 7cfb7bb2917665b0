/* Shared by the tools for groups. group_tool_reset.c has --reset-offsets. */
#include "cli/kafka_tools/group_tool.h"

#include <stdarg.h>
#include <stdio.h>

#include "api/list_groups.h"
#include "api/offset_delete.h"
#include "base/sort.h"
#include "cli/kafka_tools/topics.h"
#include "cli/terminal.h"
#include "cli/text.h"
#include "kafka/wire/kerr.h"

enum { TIMEOUT_MS = 30000 };

#define GROUP struct list_groups_response_listed_group

void group_tool_error(const char *format, ...) {
    va_list args;
    va_start(args, format);
    fputs("\nError: ", stdout);
    vprintf(format, args);
    putchar('\n');
    va_end(args);
}

bool group_tool_exception(struct tool_run *r) { return tool_fail(r, "%s", tool_execution_text(r)); }

bool group_tool_describe(struct tool_run *r, int16_t key, struct kstr name,
                         struct group_describe_response_described_group *d) {
    struct group_describe_response a;
    if (!tool_done(r, group_try_describe(&r->admin, key, name.s, &a))) return false;
    if (a.groups_n != 1) return tool_fail(r, "the answer does not name %s", name.s);

    *d = a.groups[0];
    return tool_check(r, d->error_code, d->error_message) || group_tool_exception(r);
}

bool group_tool_act(struct tool_run *r, const struct group_kind *k, bool (*act)(struct tool_run *r)) {
    int64_t timeout = tool_number(r, "timeout", TIMEOUT_MS);
    if (!tool_connect(r, tool_get(r, "bootstrap-server"), (int)timeout)) return false;
    if (act(r)) return true;
    if (r->status) return false;
    group_tool_error("Executing %s group command failed due to %s", k->word, r->why);
    r->status = k->streams;
    return !k->streams;
}

const int32_t *group_tool_order(struct tool_run *r, const struct group_view *g, int32_t room) {
    uint32_t *hashes = tool_array(r, g->partitions_n, sizeof *hashes);
    for (int32_t i = 0; i < g->partitions_n; i++)
        hashes[i] = tool_hash_partition(g->partitions[i].topic, g->partitions[i].partition);
    return tool_hash_order(r, hashes, g->partitions_n, room);
}

bool group_tool_check(struct tool_run *r) {
    bool describes = tool_has(r, "describe"), lists = tool_has(r, "list");
    int parts = tool_count(r, "members offsets state");
    if ((!describes && (tool_has(r, "members") || tool_has(r, "verbose") || tool_has(r, "offsets"))) ||
        (!describes && !lists && tool_has(r, "state")) || (!lists && tool_has(r, "type")))
        return tool_usage(r, "Option(s) are unavailable given other options on the command line");
    if (!tool_has(r, "validate-regex") && !tool_required(r, "bootstrap-server")) return false;
    if (!describes) return true;
    if (!tool_has(r, "group") && !tool_has(r, "all-groups"))
        return tool_usage(r, "Option [describe] takes one of these options: [group], [all-groups]");
    if (parts > 1)
        return tool_usage(
            r, "Option [describe] takes at most one of these options: [members], [offsets], [state]");
    return !tool_get(r, "state") || tool_usage(r, "Option [describe] does not take a value for [state]");
}

/* ---- list ---- */

bool group_tool_is_among(struct kstr text, const char *words) {
    if (!words || !*words) return true;

    for (struct kstr word; text_next_item(&words, &word);) {
        word = text_strip(word);
        if (text.len == word.len && !strncasecmp(text.s, word.s, (size_t)word.len)) return true;
    }
    return false;
}

bool group_tool_words_are(const char *words, const char *valid) {
    for (struct kstr word; text_next_item(&words, &word);)
        if (!group_tool_is_among(text_strip(word), valid)) return false;
    return true;
}

static bool is_of(const struct group_kind *k, const GROUP *g) {
    if (k->type) return kstr_is(g->group_type, k->type);
    return kstr_is(g->group_type, "consumer") ||
           (kstr_is(g->group_type, "classic") &&
            (g->protocol_type.len <= 0 || kstr_is(g->protocol_type, "consumer")));
}

bool group_tool_ask_list(struct tool_run *r, const struct group_kind *k, GROUP **v, int32_t *n) {
    const char *states = tool_has(r, "list") ? tool_get(r, "state") : NULL;
    int32_t all;
    if (states && !group_tool_words_are(states, k->states))
        return tool_usage(r, "Invalid state list '%s'. Valid states are: %s", states, k->states);
    if (!tool_done(r, group_ask_list(&r->admin, v, &all))) return false;
    *n = 0;
    for (int32_t i = 0; i < all; i++)
        if (is_of(k, &(*v)[i]) && group_tool_is_among((*v)[i].group_state, states)) (*v)[(*n)++] = (*v)[i];
    return true;
}

bool group_tool_list(struct tool_run *r, const struct group_kind *k) {
    bool state = tool_has(r, "state");
    GROUP *v;
    int32_t n;
    int width = 15;
    if (!group_tool_ask_list(r, k, &v, &n)) return false;
    for (int32_t i = 0; i < n; i++)
        if (v[i].group_id.len > width) width = v[i].group_id.len;
    if (state) printf("%-*s %s\n", width, "GROUP", "STATE");
    for (int32_t i = 0; i < n; i++)
        if (state)
            print_escaped("%-*.*s %.*s\n", width, v[i].group_id.len, v[i].group_id.s, v[i].group_state.len,
                          v[i].group_state.s);
        else
            print_escaped("%.*s\n", v[i].group_id.len, v[i].group_id.s);
    return true;
}

bool group_tool_named(struct tool_run *r, const struct group_kind *k, struct kstr **names, int32_t *n) {
    if (!tool_has(r, "all-groups")) {
        *names = tool_values(r, "group", n);
        return true;
    }

    GROUP *v;
    if (!group_tool_ask_list(r, k, &v, n)) return false;
    *names = tool_array(r, *n, sizeof **names);
    for (int32_t i = 0; i < *n; i++) (*names)[i] = kstr_of(admin_cstr(&r->admin, v[i].group_id));
    return true;
}

const char *group_tool_assignment(struct tool_run *r, const struct group_view *g, int32_t member) {
    struct strbuf b;
    struct kstr topic = KSTR_NULL;
    strbuf_init(&b, 1 << 24);
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *p = &g->partitions[i];
        if (p->member != member) continue;
        if (kstr_equal(p->topic, topic))
            strbuf_addf(&b, ",%d", p->partition);
        else
            strbuf_addf(&b, "%s%.*s:%d", b.len ? ";" : "", p->topic.len, p->topic.s, p->partition);
        topic = p->topic;
    }
    const char *text = arena_strndup(&r->admin.arena, b.len ? strbuf_str(&b) : "-", b.len ? b.len : 1);
    strbuf_free(&b);
    return text ? text : "-";
}

/* ---- delete ---- */

/* Why the group is not even asked to be deleted; NULL: it can be. */
static const char *refusal(struct tool_run *r, const struct group_kind *k, const GROUP *v, int32_t n,
                           struct kstr name) {
    struct arena *a = &r->admin.arena;
    char word[20];
    snprintf(word, sizeof word, "%s", k->word);
    word[0] = (char)(word[0] & ~0x20);
    for (int32_t i = 0; i < n; i++) {
        if (!kstr_equal(v[i].group_id, name)) continue;
        if (kstr_is(v[i].group_state, "Dead"))
            return arena_printf(a, "java.lang.IllegalStateException: %s group '%s' group state is DEAD.",
                                word, name.s);
        if (kstr_is(v[i].group_state, "Empty")) return NULL;
        return arena_printf(
            a, "org.apache.kafka.common.errors.GroupNotEmptyException: %s group '%s' is not EMPTY.", word,
            name.s);
    }
    const char *exception = k->streams ? "java.lang.IllegalArgumentException"
                                       : "org.apache.kafka.common.errors.GroupIdNotFoundException";
    return arena_printf(a, "%s: Group '%s' %sis not a %s group.", exception, name.s,
                        k->streams ? "does not exist or " : "", k->word);
}

bool group_tool_removable(struct tool_run *r, const struct group_kind *k, struct group_removal **v,
                          int32_t *n) {
    struct kstr *names;
    GROUP *groups = NULL;
    int32_t given, groups_n = 0;
    if (!group_tool_named(r, k, &names, &given) ||
        (k->type && !group_tool_ask_list(r, k, &groups, &groups_n)))
        return false;
    *v = tool_array(r, given, sizeof **v);
    *n = 0;
    for (int32_t i = 0; i < given; i++) {
        if (tool_has_name(names, i, names[i])) continue;
        const char *why = k->type ? refusal(r, k, groups, groups_n, names[i]) : NULL;
        (*v)[(*n)++] = (struct group_removal){names[i], why};
    }
    return true;
}

/* Prints the deleted groups in quotes. */
static void print_removed(const struct group_removal *v, int32_t n) {
    bool first = true;
    for (int32_t i = 0; i < n; i++) {
        if (v[i].why) continue;
        print_escaped("%s'%s'", first ? "" : ", ", v[i].name.s);
        first = false;
    }
}

/* Prints which groups were deleted and which were not, in the order of the tools' maps. */
bool group_tool_report(struct tool_run *r, const struct group_kind *k, const struct group_removal *removals,
                       int32_t n) {
    struct group_removal *v = memcpy(tool_array(r, n, sizeof *v), removals, (size_t)n * sizeof *v);
    tool_sort_by(r, v, n, name, 0);

    int32_t failed = 0;
    for (int32_t i = 0; i < n; i++) failed += v[i].why != NULL;
    if (!failed) {
        printf("Deletion of requested %s groups (%s", k->word, k->streams && !n ? "''" : "");
        print_removed(v, n);
        puts(") was successful.");
        return true;
    }
    group_tool_error("Deletion of some %s groups failed:", k->word);
    for (int32_t i = 0; i < n; i++)
        if (v[i].why) print_escaped("* Group '%s' could not be deleted due to: %s\n", v[i].name.s, v[i].why);
    if (failed < n) {
        printf("\nThese %s groups were deleted successfully: ", k->word);
        print_removed(v, n);
        puts(k->streams ? "." : "");
    }
    return true;
}

bool group_tool_remove(struct tool_run *r, struct group_removal *v, int32_t n) {
    char text[100];
    int16_t code;
    for (int32_t i = 0; i < n; i++) {
        if (v[i].why) continue;

        struct kstr message;
        if (!tool_done(r, group_try_delete_explained(&r->admin, v[i].name.s, &code, &message))) return false;
        if (code != KERR_POLICY_VIOLATION || message.len <= 0) message = kstr_of(kerr_message(code));
        if (code)
            v[i].why = arena_printf(&r->admin.arena, "org.apache.kafka.common.errors.%s: %.*s",
                                    tool_exception(code, text), message.len, message.s);
    }
    return true;
}

bool group_tool_delete(struct tool_run *r, const struct group_kind *k) {
    struct group_removal *v;
    int32_t n;
    return group_tool_removable(r, k, &v, &n) && group_tool_remove(r, v, n) && group_tool_report(r, k, v, n);
}

/* ---- offsets of topics ---- */

bool group_tool_partitions(struct tool_run *r, const char *text, struct group_view *g) {
    const char *colon = strchr(text, ':');
    struct topics_view v;
    int32_t *ids = NULL, n = -1;
    struct kstr topic = {text, (int32_t)(colon ? colon - text : (long)strlen(text))};
    if (colon && (!colon[1] || strchr(colon + 1, ':')))
        return tool_usage(r, "Invalid topic arg '%s', expected topic name and partitions", text);
    if (colon && tool_parse_ints(r, colon + 1, &ids, &n))
        return tool_usage(r, "Invalid partition specified in topic arg '%s'", text);
    if (!colon) {
        if (!topics_ask(r, &topic, 1, 0, &v)) return false;
        n = v.topics_n == 1 ? v.topics[0].partitions_n : 0;
    }
    for (int32_t i = 0; i < n; i++)
        if (!group_partition(&r->admin, g, topic, colon ? ids[i] : v.topics[0].partitions[i].partition_index))
            return tool_fail(r, "too many partitions");
    return true;
}

static bool fill_forget(struct tool_run *r, struct group_view *g, struct offset_delete_request *q) {
    struct offset_delete_request_offset_delete_request_topic *t = NULL;
    offset_delete_request_init(q);
    q->group_id = g->name;
    q->topics = tool_array(r, g->partitions_n, sizeof *q->topics);
    __typeof__(t->partitions) p = tool_array(r, g->partitions_n, sizeof *p);
    for (int32_t i = 0; i < g->partitions_n; i++, p++) {
        if (g->partitions[i].partition < 0) continue;
        if (!t || !kstr_equal(t->name, g->partitions[i].topic)) {
            t = &q->topics[q->topics_n++];
            t->name = g->partitions[i].topic;
            t->partitions = p;
        }
        p->partition_index = g->partitions[i].partition;
        t->partitions_n++;
    }
    return true;
}

/* The error of a partition in the response. */
static int16_t forgotten(const struct offset_delete_response *a, const struct group_partition *p) {
    for (int32_t t = 0; t < a->topics_n; t++)
        for (int32_t i = 0; i < a->topics[t].partitions_n; i++)
            if (a->topics[t].partitions[i].partition_index == p->partition &&
                kstr_equal(a->topics[t].name, p->topic))
                return a->topics[t].partitions[i].error_code;
    return 0;
}

struct labelled {
    const char *label;
    int32_t index;
};

/* Sorts by "topic-partition" as text, so 10 comes before 2. */
static bool print_forgotten(struct tool_run *r, const struct group_view *g, const int16_t *codes) {
    int width = 15;
    char name[100], number[24], error[600];
    struct labelled *order = tool_array(r, g->partitions_n, sizeof *order);
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *p = &g->partitions[i];
        if (p->topic.len > width) width = p->topic.len;
        order[i].label = arena_printf(&r->admin.arena, "%.*s%d", p->topic.len, p->topic.s, p->partition);
        order[i].index = i;
        if (!order[i].label) return tool_fail(r, "too many partitions");
    }
    sort_by(order, g->partitions_n, label);
    printf("\n%-*s %-10s %-15s", width, "TOPIC", "PARTITION", "STATUS");
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *p = &g->partitions[order[i].index];
        int16_t code = codes[order[i].index];
        snprintf(number, sizeof number, p->partition < 0 ? "-" : "%d", p->partition);
        snprintf(error, sizeof error, "Error: org.apache.kafka.common.errors.%s: %s",
                 tool_exception(code, name), kerr_message(code));
        print_escaped("\n%-*.*s %-10s %-15s", width, p->topic.len, p->topic.s, number,
                      code ? error : "Successful");
    }
    putchar('\n');
    return true;
}

/* The partitions of --topic. A topic that does not exist is included as partition -1. */
static bool forget_which(struct tool_run *r, const struct group_kind *k, struct group_view *g) {
    const char *text;
    for (int at = 0; (text = tool_next(r, k->topic, &at));) {
        if (group_tool_partitions(r, text, g)) continue;
        if (r->code != KERR_UNKNOWN_TOPIC_OR_PARTITION) return false;
        if (!group_partition(&r->admin, g, kstr_of(text), -1)) return tool_fail(r, "too many partitions");
    }
    return true;
}

static void print_outcome(struct kstr group, int16_t code) {
    if (!code)
        print_escaped("Request succeeded for deleting offsets from group %s.\n", group.s);
    else if (code == KERR_INVALID_GROUP_ID || code == KERR_GROUP_ID_NOT_FOUND ||
             code == KERR_NON_EMPTY_GROUP || code == KERR_GROUP_AUTHORIZATION_FAILED)
        group_tool_error("%s", kerr_message(code));
    else if (code == KERR_GROUP_SUBSCRIBED_TO_TOPIC || code == KERR_TOPIC_AUTHORIZATION_FAILED ||
             code == KERR_UNKNOWN_TOPIC_OR_PARTITION)
        group_tool_error("Encountered some partition-level error, see the follow-up details.");
    else
        group_tool_error("Encountered some unknown error: %s", kerr_name(code));
}

bool group_tool_forget(struct tool_run *r, const struct group_kind *k, struct group_view *all) {
    struct group_view g = {.name = kstr_of(tool_get(r, "group"))};
    struct offset_delete_request q;
    struct offset_delete_response a;
    if (all)
        g = *all;
    else if (!forget_which(r, k, &g))
        return false;
    group_sort(&g);
    if (!fill_forget(r, &g, &q) || !tool_ask_coordinator(r, g.name.s, API_OFFSET_DELETE, &q, &a))
        return false;
    int16_t *codes = tool_array(r, g.partitions_n, sizeof *codes), first = a.error_code;
    for (int32_t i = 0; i < g.partitions_n; i++) {
        bool unknown = g.partitions[i].partition < 0;
        codes[i] = unknown        ? KERR_UNKNOWN_TOPIC_OR_PARTITION
                   : a.error_code ? a.error_code
                                  : forgotten(&a, &g.partitions[i]);
        if (!first && !unknown) first = codes[i];
    }
    print_outcome(g.name, first);
    return print_forgotten(r, &g, codes);
}
