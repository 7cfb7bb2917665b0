/* A command's way to Kafka Connect's REST API. Connectors are checked by the rules of a server's own
 * configuration, so every request goes to a web process: the one that --web names, or else one that a broker
 * has started. One thread. */
#ifndef OTTLA_CLI_CONNECTOR_CONNECT_API_H
#define OTTLA_CLI_CONNECTOR_CONNECT_API_H

#include "base/json/value.h"
#include "cli/admin.h"
#include "client/text/suggest.h"

struct connect_api {
    struct cli *c;
    struct admin *admin;
    const char *url; /* without a last "/" */
    int timeout_ms;

    /* The outcome of the last request. */
    int status;         /* HTTP's; 0: no answer has come */
    struct strbuf why;  /* it has failed; this may have several lines */
    struct strbuf note; /* the header Ottla-Note */

    struct arena arena; /* holds all answers, and the commands may use it too; it has no limit */
    struct http_client *http;
    bool has_tls;
    char *authorization;
};

/* Connects to nothing yet. Borrows both. */
void connect_api_init(struct connect_api *api, struct cli *c, struct admin *admin);
void connect_api_free(struct connect_api *api);

/* clang-format off */
#define WEB_OPTION \
    {0, "web", "URL", "the web process to use (default: $OTTLA_WEB, or one that a broker has started)"}
/* clang-format on */
/* Sets api->url if the user has named a web process by that option. 0, or an exit status after one line. */
int connect_api_use_named(struct connect_api *api);
/* Sets api->url to a web process of the cluster that answers. 0, or an error with api->why: OE_NOTFOUND if
 * no broker reports one, or else OE_CLOSED. */
int connect_api_locate(struct connect_api *api);

/* path begins with "/"; body may be NULL. An answer without a body is a JSON null. NULL: see api->why. */
const struct jvalue *connect_api_ask(struct connect_api *api, const char *method, const char *path,
                                     const struct jvalue *body);
/* The same for /connectors/NAME and what follows it. */
const struct jvalue *connect_api_ask_about(struct connect_api *api, const char *method, const char *name,
                                           const char *rest, const struct jvalue *body);
/* Asks for the connectors, and tries each name. False: they could not be listed. */
bool connect_api_suggest(struct connect_api *api, struct suggestion *nearest);
/* The name as one part of a path, in the arena. */
const char *connect_api_encode(struct connect_api *api, const char *name);
/* Prints api->why. Returns CLI_FAILED. */
int connect_api_fail(const struct connect_api *api);

#endif
