/* Any client can choose the name of a group, so names must not become mentions, links or formatting. They are
 * sent only as plain text, with Slack's three control characters escaped. */
#include "services/alerts/slack.h"

#include <stdlib.h>

#include "base/mem.h"
#include "client/text/words.h"

enum { TEXT_MAX = 2980 }; /* bytes; Slack refuses a block with more than 3,000 characters */

/* Returns false if the text had to be cut. */
static bool add_escaped(struct strbuf *to, const char *text) {
    for (const char *p = text; *p; p++) {
        bool is_within_character = (*p & 0xc0) == 0x80 && to->len < TEXT_MAX + 4;
        if (to->len >= TEXT_MAX && !is_within_character) {
            strbuf_adds(to, "…");
            return false;
        }

        switch (*p) {
        case '&': strbuf_adds(to, "&amp;"); break;
        case '<': strbuf_adds(to, "&lt;"); break;
        case '>': strbuf_adds(to, "&gt;"); break;
        default: strbuf_add(to, p, 1);
        }
    }
    return true;
}

/* instead: what replaces a text that is too long; NULL: it is cut. */
static void write_text(struct json *j, const char *text, const char *instead) {
    struct strbuf escaped;
    strbuf_init(&escaped, SIZE_MAX / 2);
    bool is_complete = add_escaped(&escaped, text);
    json_text(j, "text", is_complete || !instead ? strbuf_str(&escaped) : instead);
    strbuf_free(&escaped);
}

static void begin_section(struct json *j, const char *text_type) {
    json_open(j, '{');
    json_text(j, "type", "section");
    json_open_member(j, "text", '{');
    json_text(j, "type", text_type);
}

static void end_section(struct json *j) {
    json_close(j, '}');
    json_close(j, '}');
}

static void add_plain_section(struct json *j, const char *text, const char *instead) {
    if (!*text) return; /* Slack would refuse the whole message */

    begin_section(j, "plain_text");
    write_text(j, text, instead);
    json_bool(j, "emoji", false);
    end_section(j);
}

/* It has only our own words, and the console's URL from the settings. */
static void add_heading(struct json *j, const struct sending *s, const struct note *n, bool resolved) {
    static const char *const signs[SEVERITIES] = {":red_circle:", ":warning:", ":information_source:"};
    char duration[DURATION_TEXT];
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);

    strbuf_addf(&text, "%s *<", resolved ? ":white_check_mark:" : signs[n->alert.severity]);
    add_escaped(&text, s->console);
    strbuf_addf(&text, "#/alerts%s|%s>* ", resolved ? "/history" : "", note_rule_name(n));
    if (resolved)
        strbuf_addf(&text, "is resolved after %s",
                    format_duration(duration, n->ends_ms - n->alert.starts_ms));
    else
        strbuf_addf(&text, "fires (%s)", severity_names[n->alert.severity]);

    begin_section(j, "mrkdwn");
    json_text(j, "text", strbuf_str(&text));
    end_section(j);
    strbuf_free(&text);
}

static void add_alert(struct json *j, const struct sending *s, const struct note *n, bool resolved) {
    add_heading(j, s, n, resolved);

    char *what = xasprintf("%s: %s%s%s", n->cluster, n->alert.summary, resolved ? "" : "\n",
                           resolved ? "" : n->alert.cause);
    add_plain_section(j, what, NULL);
    free(what);

    /* Half a command may do something else than the whole one. */
    if (!resolved) add_plain_section(j, n->alert.fix, "ottla alert list");
}

void slack_body(const struct sending *s, const struct message_alerts *m, struct json *j) {
    json_open(j, '{');

    /* What a notification shows. */
    char *line = xasprintf("%s in %s: %s%s", m->resolved ? "Resolved" : "Alert", m->notes->cluster,
                           m->notes->alert.summary, m->n > 1 ? ", and more" : "");
    write_text(j, line, NULL);
    free(line);
    json_bool(j, "mrkdwn", false);
    json_bool(j, "unfurl_links", false);
    json_bool(j, "unfurl_media", false);

    json_open_member(j, "blocks", '[');
    for (int i = 0; i < m->n; i++) add_alert(j, s, &m->notes[i], m->resolved);
    json_close(j, ']');
    json_close(j, '}');
}
