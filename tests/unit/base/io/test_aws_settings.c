/* From the environment and a config file to the URLs of a bucket and of STS. Nothing is sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/io/objects/aws_settings.h"
#include "base/io/objects/credential_process.h"
#include "base/mem.h"

#define AMAZON "https://lake.s3.us-east-1.amazonaws.com"
#define AMAZON_STS "https://sts.us-east-1.amazonaws.com"
#define SERVICES "services = own\n[services own]\ns3 =\n  endpoint_url = http://s3\n"

static const struct story {
    const char *config;
    const char *url; /* the bucket's URL; or the text of the error, if there is no sts_url */
    const char *sts_url;
    const char *variable, *value;
    const char *bucket; /* NULL: "lake" */
} stories[] = {
    {"", AMAZON, AMAZON_STS},
    {"\xef\xbb\xbf[ default ] ; mine\r\n# region = no\r\n\tREGION=cn-north-1 # Beijing\r\n",
     "https://lake.s3.cn-north-1.amazonaws.com.cn", "https://sts.cn-north-1.amazonaws.com.cn"},
    {"region = no\n[b]\nregion = no\n[profile \"b\"]\nregion = r\n", "https://lake.s3.r.amazonaws.com",
     "https://sts.r.amazonaws.com", "AWS_DEFAULT_PROFILE", "b"},

    /* A nested key belongs to its parent, until the indentation ends. */
    {"[default]\ndynamodb =\n  region = no\n  endpoint_url = http://no\ns3 =\n  addressing_style = "
     "path\nregion = r\n",
     "https://s3.r.amazonaws.com/lake", "https://sts.r.amazonaws.com"},
    {"", "https://s3.us-east-1.amazonaws.com/a.b", AMAZON_STS, .bucket = "a.b"},
    {"", "https://s3.us-east-1.amazonaws.com/Old_Name", AMAZON_STS, .bucket = "Old_Name"},
    {"[default]\nuse_fips_endpoint = true\nregion = us-gov-west-1\n",
     "https://lake.s3-fips.us-gov-west-1.amazonaws.com", "https://sts.us-gov-west-1.amazonaws.com"},
    {"[default]\nuse_fips_endpoint = true\n", "https://lake.s3-fips.dualstack.us-east-1.amazonaws.com",
     "https://sts-fips.us-east-1.api.aws", "AWS_USE_DUALSTACK_ENDPOINT", "true"},
    {"[default]\nuse_fips_endpoint = true\n", AMAZON, AMAZON_STS, "AWS_USE_FIPS_ENDPOINT", "false"},

    {"[default]\nendpoint_url = http://all/\n", "http://all/lake", "http://all/"},
    {"[default]\nendpoint_url = http://all\n" SERVICES, "http://s3/lake", "http://all"},
    {"[default]\n" SERVICES, "http://set/lake", "http://set", "AWS_ENDPOINT_URL", "http://set"},
    {"[default]\nendpoint_url = http://all\n", AMAZON, AMAZON_STS, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
     "true"},
    {"[default]\nignore_configured_endpoint_urls = true\n", AMAZON, AMAZON_STS, "AWS_ENDPOINT_URL",
     "http://set"},
    {"[default]\ns3 =\n addressing_style = virtual\n" SERVICES, "http://lake.s3", AMAZON_STS},
    {"[default]\ns3 =\n addressing_style = virtual\n", "http://[::1]:9/lake", AMAZON_STS,
     "AWS_ENDPOINT_URL_S3", "http://[::1]:9"},

    {"[default]\nservices = other\n", "has no [services other]"},
    {"[default]\nendpoint_url = host:9000\n", "or the AWS profile must be http://"},
    {"[default]\nregion = a/b\n", "not the name of a region"},
    {"[default]\ns3 =\n addressing_style = dns\n", "expected path, virtual or auto"},
};

static void assert_urls(const struct story *story, const struct aws_settings *aws) {
    struct s3_settings s3 = {aws->s3_endpoint, aws->region, story->bucket ?: "lake", aws->addressing};
    char *url = s3_bucket_url(&s3), *sts_url = s3_sts_url(aws->sts_endpoint, aws->region, aws->addressing);
    assert_string_equal(url, story->url);
    assert_string_equal(sts_url, story->sts_url);
    free(sts_url);
    free(url);
}

static void settings_are_found_as_by_the_sdks(void **state) {
    for (const struct story *story = stories; story < stories + sizeof stories / sizeof *stories; story++) {
        struct aws_profiles profiles = {0};
        struct aws_settings aws;
        struct strbuf error;
        strbuf_init(&error, SIZE_MAX);
        clearenv();
        if (story->variable) setenv(story->variable, story->value, 1);
        aws_profiles_parse(&profiles, AWS_CONFIG_FILE, xstrdup(story->config), strlen(story->config));

        int err = aws_settings_read(&aws, &profiles, NULL, &error);
        assert_int_equal(!err, !!story->sts_url);
        if (err)
            assert_non_null(strstr(error.s, story->url));
        else
            assert_urls(story, &aws);

        aws_settings_free(&aws);
        aws_profiles_free(&profiles);
        strbuf_free(&error);
    }
}

static void a_command_is_split_as_by_a_shell(void **state) {
    char command[] = " a\\ b  \"c \\\" \\d\"'\\ e' '' ", unclosed[] = "a 'b";
    char **words = credential_process_split(command);
    assert_string_equal(words[0], "a b");
    assert_string_equal(words[1], "c \" \\d\\ e");
    assert_string_equal(words[2], "");
    assert_null(words[3]);
    free(words);

    assert_null(credential_process_split(unclosed));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_are_found_as_by_the_sdks),
        cmocka_unit_test(a_command_is_split_as_by_a_shell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
