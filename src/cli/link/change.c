/* ottla link create|alter|pause|resume|promote|failover|reverse|delete. Each is one AlterLink request; the
 * broker does the work. What is left here is the user's consent:
 *
 *                                       in a terminal          in a script
 *     failover, reverse                 preview, then ask      continue
 *     resume that cuts records,
 *     delete of a link with mirrors     preview, then ask      preview, then fail
 *
 * With --yes they all continue. A preview is always printed before records are cut. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "cli/admin.h"
#include "cli/confirm.h"
#include "cli/link/commands.h"
#include "cli/link/source.h"
#include "cli/output.h"
#include "cli/pattern_option.h"
#include "cli/terminal.h"
#include "client/admin/links.h"
#include "client/text/alternatives.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"
#include "cli/names.h"

struct change {
    struct cli *cli;
    struct admin admin;
    enum link_verb verb;
    const char *name;
    struct link_source source;
    struct alter_link_request request;
    struct alter_link_response answer; /* the latest */
};

/* ---- the request ---- */

static enum link_verb verb_of(const struct cli *c) {
    enum link_verb verb = 0;
    while (verb < LINK_VERBS && strcmp(link_verb_name(verb), c->command->name) != 0) verb++;
    ASSERT(verb < LINK_VERBS);
    return verb;
}

static struct kstr option_or_null(const struct cli *c, const char *option) {
    const char *value = cli_get(c, option);
    return value ? kstr_of(value) : KSTR_NULL;
}

static int add_topics(struct change *x) {
    struct alter_link_request *q = &x->request;
    q->topics = arena_calloc(&x->admin.arena, (size_t)x->cli->settings_n + 1, sizeof *q->topics);
    if (!q->topics) return cli_fail("there are too many topics");

    const char *topic;
    for (int at = 0; (topic = cli_next(x->cli, "topic", &at));) {
        /* An unset variable of a script must not come to mean the whole link. */
        if (!*topic) return cli_wrong_usage("--topic: the name is empty");

        bool is_repeated = false;
        for (int32_t i = 0; i < q->topics_n; i++) is_repeated |= kstr_is(q->topics[i], topic);
        if (!is_repeated) q->topics[q->topics_n++] = kstr_of(topic);
    }
    return 0;
}

static int add_source(struct change *x) {
    struct alter_link_request *q = &x->request;
    int status = link_source_read(x->cli, &x->source);
    if (status) return status;

    if (x->source.address) q->source = kstr_of(x->source.address);
    if (x->verb == LINK_VERB_CREATE && !x->source.address)
        return cli_wrong_usage("link create: --from HOST:PORT is missing; see `ottla link create --help`");

    const struct client_config *given = x->source.properties;
    if (!given) return 0;

    q->properties = arena_calloc(&x->admin.arena, (size_t)given->n + 1, sizeof *q->properties);
    if (!q->properties) return cli_fail("there are too many properties");
    q->properties_n = given->n;
    for (int i = 0; i < given->n; i++)
        q->properties[i] =
            (struct alter_link_request_property){kstr_of(given->at[i].name), kstr_of(given->at[i].value)};
    return 0;
}

/* The text is in the admin's arena. */
static struct kstr pattern_or_null(struct change *x, const char *option) {
    char *pattern = cli_pattern(x->cli, option);
    struct kstr kept = pattern ? kstr_of(admin_cstr(&x->admin, kstr_of(pattern))) : KSTR_NULL;
    free(pattern);
    return kept;
}

static int add_settings(struct change *x) {
    struct cli *c = x->cli;
    struct alter_link_request *q = &x->request;
    q->source_cluster_id = option_or_null(c, "source-cluster-id");
    q->topic_pattern = pattern_or_null(x, "topics");
    q->group_pattern = pattern_or_null(x, "groups");
    q->throttle = cli_size(c, "throttle", 0, INT64_MAX / 2, -1);
    if (c->failed) return c->failed;

    if (cli_has(c, "acls") && cli_has(c, "no-acls"))
        return cli_wrong_usage("--acls and --no-acls cannot be used together");
    if (cli_has(c, "acls")) q->acls = 1;
    if (cli_has(c, "no-acls")) q->acls = 0;
    return 0;
}

static bool changes_a_setting(const struct alter_link_request *q) {
    return q->source.len >= 0 || q->topic_pattern.len >= 0 || q->group_pattern.len >= 0 || q->acls >= 0 ||
           q->throttle >= 0 || q->properties_n >= 0;
}

