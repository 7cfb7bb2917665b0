/* A command's way to a schema registry: the cluster's topic `_schemas`, or with --registry the HTTP API of
 * any registry. Both answer with the JSON of that API, so a command is written once. One thread. */
#ifndef OTTLA_CLI_MANAGE_REGISTRY_API_H
#define OTTLA_CLI_MANAGE_REGISTRY_API_H

#include "base/hashmap.h"
#include "base/json/value.h"
#include "cli/admin.h"
#include "data/subjects/answer.h"
#include "client/text/suggest.h"

#define SCHEMA_REGISTRY_OPTION                                                                               \
    {                                                                                                        \
        0, "registry", "URL",                                                                                \
            "use this schema registry instead of the cluster's _schemas topic (default: $OTTLA_REGISTRY)"    \
    }

enum schema_question {
    ASK_SUBJECTS,       /* ["name", …] */
    ASK_VERSIONS,       /* [1, …] */
    ASK_VERSION,        /* {"subject", "version", "id", "schemaType", "references", "schema", …} */
    ASK_ID,             /* the same, but perhaps without the first three; `subject` is a hint, or NULL */
    ASK_GUID,           /* likewise */
    ASK_CHECK,          /* {"is_compatible", "messages"} */
    ASK_REGISTER,       /* {"id"}, and perhaps "version" */
    ASK_DELETE_VERSION, /* 1 */
    ASK_DELETE_SUBJECT, /* [1, …] */
};

struct schema_request {
    enum schema_question question;
    const char *subject;
    int32_t number; /* an id, a version or VERSION_LATEST; ASK_CHECK with 0: all that the level names */
    const uint8_t *guid;
    const struct registry_schema *draft;
    bool deleted, permanent, normalize;
};

struct registry_api {
    struct cli *c;
    const char *url; /* NULL: the cluster */
    struct admin admin;
    struct schema_store *store;
    struct http_client *http;
    char *authorization;
    struct hashmap parsed;         /* the schemas that others refer to */
    struct registry_answer answer; /* the answer to the last request */
    /* holds the results of all requests; a caller that polls forever resets it */
    struct arena results;
};

/* Connects to nothing yet. 0, or an exit status after one line; call registry_api_close in either case. */
int registry_api_open(struct registry_api *l, struct cli *c);
void registry_api_close(struct registry_api *l);
/* The result is in l->results. NULL: l->answer has a code and a message. */
const struct jvalue *registry_api_ask(struct registry_api *l, const struct schema_request *q);
/* An id, a version or a code in a result; 0: x is none. */
int32_t registry_api_number(const struct jvalue *x);
/* Parses the answer to ASK_VERSION, ASK_ID or ASK_GUID, and asks for its references. As above. */
struct schema *registry_api_parse(struct registry_api *l, const struct jvalue *version);
/* Whether the refusal is the registry's own word that something does not exist. */
bool registry_api_lacks(const struct registry_api *l);
/* The refusal, safe for a terminal. Valid until the next request. */
const char *registry_api_why(struct registry_api *l);
/* The same after q was refused, with advice if its subject is unknown. It may make a request itself. */
const char *registry_api_explain(struct registry_api *l, const struct schema_request *q);
/* Asks for the subjects, and finds the nearest one besides the subject itself. It borrows l->results. */
struct suggestion registry_api_nearest(struct registry_api *l, const char *subject);
/* Reads SUBJECT[@VERSION] into q; the subject lies in l->admin.arena. */
void registry_api_place(struct registry_api *l, const char *text, struct schema_request *q);

/* For registry_api.c. */
const struct jvalue *registry_api_ask_cluster(struct registry_api *l, const struct schema_request *q);
int registry_api_open_http(struct registry_api *l);
const struct jvalue *registry_api_ask_http(struct registry_api *l, const struct schema_request *q);

#endif
