/* A schema's metadata and rule set, which Confluent calls its data contract. Both are kept in one form, so
 * that equal ones have equal text: known members only, in a fixed order, maps and sets sorted, nothing empty.
 *
 *   metadata  {"tags":{path:[tag]},"properties":{name:value},"sensitive":[name]}
 *   rule set  {"migrationRules":[rule],"domainRules":[rule],"encodingRules":[rule],"enableAt":where}
 *   rule      name, doc, kind, mode, type, tags, params, expr, onSuccess, onFailure, disabled
 *
 * Pure. A function that returns a json_t gives the caller a reference. NULL stands for "none" everywhere. */
#ifndef OTTLA_DATA_SUBJECTS_CONTRACT_H
#define OTTLA_DATA_SUBJECTS_CONTRACT_H

#include <jansson.h>

#include "base/strbuf.h"

#define PROPERTY_VERSION "confluent:version"

enum contract_part { CONTRACT_METADATA, CONTRACT_RULES };

/* Brings what a client has sent into that form. false: it has the wrong shape. */
bool contract_read(enum contract_part part, const json_t *x, json_t **out);
/* Of text in that form. */
json_t *contract_load(const char *text);
/* `over` wins: by name among tags, properties and rules. */
json_t *contract_merge(enum contract_part part, const json_t *under, const json_t *over);
/* NULL: it is not set. */
const char *contract_property(const json_t *metadata, const char *name);
/* Never returns NULL. value NULL removes the property. */
json_t *contract_with_property(const json_t *metadata, const char *name, const char *value);
/* What is wrong with a rule set, or NULL; *name is then the rule's, or "". */
const char *contract_check_rules(const json_t *rules, const char **name);
/* names: an array. */
json_t *contract_without_rules(const json_t *rules, const json_t *names);
bool contract_has_rule_of_type(const json_t *rules, const char *type);
/* Appends what a guid covers of it. */
void contract_digest_input(const json_t *x, struct strbuf *out);

#endif
