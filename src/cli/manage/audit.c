/* ottla audit: who has changed what. */
#include "client/admin/access/audit.h"

#include <stdio.h>

#include "base/time/date.h"
#include "cli/admin.h"
#include "cli/manage/period.h"
#include "cli/output.h"

enum { LIMIT = 100 };

static void add_cell(struct table *t, struct kstr text) { table_adds(t, text.len > 0 ? text : KSTR("-")); }

/* The newest comes last, next to the prompt. */
static void print_entries(const struct audit_view *view) {
    static const char *const headings[] = {"TIME",   "PRINCIPAL", "ADDRESS", "CLIENT",
                                           "ACTION", "RESOURCE",  "DETAIL"};
    char date[DATE_TEXT];
    struct table t;
    table_init(&t, headings, sizeof headings / sizeof *headings);

    for (int32_t i = view->rows_n - 1; i >= 0; i--) {
        const struct describe_audit_response_entry *e = view->rows[i].entry;
        table_add(&t, "%s", date_utc(e->time_ms, date));
        add_cell(&t, e->principal);
        add_cell(&t, e->address);
        add_cell(&t, e->client_id);
        table_add(&t, "%.*s%s", e->action.len, e->action.s, e->unconfirmed ? " (unconfirmed)" : "");
        add_cell(&t, e->resource);
        add_cell(&t, e->detail);
    }
    table_print(&t);
    fflush(stdout);

    if (view->has_more) fprintf(stderr, "there are older entries: raise --limit, or use --until\n");
    if (view->kept_since_ms >= 0)
        fprintf(stderr, "entries before %s may have been deleted (ottla.audit.max.bytes)\n",
                date_utc(view->kept_since_ms, date));
}

static int show_entries(const struct cli *c, struct admin *a, const struct describe_audit_request *wanted) {
    struct audit_view view;
    int status = audit_ask(a, wanted, &view);
    if (status) return status;
    if (view.is_denied) return cli_fail("reading the audit log needs DESCRIBE on the cluster");

    if (c->json) {
        struct json j;
        json_init(&j);
        audit_write(&j, &view);
        json_print(&j);
    } else {
        print_entries(&view);
    }

    for (const struct audit_node *node = view.nodes; node < view.nodes + view.nodes_n; node++)
        if (node->missing)
            status = cli_fail("the changes made on node %d are missing: %s", node->id, node->missing);
    return status;
}

static int run_audit(struct cli *c) {
    struct kstr words[AUDIT_WORDS_MAX];
    struct describe_audit_request wanted = {.words = words, .words_n = c->args_n};
    for (int i = 0; i < c->args_n; i++) {
        words[i] = kstr_of(c->args[i]);
        if (words[i].len > INT16_MAX) return cli_wrong_usage("a search word is too long");
    }
    wanted.limit = (int32_t)cli_number(c, "limit", 1, AUDIT_LIMIT_MAX, LIMIT);
    if (c->failed) return c->failed;

    int status = admin_ask_time_for(c, "since") ?: admin_ask_time_for(c, "until");
    if (status) return status;
    if (period_read(c, &wanted.from_ms, &wanted.to_ms)) return CLI_USAGE;

    struct admin a;
    status = admin_begin(c, &a);
    if (!status) status = show_entries(c, &a, &wanted);
    admin_end(&a);
    return status;
}

static const struct cli_option options[] = {
    PERIOD_OPTIONS, {'n', "limit", "N", "show the newest N entries (default: 100)"}, {0}};
static const struct cli_example examples[] = {
    {"ottla audit", "the latest changes"},
    {"ottla audit topic.delete orders", "who deleted this topic"},
    {"ottla audit User:alice --since 7d", "what one user has changed this week"},
    {0}};

const struct cli_command cli_audit_command = {
    .name = "audit",
    .arguments = "[WORD]...",
    .summary = "show who changed topics, ACLs, offsets, schemas, connectors and more",
    .run = run_audit,
    .options = options,
    .examples = examples,
    .details = "Shows the entries that contain all the words. Needs DESCRIBE on the cluster.\n"
               "Each node keeps its own entries. If one does not answer, the exit status is 1.",
    .flags = CLI_CLIENT | CLI_JSON,
    .most = AUDIT_WORDS_MAX};
