/* How requests get into the audit log (observe/audit/audit_log.h). Changes of the metadata need none of this
 * but the actor: control/control.c notes them. Loop thread. */
#ifndef OTTLA_NODE_SERVER_NETWORK_AUDITED_H
#define OTTLA_NODE_SERVER_NETWORK_AUDITED_H

#include "node/server/network/request.h"
#include "node/server/observe/audit/changes.h"

/* The client, also of a forwarded request. It lives as long as the request, even if the client goes. */
struct actor request_actor(struct request *r);
/* changes_begin with that actor. */
struct changes *request_changes(struct request *r, enum audit_file file);

/* For a handler of an API that audited.c knows: what the response confirms will be noted. `in` is the decoded
 * request. */
void request_audit(struct request *r, const void *in);
/* request.c calls it when such a request has its response. */
void request_audit_response(struct request *r);

#endif
