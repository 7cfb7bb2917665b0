#include "client/service_copy/renamed.h"

#include "client/service_copy/store.h"
#include "kafka/link/state.h"
#include "kafka/security/own_names.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const char *default_name(int i) { return state_topics[STATE_CONNECT_CONFIGS + i].name; }

/* The names may come from another cluster, and must not lead to the state of anything else. */
static bool are_usable(const char *const names[CONNECT_TOPICS]) {
    for (int i = 0; i < CONNECT_TOPICS; i++) {
        struct kstr name = kstr_of(names[i]);
        struct own_name own;
        if (name.len <= 0 || name.len >= SERVICE_TOPIC_NAME_SIZE || name.s[strspn(name.s, NAME_CHARACTERS)])
            return false;
        if (own_name_find(ACL_TOPIC, name, &own) && own.keeper != KEEPER_SERVICE) return false;
        if (state_topic_find(name) && !kstr_is(name, default_name(i))) return false;
    }
    return true;
}

static int count_existing(const struct service_cluster *cluster, const char *const names[CONNECT_TOPICS]) {
    int n = 0;
    for (int i = 0; i < CONNECT_TOPICS; i++) n += service_cluster_topic(cluster, names[i]) != NULL;
    return n;
}

static bool are_in_use(const struct service_cluster *cluster, const char *const names[CONNECT_TOPICS]) {
    for (int i = 0; i < CONNECT_TOPICS; i++)
        if (strcmp(names[i], cluster->connect_topics[i]) != 0) return false;
    return true;
}

/* A dot may be escaped or not. */
static bool spells_name(const char *alternative, struct kstr name) {
    for (int32_t i = 0; i < name.len; i++, alternative++) {
        if (*alternative == '\\' && name.s[i] == '.') alternative++;
        if (!*alternative || *alternative != name.s[i]) return false;
    }
    return !*alternative || *alternative == '|';
}

bool renamed_is_listed(const char *pattern, struct kstr name) {
    for (const char *at = pattern; at && *at; at++)
        if ((at == pattern || at[-1] == '|') && spells_name(at, name)) return true;
    return false;
}

/* ---- reading notes ---- */

/* false: the entry is no note, or does not count (rule 2). */
static bool read_note(struct service_cluster *cluster, const struct state_entry *entry,
                      const char *names[CONNECT_TOPICS]) {
    const char *configs = state_entry_name(entry, STORE_WORKERS "/");
    const char *comma = configs ? strchr(entry->value.s, ',') : NULL;
    if (!comma) return false;

    names[0] = admin_cstr(&cluster->admin, kstr_of(configs));
    names[1] = admin_cstr(&cluster->admin, (struct kstr){entry->value.s, (int32_t)(comma - entry->value.s)});
    names[2] = admin_cstr(&cluster->admin, kstr_of(comma + 1));
    return are_usable(names) && count_existing(cluster, names);
}

bool renamed_choose(struct service_cluster *cluster, const struct state_table *store,
                    const char *names[CONNECT_TOPICS]) {
    if (count_existing(cluster, names) == CONNECT_TOPICS) return false;

    /* Workers may have renamed only the other two. */
    const struct service_topic *configs = service_cluster_topic(cluster, names[0]);
    int64_t newest = -1;
    hashmap_each (const struct state_entry, entry, &store->entries) {
        const char *noted[CONNECT_TOPICS];
        if (entry->offset < newest || !read_note(cluster, entry, noted)) continue;
        if (configs && strcmp(noted[0], configs->name) != 0) continue;

        newest = entry->offset;
        memcpy(names, noted, sizeof noted);
    }
    return newest >= 0;
}

void renamed_warn_of_others(struct service_cluster *cluster, const struct state_table *store) {
    hashmap_each (const struct state_entry, entry, &store->entries) {
        const char *noted[CONNECT_TOPICS];
        if (!read_note(cluster, entry, noted) || !strcmp(noted[0], cluster->connect_topics[0])) continue;

        service_cluster_warn(
            cluster,
            "only the connectors in '%s' are copied as connectors. Other workers keep theirs in "
            "'%s', and any copy of that topic has their passwords",
            cluster->connect_topics[0], noted[0]);
    }
}