/* An option that the command does not have is never set, so all commands can take the same steps. */
static int build_request(struct change *x) {
    const char *problem = link_name_problem(kstr_of(x->name));
    if (problem && x->verb == LINK_VERB_CREATE) return cli_wrong_usage("'%s': %s", x->name, problem);

    link_request_init(&x->admin, x->verb, x->name, &x->request);
    int status = add_topics(x);
    if (!status) status = add_settings(x);
    if (!status) status = add_source(x);
    if (status) return status;

    if (x->verb == LINK_VERB_ALTER && !changes_a_setting(&x->request))
        return cli_wrong_usage("link alter: no setting was specified; see `ottla link alter --help`");
    return 0;
}

static void print_warnings(struct change *x) {
    for (int32_t i = 0; i < x->answer.warnings_n; i++)
        fprint_escaped(stderr, "warning: %s\n", admin_cstr(&x->admin, x->answer.warnings[i]));
}

/* The warnings of a verb that has failed say what it has left behind. */
static int report_refusal(struct change *x) {
    int16_t code = x->answer.error_code;
    const char *why = admin_error_text(&x->admin, code, x->answer.error_message);

    /* A listener with TLS or logins just closes the connection of a client without them. The response has no
     * code for that, and the words only add a hint. */
    bool is_closed = x->verb == LINK_VERB_CREATE && strstr(why, "closed the connection");
    const char *hint =
        is_closed ? "; if the source requires TLS or a login, see `ottla link create --help`" : "";
    bool drains = x->verb == LINK_VERB_PROMOTE || x->verb == LINK_VERB_REVERSE;
    if (drains && code == KERR_REQUEST_TIMED_OUT)
        hint = "; if the source is only slow, or the link is far behind, raise --timeout-ms";
    if (code == KERR_RESOURCE_NOT_FOUND)
        hint = cli_name_offer(&x->admin, NAME_LINK, admin_cstr(&x->admin, x->request.name), "");

    print_warnings(x);
    return cli_fail("link %s: %s (%s)%s", x->name, why, kerr_name(code), hint);
}

enum attempt {
    UNFORCED, /* the answer may ask for consent, which is no failure yet */
    PREVIEW,  /* what FORCED would do */
    FORCED,
};

static int send_request(struct change *x, enum attempt attempt) {
    x->request.validate_only = attempt == PREVIEW;
    x->request.force = attempt != UNFORCED && x->verb != LINK_VERB_CREATE;
    int status = link_call_status(&x->admin, link_alter(&x->admin, &x->request, &x->answer));

    bool asks_consent = attempt == UNFORCED && !status && x->answer.needs_force;
    return status || asks_consent || !x->answer.error_code ? status : report_refusal(x);
}

/* ---- the answer ---- */

static bool gives_up_source(const struct change *x) {
    return x->verb == LINK_VERB_FAILOVER || x->verb == LINK_VERB_DELETE;
}

static void print_effect(struct change *x, FILE *to, const struct alter_link_response_effect *effect) {
    char count[COUNT_TEXT], time[DURATION_TEXT];
    bool is_preview = x->request.validate_only || x->answer.needs_force;
    const char *separator = ": ";
    fprint_escaped(to, "  %s", admin_cstr(&x->admin, effect->name));

    if (effect->lost_records > 0) {
        fprintf(to, ": lacks %s of the source", format_count(count, effect->lost_records, "record"));
        separator = "; ";
    } else if (gives_up_source(x) && effect->lost_records == 0) {
        fputs(": has all records that were seen at the source", to);
        separator = "; ";
    }
    if (effect->lost_ms > 0 && effect->lost_records != 0) {
        fprintf(to, "%scomplete until %s ago", separator, format_duration(time, effect->lost_ms));
        separator = "; ";
    }

    if (effect->cut_records > 0) {
        fprintf(to, "%s%s %s %s", separator, is_preview ? "would lose" : "loses",
                format_count(count, effect->cut_records, "record"),
                x->verb == LINK_VERB_REVERSE ? "on the other cluster" : "here");
        separator = "; ";
    }
    if (effect->note.len > 0) fprint_escaped(to, "%s%s", separator, admin_cstr(&x->admin, effect->note));
    fputc('\n', to);
}

static void print_effects(struct change *x, FILE *to) {
    for (int32_t i = 0; i < x->answer.topics_n; i++) print_effect(x, to, &x->answer.topics[i]);
    link_print_torn(&x->admin, to, x->answer.torn, x->answer.torn_n, x->answer.torn_n);
}

static void print_json(struct change *x) {
    struct json j;
    json_init(&j);
    link_outcome_json(&x->request, &x->answer, &j);
    json_print(&j);
}

/* The broker warns only if nothing matches at all. */
static void warn_of_unmatched_topics(struct change *x) {
    if (x->verb != LINK_VERB_CREATE || x->request.topic_pattern.len <= 0 || x->answer.topics_n <= 0) return;

    struct alternatives unmatched = alternatives_split(x->request.topic_pattern.s);
    for (int32_t i = 0; i < x->answer.topics_n; i++)
        alternatives_remove_matching(&unmatched, admin_cstr(&x->admin, x->answer.topics[i].name));
    vec_each (alternative, &unmatched)
        fprint_escaped(stderr, "warning: '%s' in --topics matches no topic at the source yet\n",
                       alternative->text);
    alternatives_free(&unmatched);
}

