/* ottla group reset: shows the new offsets, and commits them with --execute. The group must have no
 * members. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/time/date.h"
#include "cli/manage/group.h"
#include "cli/output.h"
#include "cli/time_options.h"
#include "client/admin/groups/reset.h"
#include "kafka/wire/kerr.h"
#include "cli/names.h"

const struct cli_option group_reset_options[] = {
    {'t', "topic", "TOPIC[:P,P]", "the topic, or some of its partitions; may be repeated", NULL, HINT_TOPIC},
    {'a', "all-topics", NULL, "all topics for which the group has offsets"},
    {0, "to", "WHERE", "reset to earliest, latest or an offset"},
    {0, "to-time", "TIME",
     "reset to the first record at or after this time: 2026-01-31T12:00:00 (local; UTC with Z), epoch "
     "milliseconds, or an age such as 2h"},
    {0, "shift", "N", "move forward by N records, or back with -N"},
    {0, "dry-run", NULL, "only show the plan (the default)"},
    {'x', "execute", NULL, "apply the plan"},
    {0},
};

int group_reset_parse_place(const char *to, struct group_reset *p) {
    enum cli_place place;
    if (cli_parse_place(to, 0, &place, &p->value))
        return cli_wrong_usage("--to %s: expected earliest, latest or an offset", to);

    p->target = RESET_TO_OFFSET;
    if (place == PLACE_START) p->target = RESET_TO_EARLIEST;
    if (place == PLACE_END) p->target = RESET_TO_LATEST;
    return 0;
}

static int parse_target(struct cli *c, struct group_reset *p) {
    const char *to = cli_get(c, "to"), *time = cli_get(c, "to-time"), *shift = cli_get(c, "shift");
    if (!!to + !!time + !!shift != 1)
        return cli_wrong_usage("group reset: specify exactly one of --to, --to-time and --shift");
    if (to) return group_reset_parse_place(to, p);

    if (time) {
        int status = admin_ask_time_for(c, "to-time");
        if (status) return status;

        p->target = RESET_TO_TIME;
        p->value = cli_time_from_1970(c, "to-time", 0);
    } else {
        p->target = RESET_TO_SHIFT;
        p->value = cli_number(c, "shift", -(INT64_C(1) << 60), INT64_C(1) << 60, 0);
    }
    return c->failed;
}

int group_reset_add_topic(struct admin *a, struct group_view *g, const char *text) {
    struct metadata_response meta;
    const char *colon = strchr(text, ':');
    char *name = arena_strndup(&a->arena, text, colon ? (size_t)(colon - text) : strlen(text));
    int32_t *v = NULL, n = -1;
    if (colon && admin_parse_ints(a, colon + 1, strlen(colon + 1), ',', &v, &n))
        return cli_wrong_usage("--topic %s: expected TOPIC, or TOPIC:0,1,2", text);
    int status = admin_metadata(a, &name, 1, &meta);
    if (status) return status;
    if (meta.topics_n != 1 || meta.topics[0].error_code)
        return admin_reject(a, name,
                            meta.topics_n == 1 ? meta.topics[0].error_code : KERR_UNKNOWN_TOPIC_OR_PARTITION,
                            KSTR_NULL);
    int32_t count = meta.topics[0].partitions_n;
    for (int32_t i = 0; i < (n < 0 ? count : n); i++) {
        int32_t partition = n < 0 ? meta.topics[0].partitions[i].partition_index : v[i];
        if (partition >= count)
            return cli_fail("%s has %d partition%s; there is no partition %d", name, count,
                            count == 1 ? "" : "s", partition);
        if (!group_partition(a, g, kstr_of(name), partition)) return cli_fail("too many partitions");
    }
    return 0;
}

/* Reduces the view to the partitions that the command line names. Offsets of others stay as they are. */
static int choose(struct cli *c, struct admin *a, struct group_view *g) {
    struct group_view chosen = *g;
    const char *text;
    int at = 0;
    if (cli_has(c, "all-topics")) return group_ask_unlisted(a, g);
    chosen.partitions = NULL;
    chosen.partitions_n = chosen.partitions_cap = 0;
    while ((text = cli_next(c, "topic", &at))) {
        int status = group_reset_add_topic(a, &chosen, text);
        if (status) return status;
    }
    group_copy_known(&chosen, g);
    *g = chosen;
    return 0;
}

/* A time without a zone is local, and a plain number counts milliseconds: show what was understood. */
static void echo_time(int64_t ms) {
    char utc[DATE_TEXT], local[64] = "";
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    if (localtime_r(&seconds, &parts)) strftime(local, sizeof local, "%Y-%m-%d %H:%M:%S %z", &parts);
    fprintf(stderr, "the first records since %s (%s)\n", local, date_utc(ms, utc));
}

static void show_plan(struct cli *c, const struct group_view *g, const struct group_reset *p, bool executed) {
    static const char *const headings[] = {"TOPIC", "-PARTITION", "-NOW", "-NEW", "-LAG"};
    struct table t;
    struct json j;
    table_init(&t, headings, 5);
    json_init(&j);
    json_open(&j, '{');
    json_str(&j, "group", g->name);
    json_bool(&j, "executed", executed);
    if (p->target == RESET_TO_TIME) json_int(&j, "timestamp", p->value);
    if (p->target == RESET_TO_TIME && !c->json) echo_time(p->value);
    json_open_member(&j, "partitions", '[');
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *k = &g->partitions[i];
        table_adds(&t, k->topic);
        table_add(&t, "%d", k->partition);
        table_add_known(&t, k->committed);
        table_add(&t, "%lld", (long long)p->to[i]);
        table_add(&t, "%lld", (long long)(k->end - p->to[i]));
        json_open(&j, '{');
        json_str(&j, "topic", k->topic);
        json_int(&j, "partition", k->partition);
        json_int(&j, "committed", k->committed);
        json_int(&j, "new", p->to[i]);
        json_int(&j, "lag", k->end - p->to[i]);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    output_print(c->json, &j, &t);
    if (!c->json) puts(executed ? "done" : "nothing was changed; add --execute to apply this plan");
}

int group_reset(struct cli *c) {
    struct admin a;
    struct group_view g;
    struct group_reset p = {0};
    bool missing, run = cli_has(c, "execute");
    if (run && cli_has(c, "dry-run"))
        return cli_wrong_usage("--dry-run and --execute cannot be used together");
    if (cli_has(c, "all-topics") == cli_has(c, "topic"))
        return cli_wrong_usage("group reset: specify --topic or --all-topics");
    int status = parse_target(c, &p);
    if (status) return status;
    status = admin_begin(c, &a);
    if (!status) status = group_ask(&a, c->args[0], &g, &missing);
    if (!status && missing && cli_has(c, "all-topics")) status = cli_name_fail(&a, NAME_GROUP, c->args[0]);
    if (!status && run && g.members_n > 0)
        status = cli_fail("%s has %d member%s; stop them first", c->args[0], g.members_n,
                          g.members_n == 1 ? "" : "s");
    if (!status && !missing) status = group_ask_committed(&a, &g);
    if (!status) status = choose(c, &a, &g);
    if (!status) status = group_ask_ends(&a, &g);
    if (!status) status = reset_plan(&a, &g, &p);

    const char *doubt = !status && missing ? cli_name_doubt(&a, NAME_GROUP, c->args[0]) : NULL;
    if (!status && run && g.partitions_n) status = reset_execute(&a, &g, &p);
    if (!status) show_plan(c, &g, &p, run);
    if (!status) cli_note(doubt);
    admin_end(&a);
    return status;
}
