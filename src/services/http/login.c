/* Sessions: the console logs in with a Kafka user name and password, and keeps a cookie. */
#include <jansson.h>

#include "base/err.h"
#include "services/host/users.h"
#include "services/http/route.h"

enum { WHY_MAX = 2000 };

static void add_user(struct web_request *q, const struct web_user *user) {
    json_open(&q->json, '{');
    json_bool(&q->json, "login", web_users_log_in(q->users));
    json_text(&q->json, "user", user ? web_user_name(user) : NULL);
    json_close(&q->json, '}');
}

void web_show_session(struct web_request *q) { add_user(q, q->user); }

/* POST {"user":…,"password":…} */
void web_log_in(struct web_request *q) {
    struct kstr name = KSTR_NULL, password = KSTR_NULL;
    struct web_user *user;
    struct strbuf why;
    char token[WEB_TOKEN], cookie[WEB_COOKIE];
    json_t *body = web_body(q);
    if (!body || !web_member_text(q, body, "user", &name) || !web_member_text(q, body, "password", &password))
        return;
    strbuf_init(&why, WHY_MAX);
    int err = web_users_by_password(q->users, name, password,
                                    &(struct web_caller){q->client, WEB_PROOF_FRESH}, &user, &why);
    if (err) {
        web_refuse(q, err == OE_INVALID ? 401 : err == OE_LIMIT ? 429 : 502, 0, "%s", strbuf_str(&why));
    } else {
        web_session_begin(q->users, user, token);
        web_add_header(q, "Set-Cookie",
                       arena_printf(&q->admin.arena, "%s=%s; Path=/; HttpOnly; SameSite=Strict%s",
                                    web_cookie_name(q->host, cookie), token, q->secure ? "; Secure" : ""));
        add_user(q, user);
        web_user_release(q->users, user);
    }
    strbuf_free(&why);
}

void web_log_out(struct web_request *q) {
    char token[WEB_TOKEN], cookie[WEB_COOKIE];
    if (web_session_cookie(q->cookie, q->host, token)) web_session_end(q->users, token);
    web_add_header(q, "Set-Cookie",
                   arena_printf(&q->admin.arena, "%s=; Path=/; Max-Age=0; HttpOnly; SameSite=Strict",
                                web_cookie_name(q->host, cookie)));
    q->status = 204;
}
