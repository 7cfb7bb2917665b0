/* kafka-delegation-tokens: org.apache.kafka.tools.DelegationTokenCommand. */
#include <stdio.h>
#include <time.h>

#include "api/create_delegation_token.h"
#include "api/describe_delegation_token.h"
#include "api/expire_delegation_token.h"
#include "api/renew_delegation_token.h"
#include "base/base64.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/tool.h"
#include "cli/terminal.h"

enum { CALL_MS = 60000, HMAC_MAX = 1 << 16, DATE = 20 };

#define TOKEN struct describe_delegation_token_response_described_delegation_token
#define RENEWER struct describe_delegation_token_response_described_delegation_token_renewer
#define OWNER struct describe_delegation_token_request_describe_delegation_token_owner

/* ---- principals ---- */

/* Principals from "type:name" options; both parts borrow the text. All requests use the same struct for
 * them. */
struct principals {
    RENEWER *v;
    int32_t n;
};

static bool principals(struct tool_run *r, const char *option, struct principals *p) {
    const char *text;
    p->n = 0;
    p->v = tool_array(r, r->settings_n, sizeof *p->v);
    for (int at = 0; (text = tool_next(r, option, &at));) {
        const char *colon = strchr(text, ':');
        if (!colon)
            return tool_fail(r, "expected a string in format principalType:principalName but got %s", text);
        p->v[p->n++] = (RENEWER){{text, (int32_t)(colon - text)}, kstr_of(colon + 1)};
    }
    return true;
}

/* Prints as "[User:a, User:b]". */
static const char *principals_text(struct tool_run *r, const RENEWER *v, int32_t n) {
    const char *text = "[";
    for (int32_t i = 0; i < n && text; i++)
        text = arena_printf(&r->admin.arena, "%s%s%.*s:%.*s", text, i ? ", " : "", v[i].principal_type.len,
                            v[i].principal_type.s, v[i].principal_name.len, v[i].principal_name.s);
    text = text ? arena_printf(&r->admin.arena, "%s]", text) : NULL;
    return text ? text : "";
}

/* ---- tokens ---- */

static const char *date(int64_t ms, char text[DATE]) {
    struct tm tm;
    time_t seconds = (time_t)(ms / 1000);
    localtime_r(&seconds, &tm);
    strftime(text, DATE, "%Y-%m-%dT%H:%M", &tm);
    return text;
}

static void print_tokens(struct tool_run *r, const TOKEN *v, int32_t n) {
    char issued[DATE], expires[DATE], most[DATE];
    printf("\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n", "TOKENID", "HMAC", "OWNER", "REQUESTER",
           "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE");
    for (int32_t i = 0; i < n; i++) {
        struct strbuf hmac;
        strbuf_init(&hmac, HMAC_MAX);
        base64_add(&hmac, v[i].hmac.p, v[i].hmac.len > 0 ? (size_t)v[i].hmac.len : 0);
        const char *owner =
                       arena_printf(&r->admin.arena, "%.*s:%.*s", v[i].principal_type.len,
                                    v[i].principal_type.s, v[i].principal_name.len, v[i].principal_name.s),
                   *requester = arena_printf(
                       &r->admin.arena, "%.*s:%.*s", v[i].token_requester_principal_type.len,
                       v[i].token_requester_principal_type.s, v[i].token_requester_principal_name.len,
                       v[i].token_requester_principal_name.s);
        print_escaped("\n%-15.*s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n", v[i].token_id.len,
                      v[i].token_id.s, strbuf_str(&hmac), owner, requester,
                      principals_text(r, v[i].renewers, v[i].renewers_n), date(v[i].issue_timestamp, issued),
                      date(v[i].expiry_timestamp, expires), date(v[i].max_timestamp, most));
        strbuf_free(&hmac);
    }
}

