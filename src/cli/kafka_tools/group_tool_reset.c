/* --reset-offsets: org.apache.kafka.tools.OffsetsUtils. Refuses groups that have members. This file has the
 * tool's options and output; client/admin/groups/reset.h plans the offsets. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/io/clock.h"
#include "client/admin/clock.h"
#include "base/time/calendar.h"
#include "cli/input.h"
#include "cli/kafka_tools/group_tool.h"
#include "cli/kafka_tools/topics.h"
#include "cli/terminal.h"
#include "kafka/wire/kerr.h"

enum { CSV_MAX_BYTES = 64 << 20, QUOTE_FROM = 25, STREAMS_WIDTH = 30 };

/* The new offsets of a group. */
struct plan {
    struct group_view group;
    struct group_reset reset;
    const int32_t *order; /* the order for printing */
};

/* ---- times ---- */

/* Parses "2026-01-31T12:00:00.000", in UTC unless +hh:mm, -hh:mm or Z follows. */
static bool parse_datetime(struct tool_run *r, const char *text, int64_t *ms) {
    struct tm tm = {0};
    int milli, hours = 0, minutes = 0, n = 0;
    const char *p = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    struct date date = {tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday};

    /* strptime takes 31 November and a 61st second. Kafka's parser is strict. */
    if (p && calendar_has(date) && tm.tm_sec <= 59 && *p == '.' && sscanf(p, ".%3d%n", &milli, &n) == 1 &&
        n == 4) {
        p += n;
        char sign = *p;
        bool zone = (sign == '+' || sign == '-') && sscanf(p + 1, "%2d:%2d%n", &hours, &minutes, &n) == 2;
        p += zone ? n + 1 : sign == 'Z';
        if (!*p && hours >= 0 && hours <= 23 && minutes >= 0 && minutes <= 59) {
            int64_t offset = (int64_t)(hours * 60 + minutes) * 60000;
            *ms = (int64_t)timegm(&tm) * 1000 + milli - (sign == '-' ? -offset : offset);
            return true;
        }
    }
    if (!strchr(text, 'T'))
        return tool_fail(
            r, "java.text.ParseException: Error parsing timestamp. It does not contain a 'T' according to "
               "ISO8601 format");
    return tool_fail(r, "java.text.ParseException: Unparseable date: \"%s\"", text);
}

/* Parses a java.time.Duration, PnDTnHnMn.nS, into milliseconds. */
static bool parse_duration(struct tool_run *r, const char *text, int64_t *ms) {
    static const struct {
        char unit;
        bool time;
        double ms;
    } units[] = {{'D', false, 86400000.0}, {'H', true, 3600000.0}, {'M', true, 60000.0}, {'S', true, 1000.0}};
    const char *p = text;
    double sign = 1, total = 0;
    bool time = false, any = false;
    size_t from = 0, count = sizeof units / sizeof *units;
    if (*p == '-' || *p == '+') sign = *p++ == '-' ? -1 : 1;
    if ((*p | 0x20) != 'p') goto wrong;
    for (p++; *p;) {
        if ((*p | 0x20) == 't' && !time) {
            time = true;
            p++;
            continue;
        }
        char *end;
        double v = strtod(p, &end);
        while (from < count && (units[from].unit | 0x20) != (*end | 0x20)) from++;
        if (end == p || from == count || units[from].time != time) goto wrong;
        total += v * units[from++].ms;
        any = true;
        p = end + 1;
    }
    if (!any) goto wrong;
    *ms = (int64_t)(sign * total);
    return true;
wrong:
    return tool_fail(r, "Text cannot be parsed to a Duration");
}

/* ---- CSV ---- */

/* Gets one field without its quotes, and moves *p past the comma. false: end of the line. */
static bool csv_field(const char **p, char *text, size_t size) {
    size_t n = 0;
    const char *s = *p;
    if (!*s || *s == '\n' || *s == '\r') return false;
    bool quoted = *s == '"';
    for (s += quoted; *s && *s != '\n' && *s != '\r'; s++) {
        if (quoted && *s == '"' && s[1] != '"') {
            quoted = false;
            continue;
        }
        if (quoted && *s == '"') s++;
        if (!quoted && *s == ',') break;
        if (n + 1 < size) text[n++] = *s;
    }
    text[n] = 0;
    *p = s + (*s == ',');
    return true;
}

