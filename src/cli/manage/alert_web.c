#include "cli/manage/alert_web.h"

#include <stdio.h>

#include "base/err.h"
#include "base/json/member.h"
#include "base/time/date.h"
#include "cli/connector/connect_api.h"
#include "cli/manage/period.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "services/alerts/alert_history.h"

enum { TEST_MS = 20000 }; /* a receiver may take ten seconds for each of two messages */

static void print_json(const struct jvalue *answer) {
    struct json j;
    json_init(&j);
    json_value(&j, NULL, answer);
    json_print(&j);
}

/* ---- test ---- */

static int print_results(const struct cli *c, const struct jvalue *results) {
    static const char *const headings[] = {"KIND", "RECEIVER", "RESULT"};
    uint32_t n = jvalue_count(results), failed = 0;
    if (!n) return cli_fail("the response lists no receivers; check that this is the address of `ottla web`");

    struct table t;
    table_init(&t, headings, sizeof headings / sizeof *headings);
    for (const struct jvalue *result = results->items; result < results->items + n; result++) {
        bool is_accepted = jvalue_is(jvalue_get(result, "accepted"), J_TRUE);
        failed += !is_accepted;
        table_add(&t, "%s", jvalue_text_or_empty(result, "kind"));
        table_add(&t, "%s", jvalue_text_or_empty(result, "name"));
        table_add(&t, "%s%s", is_accepted ? "accepted" : "failed: ", jvalue_text_or_empty(result, "failure"));
    }

    struct json j;
    json_init(&j);
    json_value(&j, NULL, results);
    output_print(c->json, &j, &t);
    fflush(stdout);
    return failed ? cli_fail("the test failed for %u of %u receivers", failed, n) : 0;
}

/* The web process sends it, because its settings, its network and its proxy are what is to be tested. */
static int ask_for_test(struct connect_api *api) {
    int status = connect_api_use_named(api);
    if (status) return status;

    int err = api->url ? 0 : connect_api_locate(api);
    if (err == OE_NOTFOUND)
        return cli_fail("alerts are sent by a web process, and none was found through the brokers: specify "
                        "one with --web URL");
    if (err) return connect_api_fail(api);

    const char *severity = cli_get(api->c, "severity") ?: "info";
    const struct jvalue *body = jvalue_with(NULL, "severity", jvalue_string(severity), &api->arena);
    if (api->timeout_ms < INT32_MAX - TEST_MS) api->timeout_ms += TEST_MS;

    const struct jvalue *results = connect_api_ask(api, "POST", "/api/alerts/test", body);
    return results ? print_results(api->c, results) : connect_api_fail(api);
}

int alert_test(struct cli *c, struct admin *a) {
    struct connect_api api;
    connect_api_init(&api, c, a);
    int status = ask_for_test(&api);
    connect_api_free(&api);
    return status;
}

/* ---- history ---- */

/* The newest comes last, next to the prompt. */
static void print_history(const struct jvalue *answer) {
    static const char *const headings[] = {"SINCE", "LASTED", "SEVERITY", "RULE", "SUMMARY"};
    const struct jvalue *alerts = jvalue_get(answer, "alerts");
    char date[DATE_TEXT], duration[DURATION_TEXT];
    struct table t;
    table_init(&t, headings, sizeof headings / sizeof *headings);

    for (size_t i = jvalue_count(alerts); i-- > 0;) {
        const struct jvalue *alert = jvalue_item(alerts, i);
        int64_t since = 0, until = 0;
        jvalue_integer(jvalue_get(alert, "since"), 0, TIME_MOST_MS, &since);
        bool has_ended = jvalue_integer(jvalue_get(alert, "until"), since, TIME_MOST_MS, &until);
        bool is_silenced = jvalue_is(jvalue_get(alert, "silenced"), J_TRUE);

        table_add(&t, "%s", date_utc(since, date));
        table_add(&t, "%s", has_ended ? format_duration(duration, until - since) : "not resolved");
        table_add(&t, "%s", jvalue_text_or_empty(alert, "severity"));
        table_add(&t, "%s", jvalue_text_or_empty(alert, "rule"));
        table_add(&t, "%s%s", jvalue_text_or_empty(alert, "summary"), is_silenced ? " (silenced)" : "");
    }
    table_print(&t);
    fflush(stdout);

    const char *notice = jvalue_text_or_empty(answer, "notice");
    if (*notice) fprint_escaped(stderr, "%s\n", notice);
}

/* What a web process would answer. NULL: see api->why. */
static const struct jvalue *read_topic(struct connect_api *api, int64_t from_ms, int64_t to_ms) {
    struct state_news saved;
    strbuf_reset(&api->why);
    int16_t code =
        state_log_read_once((struct state_log){&state_topics[STATE_ALERTS]}, api->admin, 0, &saved);
    if (!saved.has_topic) {
        strbuf_addf(&api->why,
                    "no web process was found, and the topic " ALERTS_TOPIC
                    " cannot be read (%s); specify a web process with --web URL",
                    code ? state_log_why(api->admin, code) : "it does not exist");
        return NULL;
    }

    struct alert_history history = {0};
    struct board board = {
        api->admin, .notice = "No web process was found. This is the history saved in " ALERTS_TOPIC "."};
    for (int i = 0; i < saved.n; i++) alert_history_apply(&history, &saved.records[i], 0);

    struct json j;
    json_init(&j);
    if (alert_history_board(&history, from_ms, to_ms, &board)) board_write_history(&j, &board);
    const struct jvalue *answer =
        jvalue_load(strbuf_str(&j.out), j.out.len, (struct jvalue_rules){0}, &api->arena, NULL);
    if (!answer) strbuf_adds(&api->why, "there are too many alerts");

    strbuf_free(&j.out);
    alert_history_free(&history);
    return answer;
}

static int ask_for_history(struct connect_api *api) {
    int64_t from_ms, to_ms;
    int status = period_read(api->c, &from_ms, &to_ms);
    if (!status) status = connect_api_use_named(api);
    if (status) return status;

    bool has_web = api->url || !connect_api_locate(api);
    if (!has_web && !client_is_reached(api->admin->client)) return connect_api_fail(api);

    char path[100];
    snprintf(path, sizeof path, "/api/alerts/history?from=%lld&to=%lld", (long long)from_ms,
             (long long)to_ms);
    const struct jvalue *answer =
        has_web ? connect_api_ask(api, "GET", path, NULL) : read_topic(api, from_ms, to_ms);
    if (!answer) return connect_api_fail(api);
    if (!jvalue_is(jvalue_get(answer, "alerts"), J_ARRAY))
        return cli_fail("the response has no history; check that this is the address of `ottla web`");

    if (api->c->json)
        print_json(answer);
    else
        print_history(answer);
    return 0;
}

int alert_show_history(struct cli *c, struct admin *a) {
    struct connect_api api;
    connect_api_init(&api, c, a);
    int status = ask_for_history(&api);
    connect_api_free(&api);
    return status;
}
