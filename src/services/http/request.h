/* One HTTP request, as the function of its route sees it: what was asked, by whom, and the answer. That
 * function runs on a worker and may block; nothing else touches the request meanwhile. */
#ifndef OTTLA_SERVICES_HTTP_REQUEST_H
#define OTTLA_SERVICES_HTTP_REQUEST_H

#include "base/json/value.h"
#include "client/admin/admin.h"
#include "services/host/budget.h"
#include "base/io/waiting.h"
#include "services/http/bodies.h"
#include "services/http/target.h"

enum web_method { WEB_GET, WEB_POST, WEB_PUT, WEB_PATCH, WEB_DELETE, WEB_METHODS };

enum { WEB_ARGS = 8, WEB_HEADERS = 4 };

struct oidc_flow;
struct service_host;
struct services;
struct web_settings;
struct web_site;
struct web_url;
struct web_user;
struct web_users;

struct web_request {
    enum web_method method;
    struct target target;
    struct kstr args[WEB_ARGS]; /* what stands for the names in the route's path, in their order */
    struct kstr body;           /* in UTF-8; "" without one; has a NUL after it */
    /* In a streamed request, the body is what `more` has not taken yet. It sets `taken`, in bytes. What it
     * allocates from the arena lives only until it returns. */
    bool body_goes_on;
    size_t taken;
    /* Values of another type are converted (services/http/lenient.h), as programs expect of Confluent's APIs.
     * The console gets an error instead, since there a person has typed them. */
    bool is_lenient;
    const struct web_url *host;     /* the header Host */
    const struct web_url *base;     /* the web process, as the sender reaches it: perhaps through a proxy */
    bool secure;                    /* its connection has TLS */
    const char *client;             /* the sender's address, numeric (services/http/proxy.h) */
    const char *origin, *page_path; /* the headers Origin and Ottla-Path, or NULL */
    const char *cookie, *authorization, *accept; /* or NULL */
    const char *forwarded_by; /* a peer has passed it on (services/rest/v2/forward.h), or NULL */
    int fd;                   /* the socket of its connection */
    bool by_script;           /* it has X-Requested-With, as the requests of the console have */
    bool by_browser;

    const struct web_site *site;
    struct web_budget *budget;         /* the server's */
    struct service_host *service_host; /* the host of its cluster (clusters.h) */
    enum service service;
    struct tenant *tenant; /* NULL for a request that is answered on the listener's thread */
    const struct web_settings *settings;
    const struct oidc_flow *oidc; /* only if the settings enable it */
    struct web_users *users;
    struct web_user *user;
    const struct services *services; /* services/host/services.h */
    const char *context;      /* the registry's context, if the path begins with /contexts/NAME/; or NULL */
    const char *content_type; /* media type of the body, or NULL */
    /* Asks the cluster as that user. Its arena lives as long as the request; a failure becomes the answer. */
    struct admin admin;
    struct arena body_arena;        /* for the body as a tree, after web_afford and until web_forget_body */
    const struct jvalue *body_tree; /* web_body's */
    size_t afforded;                /* web_afford's, in bytes */
    struct body_account account;

    int status;       /* 200 */
    const char *type; /* media type of the answer: "application/json" */
    struct web_header {
        const char *name, *value;
    } headers[WEB_HEADERS]; /* more of them; the values live as long as the request */
    struct json json;       /* the answer's body; any text may be put into json.out */
    /* For an answer that is long, or has no end: makes the next piece in json, which is empty again; false:
     * there is none. Not called while the client has yet to take the piece before, nor after it has gone.
     * done: at the end, in any case; set it before the body is parsed. Both may be NULL. */
    bool (*more)(struct web_request *q);
    void (*done)(struct web_request *q);
    void *state;      /* for `more` and `done` */
    size_t holds;     /* bytes that `state` keeps between two pieces, if they can be many */
    bool pauses;      /* set by `more` when there is nothing to tell now: it is not called again at once */
    struct wait wait; /* that pause, if not the usual one */
    void (*again)(struct web_request *q); /* web_pause's */
    bool is_delivered;                    /* for `done`: the whole answer was sent */
};

/* The answer is an error, whatever has been written so far: {"error_code":…,"message":"…"}. code 0: the
 * status. */
void web_refuse(struct web_request *q, int status, int code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The same for an error of Kafka's about `what`; message: of the broker, may be null. */
void web_refuse_kafka(struct web_request *q, const char *what, int16_t code, struct kstr message);
/* false: the server is read-only, and an error answer is set. */
bool web_may_change(struct web_request *q);
/* The answer is not ready. After the wait, which takes no worker, `again` continues the request, unless the
 * client has gone. What it allocates from the arena lives only until it returns. */
void web_pause(struct web_request *q, void (*again)(struct web_request *q), const struct wait *wait);
/* The `fail` of q->admin. */
void web_fail(struct admin *a, const char *line);
/* Asks the cluster. false: an error answer is set. Errors within the response are the caller's. */
bool web_call(struct web_request *q, const struct client_call *call);
/* The same of any node, with a response that has no common error. */
bool web_call_any(struct web_request *q, int16_t key, const void *request, void *response);
/* Takes bytes from the web process's budget, until web_forget_body or the request's end. Errors:
 * budget_take's. */
int web_afford(struct web_request *q, size_t bytes);
/* The same. false: an error answer is set. */
bool web_afford_or_refuse(struct web_request *q, size_t bytes);
/* The HTTP status for an error of web_afford: 413 or 503. */
int web_afford_status(int err);
/* Returns some of them early. */
void web_give_back(struct web_request *q, size_t bytes);
/* Frees the parsed body and returns all bytes, so that a slow reader of the answer does not keep them. */
void web_forget_body(struct web_request *q);
/* The body as a JSON object, until web_forget_body; if the request is lenient, its numbers are strings.
 * NULL: an error answer is set. */
const struct jvalue *web_body(struct web_request *q);
/* The same for a body with records, whose strings may have NULs; web_member_text refuses those. */
const struct jvalue *web_records_body(struct web_request *q);
/* false: not a whole number. */
bool web_whole(const struct jvalue *x, int64_t *v);
/* A time, as ms since 1970. If it is absent or null, *ms stays. false: it is no time. */
bool web_read_time(const struct web_request *q, const struct jvalue *x, int64_t *ms);
/* Its members, of the type that is wanted. Absent and null are allowed: *v stays. false: an error answer is
 * set. The text borrows from the object, and may have no NUL within; unless it is a long one, it fits a
 * string of Kafka's protocol. */
bool web_member_text(struct web_request *q, const struct jvalue *object, const char *name, struct kstr *v);
bool web_member_long_text(struct web_request *q, const struct jvalue *object, const char *name,
                          struct kstr *v);
bool web_member_int(struct web_request *q, const struct jvalue *object, const char *name, int64_t min,
                    int64_t max, int64_t *v);
bool web_member_bool(struct web_request *q, const struct jvalue *object, const char *name, bool *v);
bool web_member_list(struct web_request *q, const struct jvalue *object, const char *name,
                     const struct jvalue **v);
/* q->base, for the URLs in an answer: "https://example.com/kafka". It is in the request's arena. */
const char *web_base_url(struct web_request *q);
void web_add_header(struct web_request *q, const char *name, const char *value);
/* The request succeeds, but its sender should know this. The text is static, and goes into the header
 * Ottla-Warning; only the first one counts. A streamed answer has sent its headers already. */
void web_warn(struct web_request *q, const char *text);

#endif