enum { FIELDS = 4, FIELD_MAX = 512 };

/* Splits a line into fields; returns how many there are. */
static int csv_line(const char *line, char fields[FIELDS][FIELD_MAX]) {
    int n = 0;
    while (n < FIELDS && csv_field(&line, fields[n], FIELD_MAX)) n++;
    return *line && *line != '\n' && *line != '\r' ? FIELDS + 1 : n;
}

/* Prints a field as Jackson does: in quotes if it is long, or has characters that may need them. */
static void csv_print(struct kstr s) {
    bool quote = s.len >= QUOTE_FROM;
    for (int32_t i = 0; i < s.len && !quote; i++) quote = (unsigned char)s.s[i] < '-';
    if (quote) putchar('"');
    for (int32_t i = 0; i < s.len; i++) {
        if (s.s[i] == '"') putchar('"');
        putchar(s.s[i]);
    }
    if (quote) putchar('"');
}

/* Reads the file's lines for this group. Each becomes a partition with the new offset as `committed`. */
static bool read_plan(struct tool_run *r, struct group_view *g) {
    const char *path = tool_get(r, "from-file");
    char fields[FIELDS][FIELD_MAX];
    uint8_t *bytes = NULL;
    size_t len = 0;
    int groups = tool_times(r, "group");
    if (input_read_text(path, CSV_MAX_BYTES, &bytes, &len))
        return tool_fail(r, "java.nio.file.NoSuchFileException: %s", path);
    char *text = arena_strndup(&r->admin.arena, (char *)bytes, len);
    free(bytes);
    if (!text) return tool_fail(r, "%s is too large", path);
    int columns =
        groups == 1 && csv_line(text + strspn(text, ", \t\r\n"), fields) == FIELDS - 1 ? FIELDS - 1 : FIELDS;
    for (const char *line = text; *line; line += strcspn(line, "\n"), line += *line == '\n') {
        int64_t partition, offset;
        if (strspn(line, ", \t\r") >= strcspn(line, "\n")) continue; /* an empty row */
        if (csv_line(line, fields) != columns ||
            cli_parse_number(fields[columns - 2], 0, INT32_MAX, &partition) ||
            cli_parse_number(fields[columns - 1], INT64_MIN, INT64_MAX, &offset))
            return tool_fail(r, "a line of %s is not a valid plan entry: %.*s", path,
                             (int)strcspn(line, "\n"), line);
        if (columns == FIELDS && !kstr_is(g->name, fields[0])) continue;
        const char *topic = arena_strndup(&r->admin.arena, fields[columns - 3], strlen(fields[columns - 3]));
        struct group_partition *p = group_partition(&r->admin, g, kstr_of(topic), (int32_t)partition);
        if (!p) return tool_fail(r, "too many partitions");
        p->committed = offset;
    }
    if (!g->partitions_n) group_tool_error("No reset plan for group %s found", g->name.s);
    return true;
}

/* ---- which partitions ---- */

bool group_tool_check_exist(struct tool_run *r, const struct group_view *g) {
    struct topics_view v;
    struct kstr *names = tool_array(r, g->partitions_n, sizeof *names);
    char missing[800] = "";
    size_t at = 0;
    int32_t n = 0;
    for (int32_t i = 0; i < g->partitions_n; i++)
        if (!i || !kstr_equal(g->partitions[i].topic, g->partitions[i - 1].topic))
            names[n++] = g->partitions[i].topic;
    if (!n) return true;
    if (!topics_ask(r, names, n, 0, &v)) {
        char name[100];
        const char *text = arena_printf(&r->admin.arena, "%s", r->why);
        if (r->code && text)
            tool_fail(r, "java.util.concurrent.ExecutionException: org.apache.kafka.common.errors.%s: %s",
                      tool_exception(r->code, name), text);
        return false;
    }
    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *p = &g->partitions[i];
        bool there = false;
        for (int32_t t = 0; t < v.topics_n; t++)
            there =
                there || (kstr_equal(v.topics[t].name, p->topic) && p->partition < v.topics[t].partitions_n);
        if (!there && at + 300 < sizeof missing)
            at += (size_t)snprintf(missing + at, sizeof missing - at, "%s%.*s-%d", at ? "," : "",
                                   p->topic.len, p->topic.s, p->partition);
    }
    return !at || tool_fail(r, "The partitions \"%s\" do not exist", missing);
}

