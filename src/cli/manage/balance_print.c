/* Prints a plan of ottla cluster balance. */
#include <stdio.h>

#include "cli/manage/balance.h"
#include "cli/output.h"
#include "client/balance/plan.h"

static const char *state_of(const struct snapshot *s, int32_t broker) {
    if (s->layout.brokers[broker].is_dead) return "dead";
    if (s->brokers[broker].is_cordoned) return "cordoned";
    return s->layout.brokers[broker].is_open ? "active" : "excluded";
}

/* ---- tables ---- */

enum unit { COUNT, BYTES, PERCENT };

static void format_value(char text[24], enum unit unit, double value) {
    if (unit == BYTES)
        format_bytes(text, value);
    else
        snprintf(text, 24, "%.0f%s", value, unit == PERCENT ? "%" : "");
}

static void add_change(struct table *t, enum unit unit, double before, double after) {
    char first[24], second[24];
    format_value(first, unit, before);
    format_value(second, unit, after);

    if (strcmp(first, second) != 0)
        table_add(t, "%s -> %s", first, second);
    else
        table_add(t, "%s", first);
}

static void print_brokers(const struct balance_plan *plan) {
    static const char *const headings[] = {"-broker",   "state",    "-size",       "-written/s",
                                           "-replicas", "-leaders", "-as leader/s"};
    static const enum unit units[LOADS] = {BYTES, BYTES, COUNT, COUNT, BYTES};
    const struct snapshot *s = &plan->before;

    struct table t;
    table_init(&t, headings, 2 + LOADS);
    for (int32_t i = 0; i < s->layout.brokers_n; i++) {
        table_add(&t, "%d", s->brokers[i].id);
        table_add(&t, "%s", state_of(s, i));
        for (int load = 0; load < LOADS; load++)
            add_change(&t, units[load], (double)s->layout.brokers[i].load[load],
                       (double)plan->after.brokers[i].load[load]);
    }
    table_print(&t);
}

static double percent_used(const struct layout_disk *d) {
    return 100 * (double)d->used / (double)d->capacity;
}

static void print_disks(const struct balance_plan *plan) {
    static const char *const headings[] = {"-broker", "directory", "-size", "-disk used"};
    const struct snapshot *s = &plan->before;

    struct table t;
    table_init(&t, headings, 4);
    for (int32_t i = 0; i < s->layout.brokers_n; i++) {
        const struct layout_broker *b = &s->layout.brokers[i];
        for (int32_t d = b->first_disk; !b->is_dead && d < b->first_disk + b->disks_n; d++) {
            const struct layout_disk *before = &s->layout.disks[d], *after = &plan->after.disks[d];
            table_add(&t, "%d", s->brokers[i].id);
            table_adds(&t, s->paths[d]);
            add_change(&t, BYTES, (double)before->bytes, (double)after->bytes);
            add_change(&t, PERCENT, percent_used(before), percent_used(after));
        }
    }
    table_print(&t);
}

void balance_print_plan(const struct balance_plan *plan) {
    print_brokers(plan);
    putchar('\n');
    print_disks(plan);
    putchar('\n');

    char count[COUNT_TEXT], bytes[24];
    if (plan->moves_n > 0)
        printf("%s to move, %s to copy\n", format_count(count, plan->moves_n, "partition"),
               format_bytes(bytes, (double)plan->bytes));
    else
        puts("nothing to move");
    fflush(stdout); /* the moves may take hours */
}

/* ---- JSON ---- */

static void write_loads(struct json *j, const char *key, const struct layout *l, int32_t broker,
                        const struct kstr *paths) {
    static const char *const keys[LOADS] = {"bytes", "bytesPerSecond", "replicas", "leaders",
                                            "leaderBytesPerSecond"};
    const struct layout_broker *b = &l->brokers[broker];
    json_open_member(j, key, '{');
    for (int load = 0; load < LOADS; load++) json_int(j, keys[load], b->load[load]);

    json_open_member(j, "directories", '[');
    for (int32_t d = b->first_disk; d < b->first_disk + b->disks_n; d++) {
        json_open(j, '{');
        json_str(j, "path", paths[d]);
        json_int(j, "bytes", l->disks[d].bytes);
        json_int(j, "usedBytes", l->disks[d].used);
        json_int(j, "totalBytes", l->disks[d].capacity);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void write_move(struct json *j, const struct balance_move *m) {
    json_open(j, '{');
    json_str(j, "topic", m->to.topic);
    json_int(j, "partition", m->to.partition);
    json_ints(j, "from", m->from, m->to.replicas_n);
    json_ints(j, "to", m->to.replicas, m->to.replicas_n);
    json_int(j, "bytes", m->copies * m->bytes);

    json_open_member(j, "directories", '[');
    for (int32_t i = 0; i < m->to.replicas_n; i++)
        json_str(j, NULL, m->paths[i].len ? m->paths[i] : KSTR_NULL);
    json_close(j, ']');
    json_close(j, '}');
}

void balance_print_plan_json(const struct balance_plan *plan) {
    const struct snapshot *s = &plan->before;
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_int(&j, "bytes", plan->bytes);
    json_bool(&j, "even", plan->is_even);

    json_open_member(&j, "brokers", '[');
    for (int32_t i = 0; i < s->layout.brokers_n; i++) {
        json_open(&j, '{');
        json_int(&j, "broker", s->brokers[i].id);
        json_str(&j, "rack", s->brokers[i].rack);
        json_text(&j, "state", state_of(s, i));
        write_loads(&j, "before", &s->layout, i, s->paths);
        write_loads(&j, "after", &plan->after, i, s->paths);
        json_close(&j, '}');
    }
    json_close(&j, ']');

    json_open_member(&j, "moves", '[');
    for (int32_t i = 0; i < plan->moves_n; i++) write_move(&j, &plan->moves[i]);
    json_close(&j, ']');
    json_close(&j, '}');
    json_print(&j);
}
