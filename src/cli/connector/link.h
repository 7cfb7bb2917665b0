/* A command's way to Kafka Connect's REST API. Connectors are checked by the rules of a server's own
 * configuration, so every request goes to a web process: the one that --web names, or else one that a broker
 * has started. One thread. */
#ifndef OTTLA_CLI_CONNECTOR_LINK_H
#define OTTLA_CLI_CONNECTOR_LINK_H

#include "base/json/value.h"
#include "cli/admin.h"
#include "client/text/suggest.h"

struct connector_link {
    struct cli *c;
    struct admin *admin;
    const char *url; /* without a last "/" */
    int timeout_ms;

    /* Of the last request. */
    int status;         /* HTTP's; 0: no answer has come */
    struct strbuf why;  /* it has failed; this may have several lines */
    struct strbuf note; /* the header Ottla-Note */

    struct arena arena; /* of all answers, and for the commands; it has no limit */
    struct http_client *http;
    bool has_tls;
    char *authorization;
};

/* Connects to nothing yet. Borrows both. */
void connector_link_init(struct connector_link *link, struct cli *c, struct admin *admin);
void connector_link_free(struct connector_link *link);

/* clang-format off */
#define WEB_OPTION \
    {0, "web", "URL", "the web process to use (default: $OTTLA_WEB, or one that a broker has started)"}
/* clang-format on */
/* Sets link->url if the user has named a web process by that option. 0, or an exit status after one line. */
int connector_link_use_named(struct connector_link *link);
/* Sets link->url to a web process of the cluster that answers. 0, or an error with link->why: OE_NOTFOUND if
 * no broker tells of one, or else OE_CLOSED. */
int connector_link_locate(struct connector_link *link);

/* path begins with "/"; body may be NULL. An answer without a body is a JSON null. NULL: see link->why. */
const struct jvalue *connector_link_ask(struct connector_link *link, const char *method, const char *path,
                                        const struct jvalue *body);
/* The same for /connectors/NAME and what follows it. */
const struct jvalue *connector_link_ask_about(struct connector_link *link, const char *method,
                                              const char *name, const char *rest, const struct jvalue *body);
/* Asks for the connectors, and tries each name. False: they could not be listed. */
bool connector_link_suggest(struct connector_link *link, struct suggestion *nearest);
/* The name as one part of a path, in the arena. */
const char *connector_link_encode(struct connector_link *link, const char *name);
/* Prints link->why. Returns CLI_FAILED. */
int connector_link_fail(const struct connector_link *link);

/* The member if it is a string, otherwise "". */
static inline const char *connector_text(const struct jvalue *object, const char *key) {
    return jvalue_text(jvalue_get(object, key)) ?: "";
}

#endif