bool group_tool_commit(struct tool_run *r, const struct group_view *g, const int64_t *to) {
    int16_t code;
    if (!tool_done(r, group_commit(&r->admin, g, to, &code))) return false;
    return !code || tool_fail(r, "%s", kerr_message(code));
}

/* ---- where to ---- */

bool group_tool_target(struct tool_run *r, struct group_reset *reset) {
    *reset = (struct group_reset){.target = RESET_TO_EARLIEST};
    if (tool_has(r, "to-latest")) reset->target = RESET_TO_LATEST;
    if (tool_has(r, "to-current")) reset->target = RESET_TO_CURRENT;
    if (tool_has(r, "to-offset"))
        *reset = (struct group_reset){RESET_TO_OFFSET, tool_number(r, "to-offset", 0)};
    if (tool_has(r, "shift-by")) *reset = (struct group_reset){RESET_TO_SHIFT, tool_number(r, "shift-by", 0)};

    if (tool_has(r, "to-datetime")) {
        reset->target = RESET_TO_TIME;
        return parse_datetime(r, tool_get(r, "to-datetime"), &reset->value);
    }
    if (tool_has(r, "by-duration")) {
        int64_t duration_ms = 0;
        if (!parse_duration(r, tool_get(r, "by-duration"), &duration_ms)) return false;
        if (admin_learn_time(&r->admin)) return false;
        *reset = (struct group_reset){RESET_TO_TIME, clock_wall_ms() - duration_ms};
    }
    return true;
}

/* The planner refuses the same, but not in the words of Kafka's tool. */
static bool check_plannable(struct tool_run *r, const struct plan *p) {
    const char *leaderless = "";
    for (int32_t i = 0; i < p->group.partitions_n && strlen(leaderless) < FIELD_MAX; i++) {
        const struct group_partition *k = &p->group.partitions[i];
        if (k->leader >= 0) continue;
        leaderless = arena_printf(&r->admin.arena, "%s%s%.*s-%d", leaderless, *leaderless ? "," : "",
                                  k->topic.len, k->topic.s, k->partition);
        if (!leaderless) return tool_fail(r, "too many partitions");
    }
    if (*leaderless) return tool_fail(r, "The partitions \"%s\" have no leader", leaderless);

    for (int32_t i = 0; i < p->group.partitions_n && p->reset.target == RESET_TO_SHIFT; i++) {
        const struct group_partition *k = &p->group.partitions[i];
        if (k->committed < 0)
            return tool_usage(
                r, "Cannot shift offset for partition %.*s-%d since there is no current committed offset",
                k->topic.len, k->topic.s, k->partition);
    }
    return true;
}

static bool plan_offsets(struct tool_run *r, struct plan *p) {
    const struct group_view *g = &p->group;
    if (!group_tool_target(r, &p->reset) || !check_plannable(r, p)) return false;
    if (!tool_done(r, reset_plan(&r->admin, g, &p->reset))) return false;

    for (int32_t k = 0; k < g->partitions_n; k++) {
        int32_t i = p->order[k];
        if (tool_has(r, "from-file")) reset_place(g, &p->reset, i, g->partitions[i].committed);
        if (p->reset.target == RESET_TO_TIME && p->reset.wanted[i] < 0)
            print_escaped(
                "\nWarn: Partition %d from topic %.*s is empty. Falling back to latest known offset.\n",
                g->partitions[i].partition, g->partitions[i].topic.len, g->partitions[i].topic.s);
    }
    return true;
}

static const char *const scenarios[] = {"to-offset",   "shift-by",  "to-datetime", "by-duration",
                                        "to-earliest", "to-latest", "to-current",  "from-file"};
enum { SCENARIOS = sizeof scenarios / sizeof *scenarios };

static bool has_scenario(const struct tool_run *r) {
    bool any = false;
    for (int i = 0; i < SCENARIOS; i++) any = any || tool_has(r, scenarios[i]);
    return any;
}