static void print_outcome(struct change *x) {
    static const struct {
        const char *did, *result;
    } words[LINK_VERBS] = {
        [LINK_VERB_CREATE] = {"created", ""},
        [LINK_VERB_ALTER] = {"altered", ""},
        [LINK_VERB_PAUSE] = {"paused", "; the mirrors stay read-only"},
        [LINK_VERB_RESUME] = {"resumed", ""},
        [LINK_VERB_PROMOTE] = {"promoted", "; its mirrors are complete and writable"},
        [LINK_VERB_FAILOVER] = {"failed over", "; the topics are writable. A link brings no users or quotas"},
        [LINK_VERB_REVERSE] = {"reversed",
                               "; the topics are writable here, and the other cluster mirrors them"},
        [LINK_VERB_DELETE] = {"deleted", "; its topics are kept"},
    };

    if (x->cli->json) {
        print_json(x);
        return;
    }

    char count[COUNT_TEXT];
    if (x->request.validate_only)
        print_escaped("dry run of `link %s %s`; nothing was changed\n", link_verb_name(x->verb), x->name);
    else if (x->request.topics_n > 0)
        print_escaped("%s %s of link %s\n", words[x->verb].did,
                      format_count(count, x->request.topics_n, "topic"), x->name);
    else
        print_escaped("%s link %s%s\n", words[x->verb].did, x->name, words[x->verb].result);

    print_effects(x, stdout);
    for (int32_t i = 0; i < x->answer.skipped_acls_n; i++) {
        const struct alter_link_response_skipped_acl *acl = &x->answer.skipped_acls[i];
        link_print_skipped_acl(&x->admin, i, x->answer.skipped_acls_count, acl->rule, acl->is_narrowed,
                               acl->reason);
    }
    fflush(stdout);
    print_warnings(x);
    warn_of_unmatched_topics(x);
}

/* ---- consent ---- */

/* On stderr: stdout is for the outcome alone. */
static void print_preview(struct change *x) {
    static const char *const consequences[LINK_VERBS] = {
        [LINK_VERB_RESUME] = "truncates these mirrors to match the source",
        [LINK_VERB_FAILOVER] = "permanently ends these mirrors, without waiting for the source",
        [LINK_VERB_REVERSE] = "makes these topics read-only mirrors on the other cluster",
        [LINK_VERB_DELETE] = "makes these topics writable at once",
    };
    const char *consequence = consequences[x->verb] ? consequences[x->verb] : "changes these topics";

    if (x->answer.topics_n > 0)
        fprint_escaped(stderr, "`link %s %s` %s:\n", link_verb_name(x->verb), x->name, consequence);
    print_effects(x, stderr);
}

/* The latest answer is a preview. 0: the request may be forced. */
static int get_consent(struct change *x) {
    print_preview(x);
    if (cli_has(x->cli, "yes")) return 0;

    if (confirm_can_ask()) {
        print_warnings(x);
        return confirm_ask();
    }
    if (x->verb == LINK_VERB_REVERSE) return 0;

    if (x->cli->json) print_json(x);
    return report_refusal(x);
}

static enum attempt first_attempt(const struct change *x) {
    bool has_yes = cli_has(x->cli, "yes");
    bool will_ask = !has_yes && confirm_can_ask();

    switch (x->verb) {
    case LINK_VERB_FAILOVER: return will_ask ? PREVIEW : FORCED;
    case LINK_VERB_REVERSE: return will_ask ? PREVIEW : UNFORCED;
    case LINK_VERB_DELETE: return has_yes ? FORCED : UNFORCED;
    /* Unforced, it would end a pause and succeed, and leave the stopped mirrors as they are. */
    case LINK_VERB_RESUME: return has_yes ? PREVIEW : UNFORCED;
    default: return UNFORCED;
    }
}

static int run(struct change *x) {
    bool is_dry = cli_has(x->cli, "dry-run");
    enum attempt first = is_dry ? PREVIEW : first_attempt(x);
    int status = send_request(x, first);

    if (!status && !is_dry && (first == PREVIEW || x->answer.needs_force)) {
        status = get_consent(x);
        if (!status) status = send_request(x, FORCED);
    }

    if (!status) print_outcome(x);
    return status;
}

int link_change_command(struct cli *c) {
    struct change x = {.cli = c, .verb = verb_of(c), .name = c->args[0]};
    int status = admin_begin(c, &x.admin);
    if (!status) status = build_request(&x);
    if (!status) status = run(&x);

    link_source_free(&x.source);
    admin_end(&x.admin);
    return status;
}
