/* The keys of a sink that writes to Azure Blob Storage or Google Cloud Storage. Those for Azure are named as
 * in Confluent's sink, and those for Google as in Confluent's and Aiven's. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CLOUD_KEYS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CLOUD_KEYS_H

#include "base/io/objects/cloud.h"
#include "services/connect/connectors/output/outbound.h"

/* clang-format off */
#define OBJECT_CLOUD_KEYS \
    {"azblob.container.name", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "The container of Azure Blob Storage for the objects."}, \
    {"azblob.account.name", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, NULL, \
     "The container's storage account."}, \
    {"azblob.account.key", CONNECT_KEY_PASSWORD, 0, NULL, "A key of that account."}, \
    {"azblob.sas.token", CONNECT_KEY_PASSWORD, 0, NULL, "A shared access signature, in place of a key."}, \
    {"gcs.bucket.name", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "The bucket of Google Cloud Storage for the objects."}, \
    {"gcs.credentials.json", CONNECT_KEY_PASSWORD, 0, NULL, "The JSON of a service account's key."}
/* clang-format on */

/* It borrows from the configuration. */
struct cloud_settings {
    const char *bucket; /* NULL: objects go to neither cloud */
    enum cloud cloud;
    const char *texts[ACCOUNT_FIELDS];
    const char *stray_key; /* a key that is set, but is for a cloud that was not chosen; or NULL */
};

/* Reads OBJECT_CLOUD_KEYS and store.url. */
struct cloud_settings cloud_keys_read(const struct connect_config *config);

/* Makes the sink's account: from its keys, or else the machine's own, by the rules of machine_keys.h. prefix:
 * as in struct object_sink_settings. It sends nothing. Any thread. 0, or OE_INVALID with the faulty key in
 * *key. Free *account in either case. */
int cloud_keys_admit(const struct cloud_settings *settings, struct kstr prefix,
                     const struct connect_config *config, const struct connect_guards *guards,
                     struct cloud_account *account, const char **key, struct connect_error *error);
/* The same, and the check of the host. */
void cloud_keys_validate(const struct cloud_settings *settings, struct kstr prefix,
                         const struct connect_config *config, const struct connect_guards *guards,
                         struct connect_problems *problems);

#endif
