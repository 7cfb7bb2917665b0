#include "services/sql/wire/users.h"

#include "api/describe_cluster.h"
#include "client/admin/access/hidden.h"
#include "client/admin/pool.h"
#include "kafka/wire/acl.h"

enum { CALL_MS = 3000, RESPONSE_MAX = 16 << 20 };

void sql_user_identify(struct web_users *users, struct web_user *login, struct sql_user *out) {
    *out = (struct sql_user){0};
    if (!web_user_has_login(login)) return;
    out->login = login;
    web_user_owner(users, login, out->owner);

    struct describe_cluster_request request;
    struct describe_cluster_response response;
    struct arena arena;
    describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;
    arena_init(&arena, RESPONSE_MAX);

    struct client_call call = {.key = API_DESCRIBE_CLUSTER,
                               .request = &request,
                               .response = &response,
                               .timeout_ms = CALL_MS,
                               .arena = &arena};
    struct client *client = client_pool_take(web_user_pool(login, SERVICE_SQL));
    bool is_ordinary = hidden_on_cluster(&(struct admin){client}, ACL_ALTER);
    bool has_answer = !is_ordinary && !client_do(client, &call) && !response.error_code;
    web_user_return(users, login, SERVICE_SQL, client);

    out->is_administrator = has_answer && (response.cluster_authorized_operations & 1 << ACL_ALTER);
    out->is_unconfirmed = !is_ordinary && !has_answer;
    arena_free(&arena);
}