static bool create(struct tool_run *r) {
    struct create_delegation_token_request q;
    struct create_delegation_token_response a;
    struct principals renewers, owners;
    if (!principals(r, "renewer-principal", &renewers) || !principals(r, "owner-principal", &owners))
        return false;
    create_delegation_token_request_init(&q);
    q.max_lifetime_ms = tool_number(r, "max-life-time-period", -1);
    print_escaped("Calling create token operation with renewers :%s , max-life-time-period :%lld\n",
                  principals_text(r, renewers.v, renewers.n), (long long)q.max_lifetime_ms);
    q.renewers = tool_array(r, renewers.n, sizeof *q.renewers);
    for (; q.renewers_n < renewers.n; q.renewers_n++) {
        q.renewers[q.renewers_n].principal_type = renewers.v[q.renewers_n].principal_type;
        q.renewers[q.renewers_n].principal_name = renewers.v[q.renewers_n].principal_name;
    }
    q.owner_principal_type = owners.n ? owners.v[0].principal_type : KSTR_NULL;
    q.owner_principal_name = owners.n ? owners.v[0].principal_name : KSTR_NULL;
    if (!tool_ask(r, API_CREATE_DELEGATION_TOKEN, &q, &a) || !tool_check(r, a.error_code, KSTR_NULL))
        return false;
    print_escaped("Created delegation token with tokenId : %.*s\n", a.token_id.len, a.token_id.s);
    TOKEN token = {.principal_type = a.principal_type,
                   .principal_name = a.principal_name,
                   .token_requester_principal_type = a.token_requester_principal_type,
                   .token_requester_principal_name = a.token_requester_principal_name,
                   .issue_timestamp = a.issue_timestamp_ms,
                   .expiry_timestamp = a.expiry_timestamp_ms,
                   .max_timestamp = a.max_timestamp_ms,
                   .token_id = a.token_id,
                   .hmac = a.hmac,
                   .renewers = renewers.v,
                   .renewers_n = renewers.n};
    print_tokens(r, &token, 1);
    return true;
}

/* Decodes --hmac into `bytes`; false: r->why. */
static bool hmac(struct tool_run *r, struct strbuf *bytes, struct kbytes *v) {
    const char *text = tool_get(r, "hmac");
    if (base64_decode(text, strlen(text), bytes)) return tool_fail(r, "%s is not base64", text);
    *v = (struct kbytes){(const uint8_t *)strbuf_str(bytes), (int32_t)bytes->len};
    return true;
}

static bool renew(struct tool_run *r, struct strbuf *bytes) {
    struct renew_delegation_token_request q;
    struct renew_delegation_token_response a;
    char text[DATE];
    renew_delegation_token_request_init(&q);
    q.renew_period_ms = tool_number(r, "renew-time-period", -1);
    printf("Calling renew token operation with hmac :%s , renew-time-period :%lld\n", tool_get(r, "hmac"),
           (long long)q.renew_period_ms);
    if (!hmac(r, bytes, &q.hmac) || !tool_ask(r, API_RENEW_DELEGATION_TOKEN, &q, &a) ||
        !tool_check(r, a.error_code, KSTR_NULL))
        return false;
    printf("Completed renew operation. New expiry date : %s", date(a.expiry_timestamp_ms, text));
    return true;
}

static bool expire(struct tool_run *r, struct strbuf *bytes) {
    struct expire_delegation_token_request q;
    struct expire_delegation_token_response a;
    char text[DATE];
    expire_delegation_token_request_init(&q);
    q.expiry_time_period_ms = tool_number(r, "expiry-time-period", -1);
    printf("Calling expire token operation with hmac :%s , expire-time-period :%lld\n", tool_get(r, "hmac"),
           (long long)q.expiry_time_period_ms);
    if (!hmac(r, bytes, &q.hmac) || !tool_ask(r, API_EXPIRE_DELEGATION_TOKEN, &q, &a) ||
        !tool_check(r, a.error_code, KSTR_NULL))
        return false;
    printf("Completed expire operation. New expiry date : %s", date(a.expiry_timestamp_ms, text));
    return true;
}

