#include "services/connect/connectors/objects/target.h"

#include "base/container_of.h"
#include "base/io/fs/file_modes.h"
#include "base/io/objects/credentials.h"
#include "base/mem.h"
#include "services/connect/connectors/objects/machine_keys.h"

enum { SENTENCE_MAX = 8192 };

static bool wait_for_store(struct object_retry *retry, const char *cause, int least_ms) {
    struct object_target *target = container_of(retry, struct object_target, retry);
    struct connect_task *task = target->task;
    struct connect_error error;
    connect_fail(&error, OE_AGAIN, "%s", cause);
    return target->outbound.client ? outbound_wait(&target->outbound, &error, least_ms)
                                   : task->wait(task, &error, least_ms);
}

static bool allows_file(struct folder_guard *guard, int fd, struct strbuf *why) {
    const struct object_target *target = container_of(guard, struct object_target, folder_guard);
    struct connect_error error;
    if (!connect_guard_file(target->task->guards, fd, &error)) return true;

    strbuf_adds(why, error.message);
    return false;
}

static int open_folder(struct object_target *target, struct connect_error *error) {
    const char *path = target->settings.directory;
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    int err = folder_store_open(fs_real_for_exports(), path, &target->folder_guard, &target->retry,
                                &target->store, &why);
    if (err) connect_fail(error, err, "%s", strbuf_str(&why));
    strbuf_free(&why);
    return err;
}

static int open_s3(struct object_target *target, const struct connect_config *config,
                   struct connect_error *error) {
    struct s3_settings *settings = &target->settings.s3;
    struct connect_task *task = target->task;
    bool uses_machine_keys = !settings->key_id;
    const char *faulty_key;
    if (uses_machine_keys &&
        machine_keys_admit(&target->settings, config, task->guards, &target->machine, &faulty_key, error))
        return OE_INVALID;

    char *url = s3_bucket_url(settings);
    int err = outbound_open(&target->outbound, task, config, url, error);
    free(url);

    if (!err && settings->role.arn) {
        url = s3_sts_url(settings->sts_endpoint, settings->region, settings->addressing);
        err = outbound_open(&target->sts, task, config, url, error);
        free(url);
    }
    if (err) return err;

    if (uses_machine_keys)
        settings->credentials = credentials_create(&target->machine, false, &task->is_stopping);
    target->reader_url = xasprintf("s3://%s", settings->bucket);
    target->store = s3_store_open(settings, target->outbound.client, target->sts.client, &target->retry);
    return 0;
}

static int open_cloud(struct object_target *target, const struct connect_config *config,
                      struct connect_error *error) {
    const struct object_sink_settings *settings = &target->settings;
    struct connect_task *task = target->task;
    struct cloud_account account;
    const char *faulty_key;

    int err = cloud_keys_admit(&settings->cloud, settings->prefix, config, task->guards, &account,
                               &faulty_key, error);
    if (!err) err = outbound_open(&target->outbound, task, config, account.endpoint, error);
    if (!err) {
        struct cloud_connector connector = {target->outbound.client, &target->retry, &task->is_stopping,
                                            settings->s3.timeout_ms};
        target->reader_url = cloud_reader_url(&account, settings->cloud.bucket);
        target->store = cloud_store_open(&account, settings->cloud.bucket, &connector);
    }
    cloud_account_free(&account);
    return err;
}

int object_target_open(struct object_target *target, struct connect_task *task,
                       const struct connect_config *config, const struct object_sink_settings *settings,
                       struct connect_error *error) {
    *target = (struct object_target){
        .task = task, .settings = *settings, .retry = {wait_for_store}, .folder_guard = {allows_file}};
    if (settings->directory) return open_folder(target, error);
    return settings->cloud.bucket ? open_cloud(target, config, error) : open_s3(target, config, error);
}

void object_target_close(struct object_target *target) {
    object_store_close(target->store);
    outbound_close(&target->outbound);
    outbound_close(&target->sts);
    aws_settings_free(&target->machine);
    free(target->reader_url);
}