/* ---- writing a note ---- */

struct note {
    const char *key, *value;
};

static bool decide_note(void *context, const struct state_table *table, struct state_batch *batch) {
    const struct note *note = context;
    const struct state_entry *entry = state_table_get(table, "", note->key);
    if (!entry || !kstr_is(entry->value, note->value)) service_batch_add_text(batch, note->key, note->value);
    return true;
}

/* Returns a status. */
static int write_note(struct service_cluster *cluster, const char *const names[CONNECT_TOPICS]) {
    struct service_rights rights;
    int32_t needed = SERVICE_CHANGES | (service_cluster_topic(cluster, SERVICES_TOPIC) ? 0 : 1 << ACL_CREATE);
    if (service_cluster_ask_rights(cluster, SERVICES_TOPIC, &rights)) return ADMIN_FAILED;
    if ((rights.operations & needed) != needed)
        return admin_fail(
            &cluster->admin,
            "give the nodes the same settings for the connectors' topics, or run: ottla acl add "
            "%s read,write,create topic " SERVICES_TOPIC,
            cluster->user);

    struct service_list texts;
    services_init(&texts);
    struct note note = {services_printf(&texts, STORE_WORKERS "/%s", names[0]),
                        services_printf(&texts, "%s,%s", names[1], names[2])};
    int status = service_cluster_change(cluster, STATE_SERVICES, decide_note, &note);
    services_free(&texts);
    return status;
}

bool renamed_announce(struct admin *admin, const char *const names[CONNECT_TOPICS],
                      struct state_message *problem) {
    struct service_cluster cluster;
    service_cluster_init(&cluster, admin->client, admin->timeout_ms, NULL);

    /* It begins with the default names, so workers that have those send nothing. */
    int status = are_in_use(&cluster, names) ? 0 : service_cluster_survey(&cluster);
    if (!status && !are_in_use(&cluster, names)) status = write_note(&cluster, names);
    if (status)
        state_say(problem, 0, "backups and links may not carry the connectors in %s: %s", names[0],
                  cluster.problem.text);

    service_cluster_free(&cluster);
    return !status;
}

/* ---- in the target of a copy ---- */

static bool has_own_names(const struct service_cluster *cluster) {
    for (int i = 0; i < CONNECT_TOPICS; i++)
        if (cluster->given_topics[i] || strcmp(cluster->connect_topics[i], default_name(i)) != 0) return true;
    return service_cluster_topic(cluster, default_name(0));
}

/* A link that is older than the note has mirrored the topics. Any other one belongs to somebody else. */
static bool are_free(const struct service_cluster *cluster, const char *const names[CONNECT_TOPICS]) {
    for (int i = 0; i < CONNECT_TOPICS; i++) {
        const struct service_topic *topic = service_cluster_topic(cluster, names[i]);
        if (topic &&
            (!topic->described->partitions_n || era_of(topic->described->partitions->leader_epoch) <= 0))
            return false;
    }
    return true;
}

int renamed_adopt(struct service_cluster *cluster, const char *const names[CONNECT_TOPICS], bool dry_run) {
    if (cluster->are_notes_unread) return ADMIN_FAILED;

    if (!has_own_names(cluster) && are_usable(names) && are_free(cluster, names)) {
        service_cluster_keep_names(cluster, names);
        if (!dry_run && write_note(cluster, names))
            service_cluster_warn(cluster, "the names of the connectors' topics are not noted here: %s",
                                 cluster->problem.text);
    }

    service_cluster_warn(
        cluster,
        "a separate `ottla web` ran the connectors at the source. Here they need workers that "
        "use the topics %s, %s and %s",
        cluster->connect_topics[0], cluster->connect_topics[1], cluster->connect_topics[2]);
    return 0;
}