/* Without --owner-principal the request has an empty list of owners, and brokers return no tokens for
 * that. */
static bool describe(struct tool_run *r) {
    struct describe_delegation_token_request q;
    struct describe_delegation_token_response a;
    struct principals owners;
    if (!principals(r, "owner-principal", &owners)) return false;
    if (owners.n)
        print_escaped("Calling describe token operation for owners: %s\n",
                      principals_text(r, owners.v, owners.n));
    else
        puts("Calling describe token operation for current user.");
    describe_delegation_token_request_init(&q);
    q.owners = tool_array(r, owners.n, sizeof *q.owners);
    for (q.owners_n = 0; q.owners_n < owners.n; q.owners_n++)
        q.owners[q.owners_n] =
            (OWNER){owners.v[q.owners_n].principal_type, owners.v[q.owners_n].principal_name};
    if (!tool_ask(r, API_DESCRIBE_DELEGATION_TOKEN, &q, &a) || !tool_check(r, a.error_code, KSTR_NULL))
        return false;
    printf("Total number of tokens : %d", a.tokens_n);
    print_tokens(r, a.tokens, a.tokens_n);
    return true;
}

/* ---- the tool ---- */

static bool check(struct tool_run *r) {
    if (tool_count(r, "create renew expire describe") != 1)
        return tool_usage(
            r, "Command must include exactly one action: --create, --renew, --expire or --describe");
    if (!tool_required(r, "bootstrap-server command-config")) return false;
    if ((tool_has(r, "create") && !tool_required(r, "max-life-time-period")) ||
        (tool_has(r, "renew") && !tool_required(r, "hmac renew-time-period")) ||
        (tool_has(r, "expire") && !tool_required(r, "hmac expiry-time-period")))
        return false;
    return tool_excludes(r, "create", "hmac renew-time-period expiry-time-period") &&
           tool_excludes(r, "renew",
                         "renewer-principal max-life-time-period expiry-time-period owner-principal") &&
           tool_excludes(r, "expire", "max-life-time-period renew-time-period owner-principal") &&
           tool_excludes(r, "describe", "renew-time-period max-life-time-period hmac expiry-time-period");
}

static bool run(struct tool_run *r) {
    struct strbuf bytes;
    if (!check(r) || !tool_connect(r, tool_get(r, "bootstrap-server"), CALL_MS)) return false;
    if (tool_has(r, "hmac") && !tool_get(r, "hmac")) return tool_fail(r, "--hmac has no value");
    if (tool_has(r, "create")) return create(r);
    if (tool_has(r, "describe")) return describe(r);
    strbuf_init(&bytes, HMAC_MAX);
    bool ok = tool_has(r, "renew") ? renew(r, &bytes) : expire(r, &bytes);
    strbuf_free(&bytes);
    return ok;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"create", TOOL_FLAG, NULL, "make a token"},
    {"renew", TOOL_FLAG, NULL, "renew a token"},
    {"expire", TOOL_FLAG, NULL, "expire a token early"},
    {"describe", TOOL_FLAG, NULL, "show the tokens of owners"},
    {"owner-principal", TOOL_OPTIONAL, "type:name", "whose token"},
    {"renewer-principal", TOOL_OPTIONAL, "type:name", "others that may renew it; may be repeated"},
    {"max-life-time-period", TOOL_LONG, "ms", "how long it may live; -1: the brokers' default"},
    {"renew-time-period", TOOL_LONG, "ms", "how long from now it lives; -1: the brokers' default"},
    {"expiry-time-period", TOOL_LONG, "ms", "when it ends; -1: now"},
    {"hmac", TOOL_OPTIONAL, "base64", "the token's HMAC"},
    {0},
};
static const struct tool tool = {"kafka-delegation-tokens",
                                 "This tool helps to create, renew, expire, or describe delegation tokens.",
                                 options};

int kafka_delegation_tokens_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
