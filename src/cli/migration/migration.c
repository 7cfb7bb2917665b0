/* Turns a survey into the report. The cluster's mode and feature levels decide the way. Settings do not: they
 * are obstacles that the operator can remove. */
#include "cli/migration/migration.h"

#include <stdio.h>

#include "base/assert.h"
#include "cli/admin.h"
#include "cli/manage/findings.h"
#include "cli/migration/survey.h"
#include "cli/output.h"
#include "kafka/features/version.h"

enum { NAMES_SHOWN = 5, NAMES_MAX = 256 << 20 };

enum way { WAY_UNKNOWN, WAY_NODE_BY_NODE, WAY_LINK, WAY_NONE };

struct wording {
    const char *json, *text;
};
static const struct wording ways[] = {
    [WAY_UNKNOWN] = {"unknown", "unknown, because too little could be read"},
    [WAY_NODE_BY_NODE] = {"node-by-node", "replace the nodes one at a time"},
    [WAY_LINK] = {"link", "copy it to a new cluster with a link; its nodes cannot be replaced as they are"},
    [WAY_NONE] = {"none", "none, until Apache Kafka is upgraded"},
};
static const struct wording modes[] = {
    [MODE_UNKNOWN] = {"unknown", "unknown"},
    [MODE_KRAFT] = {"kraft", "KRaft mode"},
    [MODE_OTHER] = {"other", "neither ZooKeeper mode nor KRaft of Apache Kafka 3.3 or later"},
    [MODE_ZOOKEEPER] = {"zookeeper", "ZooKeeper mode"},
    [MODE_MIGRATING] = {"migrating", "migrating from ZooKeeper"},
};

static const char not_visible[] = "No client can see a node's files, passwords, JAAS modules or JVM options, "
                                  "nor topics that its user may not describe.";

struct migration_report {
    enum way way;
    VEC(struct finding) findings; /* the worst first */
    bool has_errors, has_gaps;
};

static enum way choose_way(const struct migration_survey *s) {
    if (s->is_too_old_for_links) return WAY_NONE;
    if (s->mode > MODE_KRAFT || s->has_unsupported_level) return WAY_LINK;
    return s->mode == MODE_UNKNOWN || s->may_be_migrating ? WAY_UNKNOWN : WAY_NODE_BY_NODE;
}

static bool is_ready(const struct migration_report *r) {
    return r->way == WAY_NODE_BY_NODE && !r->has_errors && !r->has_gaps;
}

static const char *join_names(struct admin *a, const struct survey_note *note, const char *separator,
                              int32_t most) {
    struct strbuf b;
    strbuf_init(&b, NAMES_MAX);
    for (int32_t i = 0; i < note->names.n && i < most; i++)
        strbuf_addf(&b, "%s%s", i ? separator : "", note->names.at[i]);
    if (note->names.n > most) strbuf_addf(&b, " and %d more", note->names.n - most);

    const char *text = admin_cstr(a, kstr_of(strbuf_str(&b)));
    strbuf_free(&b);
    return text;
}

/* The text names the first few nodes or topics, and a label has all of them. */
static struct finding finding_of(struct admin *a, const struct survey_note *note) {
    struct finding f = {.severity = note->severity,
                        .cause = note->cause,
                        .text = note->text,
                        .fix = note->advice,
                        .advice = *note->advice ? note->advice : NULL,
                        .node = -1};
    if (!note->kind) return f;

    const char **label = arena_calloc(&a->arena, 2, sizeof *label);
    f.text = arena_printf(&a->arena, "%s%s %s: %s", note->kind, note->names.n > 1 ? "s" : "",
                          join_names(a, note, ", ", NAMES_SHOWN), note->text);
    ASSERT(label && f.text);
    label[0] = arena_printf(&a->arena, "%ss", note->kind);
    label[1] = join_names(a, note, ",", INT32_MAX);
    f.labels = (typeof(f.labels)){&label[0], &label[1], 1};
    return f;
}

static struct migration_report report_of(struct migration_survey *s) {
    struct migration_report r = {.way = choose_way(s)};
    for (enum health_severity severity = HEALTH_ERROR; severity < HEALTH_SEVERITIES; severity++)
        vec_each (note, &s->notes)
            if (note->severity == severity) vec_push(&r.findings, finding_of(s->admin, note));

    vec_each (f, &r.findings) {
        r.has_errors |= f->severity == HEALTH_ERROR;
        r.has_gaps |= finding_is_unknown(f);
    }
    return r;
}

static void print_json(const struct migration_survey *s, const struct migration_report *r) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, "way", ways[r->way].json);
    json_bool(&j, "ready", is_ready(r));
    json_bool(&j, "complete", !r->has_gaps);
    json_text(&j, "mode", modes[s->mode].json);
    json_int_or_nil(&j, "metadata_level", s->level ? s->level : -1);
    json_text(&j, "metadata_version", metadata_version_name(s->level));
    json_int(&j, "nodes_checked", s->nodes_read);
    json_int(&j, "topics_checked", s->topics_read);
    json_text(&j, "not_visible", not_visible);

    json_open_member(&j, "findings", '[');
    findings_json(&j, r->findings.at, r->findings.n);
    json_close(&j, ']');
    json_close(&j, '}');
    json_print(&j);
}

static void print_text(const struct migration_survey *s, const struct migration_report *r) {
    printf("Cluster: %s", modes[s->mode].text);
    if (metadata_version_name(s->level)) printf(", metadata.version %s", metadata_version_name(s->level));
    printf("\nChecked: the settings of %d node%s and %d topic%s\n", s->nodes_read,
           s->nodes_read == 1 ? "" : "s", s->topics_read, s->topics_read == 1 ? "" : "s");
    printf("Way:     %s\n", ways[r->way].text);

    if (r->findings.n) putchar('\n');
    findings_print(r->findings.at, r->findings.n);
    if (r->way != WAY_NODE_BY_NODE) return;

    putchar('\n');
    if (r->has_errors) puts("Correct the errors before you replace a node.");
    if (r->has_gaps) puts("The check is incomplete: see the lines marked unknown.");
    if (is_ready(r)) puts("Nothing that was checked prevents the move.");
    printf("%s\nAlso run `ottla storage info -c server.properties` on each machine.\n", not_visible);
}

int migration_run(struct cli *c) {
    struct admin admin;
    struct migration_survey survey = {.admin = &admin};
    int status = admin_begin(c, &admin);
    if (!status) status = admin_metadata(&admin, NULL, 0, &survey.metadata);

    if (!status) {
        survey_nodes(&survey);
        survey_topics(&survey);

        struct migration_report report = report_of(&survey);
        if (c->json)
            print_json(&survey, &report);
        else
            print_text(&survey, &report);
        status = is_ready(&report) ? findings_status(c, report.findings.at, report.findings.n) : CLI_FAILED;
        vec_free(&report.findings);
    }

    vec_each (note, &survey.notes) vec_free(&note->names);
    vec_free(&survey.notes);
    admin_end(&admin);
    return status;
}
