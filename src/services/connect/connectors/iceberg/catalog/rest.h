/* An outside catalog, reached by Iceberg's REST protocol. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_CATALOG_REST_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_CATALOG_REST_H

#include "services/connect/connectors/iceberg/catalog/catalog.h"

#define ICEBERG_ONLY_REST "Set iceberg.catalog.uri for a REST catalog, or leave it out for the built-in one."
#define ICEBERG_OWN_STORE                                                                                    \
    "The store is set by directory, or by s3.bucket.name, s3.region, store.url, aws.access.key.id and "      \
    "aws.secret.access.key. Azure and Google have the keys azblob.* and gcs.*."

/* clang-format off */
#define ICEBERG_REST_KEYS \
    {"iceberg.catalog.uri", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, NULL, \
     "The address of an outside REST catalog. Without it, the built-in catalog serves the tables."}, \
    {"iceberg.catalog.warehouse", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "The warehouse to ask that catalog for."}, \
    {"iceberg.catalog.prefix", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "What follows /v1/ in the catalog's paths, if the catalog does not announce it."}, \
    {"iceberg.catalog.token", CONNECT_KEY_PASSWORD, 0, NULL, "A bearer token for the catalog."}, \
    {"iceberg.catalog.credential", CONNECT_KEY_PASSWORD, 0, NULL, \
     "CLIENT_ID:SECRET, which is exchanged for tokens by OAuth 2."}, \
    {"iceberg.catalog.oauth2-server-uri", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, NULL, \
     "Where tokens are requested. The default is the catalog's /v1/oauth/tokens."}, \
    {"iceberg.catalog.scope", CONNECT_KEY_STRING, CONNECT_TARGET, "catalog", "The scope of those tokens."}, \
    {"iceberg.catalog.rest.sigv4-enabled", CONNECT_KEY_BOOLEAN, CONNECT_TARGET, "false", \
     "Requests to the catalog are signed with the connector's keys for S3."}, \
    {"iceberg.catalog.rest.signing-name", CONNECT_KEY_STRING, CONNECT_TARGET, "execute-api", \
     "The service in those signatures, such as glue."}, \
    {"iceberg.catalog.rest.signing-region", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "The region in those signatures. The default is s3.region."}, \
    CONNECT_LACKING("iceberg.catalog.type", "rest", ICEBERG_ONLY_REST), \
    CONNECT_LACKING("iceberg.catalog.catalog-impl", "org.apache.iceberg.rest.RESTCatalog", \
                    ICEBERG_ONLY_REST), \
    CONNECT_LACKING("iceberg.catalog.rest.auth.type", "oauth2", \
                    "For SigV4, set iceberg.catalog.rest.sigv4-enabled=true."), \
    CONNECT_LACKING_PREFIX("iceberg.catalog.header.", "Requests to the catalog have no extra headers."), \
    CONNECT_UNUSED("iceberg.catalog.io-impl", ICEBERG_OWN_STORE), \
    CONNECT_LACKING_PREFIX("iceberg.catalog.s3.", ICEBERG_OWN_STORE), \
    CONNECT_LACKING_PREFIX("iceberg.catalog.client.", ICEBERG_OWN_STORE), \
    CONNECT_LACKING_PREFIX("iceberg.catalog.gcs.", ICEBERG_OWN_STORE), \
    CONNECT_LACKING_PREFIX("iceberg.catalog.adls.", ICEBERG_OWN_STORE)
/* clang-format on */

/* Checks ICEBERG_REST_KEYS, also if there is no URI. Any thread. */
void iceberg_rest_catalog_validate(const struct connect_config *config, const struct connect_guards *guards,
                                   struct connect_problems *problems);
/* Borrows its arguments, which are valid, and sends nothing yet. 0 or OE_INVALID. */
int iceberg_rest_catalog_open(struct connect_task *task, const struct iceberg_settings *settings,
                              struct iceberg_catalog **out, struct connect_error *error);

#endif
