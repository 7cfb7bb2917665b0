#include "services/rest/v2/login.h"

static void hold(void *users, void *user) { web_user_hold(users, user); }
static void release(void *users, void *user) { web_user_release(users, user); }
static struct client_security *security(void *user) { return web_user_security(user); }
static struct client *borrow_client(void *users, void *user) { return web_user_client(users, user); }

static void return_client(void *users, void *user, struct client *client) {
    web_user_return(users, user, client);
}

struct login v2_login(struct web_users *users, struct web_user *user) {
    static const struct login_ops ops = {hold, release, security, borrow_client, return_client};
    return (struct login){&ops, users, user};
}