bool group_tool_check_scenarios(struct tool_run *r) {
    const char *used = NULL;
    for (int i = 0; i < SCENARIOS; i++) {
        if (!tool_has(r, scenarios[i])) continue;
        if (used)
            return tool_usage(r, "Option \"[%s]\" can't be used with option \"[%s]\"", used, scenarios[i]);
        used = scenarios[i];
    }
    return true;
}

/* ---- the tool ---- */

static bool reset_one(struct tool_run *r, const struct group_kind *k, struct kstr name, struct plan *p) {
    bool missing;
    if (!tool_done(r, group_ask(&r->admin, name.s, &p->group, &missing))) return false;
    struct kstr state = missing ? KSTR("Dead") : p->group.state;
    p->group = (struct group_view){.name = name};
    if (!kstr_is(state, "Empty") && !kstr_is(state, "Dead")) {
        group_tool_error(
            "Assignments can only be reset if the group '%s' is inactive, but the current state is %.*s.",
            name.s, state.len, state.s);
        return true;
    }
    if (!k->choose(r, &p->group)) return false;
    group_sort(&p->group);
    if (!group_tool_check_exist(r, &p->group)) return false;
    if (!has_scenario(r))
        return tool_usage(
            r, "Option '[reset-offsets]' requires one of the following scenarios: [to-offset], [shift-by], "
               "[to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], [from-file]");
    if (tool_has(r, "from-file")) {
        p->group = (struct group_view){.name = name};
        if (!read_plan(r, &p->group)) return false;
        group_sort(&p->group);
        if (!group_tool_check_exist(r, &p->group)) return false;
    }
    if (!tool_done(r, group_ask_ends(&r->admin, &p->group))) return false;
    p->order = group_tool_order(r, &p->group, 0);
    if (!plan_offsets(r, p)) return false;
    if (!tool_has(r, "execute")) return true;
    return (!p->group.partitions_n || k->commit(r, &p->group, p->reset.to)) &&
           (missing || !k->after || k->after(r, name));
}

static void print_csv(const struct plan *plans, int32_t n, bool single) {
    for (int32_t k = 0; k < n; k++)
        for (int32_t i = 0; i < plans[k].group.partitions_n; i++) {
            const struct group_partition *p = &plans[k].group.partitions[plans[k].order[i]];
            if (!single) {
                csv_print(plans[k].group.name);
                putchar(',');
            }
            csv_print(p->topic);
            printf(",%d,%lld\n", p->partition, (long long)plans[k].reset.to[plans[k].order[i]]);
        }
    putchar('\n');
}

static void print_plans(const struct group_kind *k, const struct plan *plans, int32_t n) {
    int group = k->streams ? STREAMS_WIDTH : 15, topic = group, offset = group / 2;
    for (int32_t i = 0; i < n && !k->streams; i++) {
        if (plans[i].group.name.len > group) group = plans[i].group.name.len;
        for (int32_t p = 0; p < plans[i].group.partitions_n; p++)
            if (plans[i].group.partitions[p].topic.len > topic)
                topic = plans[i].group.partitions[p].topic.len;
    }
    if (!k->streams) offset = 0;
    if (n)
        printf("\n%-*s %-*s %-10s %-*s", group, "GROUP", topic, "TOPIC", "PARTITION", offset, "NEW-OFFSET");
    for (int32_t i = 0; i < n; i++)
        for (int32_t at = 0; at < plans[i].group.partitions_n; at++) {
            const struct group_partition *p = &plans[i].group.partitions[plans[i].order[at]];
            print_escaped("\n%-*s %-*.*s %-10d %-*lld", group, plans[i].group.name.s, topic, p->topic.len,
                          p->topic.s, p->partition, offset, (long long)plans[i].reset.to[plans[i].order[at]]);
        }
    putchar('\n');
}

bool group_tool_reset(struct tool_run *r, const struct group_kind *k) {
    struct kstr *names;
    int32_t n;
    if (!group_tool_named(r, k, &names, &n)) return false;
    struct plan *plans = tool_array(r, n, sizeof *plans);
    for (int32_t i = 0; i < n; i++)
        if (!reset_one(r, k, names[i], &plans[i])) return false;

    if (tool_has(r, "export"))
        print_csv(plans, n, tool_times(r, "group") == 1);
    else
        print_plans(k, plans, n);
    return true;
}
