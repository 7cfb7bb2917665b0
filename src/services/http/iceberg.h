/* Beneath /iceberg/ the front speaks Iceberg's dialect of HTTP, also where it answers before a route does:
 * errors have another form, and a HEAD that succeeds is 204. Pure. */
#ifndef OTTLA_SERVICES_HTTP_ICEBERG_H
#define OTTLA_SERVICES_HTTP_ICEBERG_H

#include "services/http/request.h"

/* Codes for web_refuse. Clients tell the reasons for a 404 apart by the error's type. */
enum { WEB_NO_SUCH_NAMESPACE = 40480, WEB_NO_SUCH_TABLE = 40481 };

/* Tells the catalog's own bearer tokens from those of an identity provider. */
#define WEB_CATALOG_TOKEN_PREFIX "ottla-catalog-"
/* A bearer token with this prefix continues as HTTP Basic does. It is for clients such as Trino, which send
 * only bearer tokens, and do not ask for a new one when a restart has ended theirs. */
#define WEB_CATALOG_BASIC_PREFIX "ottla-basic-"

bool web_is_for_iceberg(const struct web_request *q);
void web_write_iceberg_error(struct json *json, int status, int code, const char *message);

#endif
