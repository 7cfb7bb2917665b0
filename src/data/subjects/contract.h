/* A schema's metadata and rule set, which Confluent calls its data contract. Both are kept in one form, so
 * that equal ones have equal text: known members only, in a fixed order, maps and sets sorted, nothing empty.
 *
 *   metadata  {"tags":{path:[tag]},"properties":{name:value},"sensitive":[name]}
 *   rule set  {"migrationRules":[rule],"domainRules":[rule],"encodingRules":[rule],"enableAt":where}
 *   rule      name, doc, kind, mode, type, tags, params, expr, onSuccess, onFailure, disabled
 *
 * Pure. Each is passed as its text, or NULL for none. A new text is in `memory`. A function that returns
 * false lacks memory, unless it names another reason. */
#ifndef OTTLA_DATA_SUBJECTS_CONTRACT_H
#define OTTLA_DATA_SUBJECTS_CONTRACT_H

#include "base/json/value.h"

#define PROPERTY_VERSION "confluent:version"

enum contract_part { CONTRACT_METADATA, CONTRACT_RULES };

/* The limit for an arena that holds such a text as a tree. The text has been bounded before. */
enum { CONTRACT_TREE_MAX = 1 << 30 };

/* Jackson takes any scalar for a string. A real gets so many significant digits, and a string ends at its
 * first NUL. NULL: x is null, an array or an object. */
const char *contract_scalar_text(const struct jvalue *x, int digits, struct arena *memory);
/* Brings what a client has sent into that form. false also: it has the wrong shape. */
bool contract_read(enum contract_part part, const struct jvalue *x, struct arena *memory, const char **out);
/* NULL: the text is, or is no JSON, or the arena is full. */
const struct jvalue *contract_load(const char *text, struct arena *memory);
/* `over` wins: by name among tags, properties and rules. */
bool contract_merge(enum contract_part part, const char **under, const char *over, struct arena *memory);
/* NULL: it is not set. */
const char *contract_property(const struct jvalue *metadata, const char *name);
/* *metadata is not NULL afterwards. value NULL removes the property. */
bool contract_set_property(const char **metadata, const char *name, const char *value, struct arena *memory);
/* What is wrong with a rule set, or NULL; *name is then the rule's, or "". */
const char *contract_check_rules(const struct jvalue *rules, const char **name);
/* names: an array, or NULL. */
bool contract_remove_rules(const char **rules, const struct jvalue *names, struct arena *memory);
bool contract_has_rule_of_type(const char *rules, const char *type);
/* Appends what a guid covers of it. */
void contract_digest_input(const char *text, struct strbuf *out);

#endif
