/* Applies the checks to a report's items. A node's items are its settings; cluster.c reads the others. */
#include <stdio.h>

#include "base/assert.h"
#include "cli/manage/findings.h"
#include "cli/upgrade/checks.h"
#include "cli/upgrade/upgrade.h"

enum { NAMES_SHOWN = 10 };

static const char *const nouns[] = {[UPGRADE_SETTING] = "setting",
                                    [UPGRADE_RULE] = "rule",
                                    [UPGRADE_LINK] = "link",
                                    [UPGRADE_CONNECTOR] = "connector"};

/* The text names the first few items. The label "names" has all of them, one on each line. */
static void run_check(struct upgrade_report *report, const struct upgrade_check *check, int32_t position) {
    static const char *const label_name = "names";
    struct strbuf shown, all;
    strbuf_init(&shown, SIZE_MAX / 2);
    strbuf_init(&all, SIZE_MAX / 2);

    int count = 0;
    vec_each (item, &report->items) {
        if (item->kind != check->kind || !check->applies(report, item)) continue;

        if (count < NAMES_SHOWN) strbuf_addf(&shown, "%s`%s`", count ? ", " : "", item->name);
        strbuf_addf(&all, "%s%s", count ? "\n" : "", item->name);
        count++;
    }
    if (count > NAMES_SHOWN) strbuf_addf(&shown, " and %d more (--json lists them)", count - NAMES_SHOWN);

    if (count) {
        const char *text = arena_printf(&report->arena, "%s%s %s: %s", nouns[check->kind],
                                        count > 1 ? "s" : "", strbuf_str(&shown), check->change);
        const char **label = arena_calloc(&report->arena, 1, sizeof *label);
        ASSERT(text && label); /* the arena has no limit */
        *label = arena_strndup(&report->arena, strbuf_str(&all), all.len);
        vec_insert(&report->findings, position,
                   (struct finding){.severity = check->severity,
                                    .cause = check->cause,
                                    .text = text,
                                    .fix = check->advice,
                                    .advice = check->advice,
                                    .node = -1,
                                    .labels = {&label_name, label, 1}});
    }
    strbuf_free(&shown);
    strbuf_free(&all);
}

void upgrade_run_checks(struct upgrade_report *report) {
    int32_t unchecked = report->findings.n;
    for (const struct upgrade_check *check = upgrade_checks; check->cause; check++)
        run_check(report, check, report->findings.n - unchecked);
}

void upgrade_report_free(struct upgrade_report *report) {
    authorizer_unref(report->authorizer);
    vec_free(&report->items);
    vec_free(&report->findings);
    arena_free(&report->arena);
}

void upgrade_report_node(const struct config *config, struct json *json) {
    struct upgrade_report report = {.config = config};
    arena_init(&report.arena, SIZE_MAX);

    struct config_layer file = config_layer(config, SOURCE_STATIC);
    for (int32_t i = 0; i < file.n; i++)
        vec_push(&report.items,
                 (struct upgrade_item){UPGRADE_SETTING, file.pairs[i].name, .value = file.pairs[i].value});
    upgrade_run_checks(&report);

    if (json) {
        json_open_member(json, "upgrade", '[');
        findings_json(json, report.findings.at, report.findings.n);
        json_close(json, ']');
    } else {
        puts(report.findings.n ? "\nBefore an upgrade:"
                               : "\nNone of these settings needs a step before an upgrade.");
        findings_print(report.findings.at, report.findings.n);
    }
    upgrade_report_free(&report);
}
