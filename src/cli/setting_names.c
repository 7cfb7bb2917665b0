#include "cli/setting_names.h"

#include "base/log.h"
#include "kafka/config/config.h"
#include "kafka/config/own.h"

static const char *const quotas[] = {"producer_byte_rate",       "consumer_byte_rate",
                                     "request_percentage",       "controller_mutation_rate",
                                     "connection_creation_rate", NULL};

/* NULL after the last one. */
static const char *name_at(enum setting_owner owner, int i) {
    switch (owner) {
    case SETTING_OF_BROKER:
        if (i < CFG_COUNT) return config_def((enum cfg_id)i)->name;
        return i - CFG_COUNT < OWN_COUNT ? own_def((enum own_id)(i - CFG_COUNT))->name : NULL;
    case SETTING_OF_TOPIC: return i < TCFG_COUNT ? topic_config_def((enum tcfg_id)i)->name : NULL;
    case SETTING_OF_GROUP: return i < GCFG_COUNT ? group_config_def((enum gcfg_id)i)->name : NULL;
    case SETTING_OF_SUBSCRIPTION: return i < MCFG_COUNT ? client_metrics_def((enum mcfg_id)i)->name : NULL;
    case SETTING_OF_LOGGERS: return i < log_loggers() ? log_logger_name(i) : NULL;
    default: return quotas[i];
    }
}

struct suggestion setting_look_up(enum setting_owner owner, const char *name) {
    bool is_brokers = owner == SETTING_OF_BROKER;
    const char *base = is_brokers ? config_listener_base(name) : NULL, *known;
    struct suggestion nearest = suggest_for_name(base ? base : name);
    nearest.is_known = is_brokers && own_find(name) >= 0;
    for (int i = 0; (known = name_at(owner, i)); i++) suggest_try(&nearest, known);

    /* Many settings have one name for a topic, and another for the broker. */
    int of_topic = is_brokers && !nearest.is_known ? topic_config_find(name) : -1;
    const struct config_def *def = of_topic >= 0 ? topic_config_def((enum tcfg_id)of_topic) : NULL;
    if (def && def->same_n) nearest.best = config_def(def->same[0].id)->name;
    return nearest;
}

bool setting_has_choices(const char *name) {
    int id = config_find(name);
    if (id >= 0) return config_def((enum cfg_id)id)->choices != NULL;

    id = topic_config_find(name);
    return id >= 0 && topic_config_def((enum tcfg_id)id)->choices;
}
