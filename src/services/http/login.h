/* The user of an HTTP request. A program names it in the header Authorization. The console logs in once, with
 * a Kafka user name and password or by single sign-on, and keeps the token of its session in a cookie. The
 * host checks both (services/host/users.h). These functions may block, except with WEB_PROOF_AT_ONCE.
 *
 * An identity provider sends the browser back to the console's page, which posts the code. So no request
 * from another site needs a cookie, and all cookies are SameSite=Strict. */
#ifndef OTTLA_SERVICES_HTTP_LOGIN_H
#define OTTLA_SERVICES_HTTP_LOGIN_H

#include "services/host/users.h"
#include "services/http/route.h"

/* clang-format off */
#define LOGIN_ROUTES(ROUTE) \
    ROUTE(GET, "/api/session", web_show_session, 0, "the logged-in user", "") \
    ROUTE(POST, "/api/session", web_log_in, ROUTE_OPEN | ROUTE_READS, \
          "log in with a Kafka user name and password", "") \
    ROUTE(GET, "/api/session/methods", web_show_login_methods, ROUTE_OPEN, \
          "the available login methods", "") \
    ROUTE(POST, "/api/session/oidc", web_begin_oidc, ROUTE_OPEN | ROUTE_READS, "begin a single sign-on", "") \
    ROUTE(PUT, "/api/session/oidc", web_finish_oidc, ROUTE_OPEN | ROUTE_READS, \
          "finish a single sign-on with the provider's code", "") \
    ROUTE(DELETE, "/api/session", web_log_out, ROUTE_OPEN | ROUTE_READS, "log out", "")
/* clang-format on */

LOGIN_ROUTES(ROUTE_DECLARE)

/* Sets q->user, which is held until web_forget_user. false: there is none, and an error answer is set. With
 * WEB_PROOF_AT_ONCE no answer is set, so that a worker can try again. */
bool web_identify(struct web_request *q, enum web_proof proof);
void web_forget_user(struct web_request *q);

/* The same only by the header Authorization, which the request has, and without an answer. Errors: those of
 * web_users_by_password. */
int web_log_in_by_header(struct web_request *q, enum web_proof proof, struct strbuf *why);
/* The HTTP status for such an error. */
int web_status_of_failed_login(int err);

/* Does the cluster still accept the login of q->user? false: an error answer is set. */
bool web_confirm_login(struct web_request *q);
/* For an answer that has begun and may have no end: is its login, or its session, still valid? */
bool web_is_still_logged_in(struct web_request *q);

/* Appends the value of the header Authorization with which the user logs in at a peer, if there is one. */
void web_user_add_authorization(const struct web_user *user, struct strbuf *out);

#endif
