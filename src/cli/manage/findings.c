#include "cli/manage/findings.h"

#include "cli/connector/connector.h"
#include "cli/terminal.h"

enum { ALIKE_SHOWN = 10 };

static const char *add_connectors(void *c, struct admin *a, struct judge *judge, struct moment now) {
    return connector_judge_all(c, a, judge, now);
}

struct inspection inspection_of_command(struct cli *c, struct admin *a) {
    return (struct inspection){.admin = a, .add_connectors = add_connectors, .ctx = c};
}

static bool are_alike(const struct finding *a, const struct finding *b) {
    return a->cause && b->cause && !strcmp(a->cause, b->cause) && a->effect_of == b->effect_of;
}

/* root: its cause, or itself. */
static void print_finding(const struct finding *f, const struct finding *root) {
    const char *severity = finding_is_unknown(f) ? "unknown" : health_severities[f->severity];
    print_escaped("%-7s  %s%s", severity, f == root ? "" : "- ", f->text);
    if (f->cause) print_escaped(" [%s%s]", f->cause, f->silenced ? ", silenced" : "");
    putchar('\n');

    /* An effect repeats its cause's command only if its comment offers another one. */
    bool is_same = f != root && f->command && root->command && !strcmp(f->command, root->command);
    bool is_repeated = is_same && !(f->advice && strstr(f->advice, "ottla "));
    if (!*f->fix || is_repeated) return;
    print_escaped("%9s%s%s %s\n", "", f == root ? "" : "  ", f->command ? "$" : "→",
                  f->command ? f->fix : f->advice);
}

void findings_print(const struct finding *findings, int32_t n) {
    const struct finding *root = findings;

    for (int32_t i = 0, alike = 0; i < n; i++) {
        const struct finding *f = &findings[i];
        if (!f->effect_of) root = f;
        alike = i && are_alike(f, f - 1) ? alike + 1 : 1;

        if (alike <= ALIKE_SHOWN)
            print_finding(f, root);
        else if (i + 1 == n || !are_alike(f, f + 1))
            printf("%9sand %d more of %s; --json lists them\n", "", alike - ALIKE_SHOWN, f->cause);
    }
}

void findings_note_trends(const struct inspection *in) {
    if (!in->survey.brokers_n) return;
    for (int i = 0; i < in->survey.brokers_n; i++)
        if (in->survey.brokers[i].web.watches) return;

    fflush(stdout);
    cli_note(
        "trends (filling disks, flapping replicas, silent topics) are checked only while `ottla web` runs");
}

int findings_status(const struct cli *c, const struct finding *findings, int32_t n) {
    if (cli_has(c, "strict") && !findings_are_healthy(findings, n)) return CLI_FAILED;
    return findings_worst(findings, n) == HEALTH_ERROR ? CLI_FAILED : 0;
}
