/* The structured data of RFC 5424 (6.3): [id name="value" name="value"][id …]. Pure. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_STRUCTURED_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_STRUCTURED_H

#include "base/json/json.h"

enum { SYSLOG_ITEMS_MAX = 256 };

/* Each element is an item for its id, and then one for each parameter. They borrow from the text. */
struct syslog_structured {
    struct syslog_item {
        struct kstr name;
        struct kstr value; /* with its escapes; null: the name is an id */
    } items[SYSLOG_ITEMS_MAX];
    int n;
};

/* Takes the elements from the front of the text. false: there are none, or they break the RFC's rules, or
 * have too many items. Then nothing is taken, and n is 0. */
bool syslog_structured_read(struct kstr *text, struct syslog_structured *data);
/* Writes {"id":{"name":"value"}}. A name that an element repeats gets an array. */
void syslog_structured_write(const struct syslog_structured *data, struct json *json, const char *key);

#endif
