#include "unit.h"

#include <errno.h>

#include "buf.h"
#include "etcd_file.h"

enum { SEEDS = 300, FORMS = 3 };

static const struct {
    enum option_id id;
    const char *value, *forms[FORMS];
} pairs[] = {
    {OPT_DATA_DIR, "/srv/a, b",
        {"data-dir: /srv/a, b", "data-dir: \"/srv/a, b\" # x = 1", "'Data-Dir' : '/srv/a, b'"}},
    {OPT_NAME, "no", {"name: no", "name: 'no'", "name:\n  no"}},
    {OPT_INITIAL_CLUSTER, "a=http://a:1,b=http://b:1",
        {"initial-cluster: a=http://a:1,b=http://b:1",
            "initial-cluster: >\n  a=http://a:1,\n  b=http://b:1",
            "initial-cluster:\n- a=http://a:1\n- b=http://b:1"}},
    {OPT_CLIENT_CERT_AUTH, "yes",
        {"client-transport-security:\n  client-cert-auth: true",
            "client-transport-security: {client-cert-auth: On}", "client-cert-auth: YES"}},
    {OPT_PEER_CERT_ALLOWED_CN, "a,b",
        {"peer-transport-security:\n    allowed-cn: [a, b]",
            "peer-transport-security:\n allowed-cn:\n - a\n - b", "peer-cert-allowed-cn: a, b"}},
    {OPT_WATCH_PROGRESS_NOTIFY_INTERVAL, "5000",
        {"watch-progress-notify-interval: 5000000000", "watch-progress-notify-interval: 5000",
            "experimental-watch-progress-notify-interval: 5000000000"}},
    {OPT_TLS_MIN_VERSION, "TLS1.3",
        {"tls-min-version: TLS1.3", "tls-min-version: 'TLS1.3'", "tls-min-version: tls1.3"}},
    {OPT_LOG_LEVEL, "info", {"log-level:", "log-level: ~", "log-level: ''"}},
};

static size_t pick(unsigned *seed, size_t n)
{
    return (size_t)rand_r(seed) % n;
}

static void save(const char *text, unsigned *seed, struct strbuf *out)
{
    static const char *const marks[FORMS] = {"", "\xef\xbb\xbf", "\xff\xfe"};
    size_t mark = pick(seed, FORMS);
    size_t width = mark == 2 ? 2 : 1;
    bool has_cr = pick(seed, 2) == 0;

    strbuf_append_str(out, marks[mark]);
    for (; *text != '\0'; text++) {
        strbuf_append(out, "\r", has_cr && *text == '\n' ? width : 0);
        strbuf_append(out, (char[2]){*text}, width);
    }
}

TEST(etcd_file, each_saved_form_gives_the_same_options)
{
    for (unsigned run = 0; run < SEEDS; run++) {
        _cleanup_(options_deinit) struct options o = {.program = FOR_BOTH};
        _cleanup_strbuf_ struct strbuf text = {0};
        _cleanup_strbuf_ struct strbuf saved = {0};
        unsigned seed = run;
        const char *path = pick(&seed, 2) == 0 ? "etcd.yml" : "config";

        strbuf_append_str(&text, pick(&seed, 2) == 0 ? "---\n" : "");
        for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
            strbuf_append_str(
                &text, pairs[(run + i) % ARRAY_SIZE(pairs)].forms[pick(&seed, FORMS)]);
            strbuf_append_str(&text, pick(&seed, 2) == 0 ? "\n" : "  \n\n# a = b; c\n");
        }
        save(strbuf_cstr(&text), &seed, &saved);
        assert_int_equal(etcd_file_read(&o, path, strbuf_bytes(&saved), NULL), 0);
        for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
            assert_string_equal(option_string(&o, pairs[i].id), pairs[i].value);
        }
    }
}

static void assert_refused(const char *text, const char *message)
{
    _cleanup_(options_deinit) struct options o = {.program = FOR_BOTH};
    _cleanup_err_ struct err e = {0};

    assert_int_equal(etcd_file_read(&o, "e.yml", bytes_str(text), &e), -EINVAL);
    assert_memory_equal(e.text, message, strlen(message));
}

TEST(etcd_file, a_mistake_names_its_place)
{
    assert_refused("name: a\nnmae: b\n", "e.yml:2: nmae: unknown key");
    assert_refused("name: a\nname: b\n", "e.yml:1: name is set twice");
    assert_refused("data-dir: [a, b]\n", "e.yml:1: data-dir: write a single value");
    assert_refused("name: a\n b: c\n", "e.yml:2: ");
    assert_refused("discovery-srv: a\n", "e.yml:1: discovery-srv: list the members");
    assert_refused("auto-tls: no\npeer-transport-security:\n  auto-tls: 7\n", "e.yml:3: peer-");
}

TEST(etcd_file, limits_come_first)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    for (int i = 0; i <= ETCD_FILE_VALUES_MAX; i++) {
        strbuf_printf(&text, "k%d: 1\n", i);
    }
    assert_refused(strbuf_cstr(&text), "e.yml has more than 512 values");
    strbuf_printf(&text, "%*s", ETCD_FILE_BYTES_MAX, "");
    assert_refused(strbuf_cstr(&text), "e.yml has more than 65536 bytes");
}

TEST(etcd_file, ini_with_colons_stays_ini)
{
    static const char *const texts[] = {"name = a\n", "name: a ; b\n", "name:a\n",
        "host-whitelist: *\n", "name: a\nname: b\n", "name: a\nuser = b: c\n"};
    struct options o = {.program = FOR_BOTH};

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        assert_int_equal(etcd_file_read(&o, "a.conf", bytes_str(texts[i]), NULL), ETCD_FILE_IS_INI);
    }
}

TEST_MAIN(UNIT(etcd_file, each_saved_form_gives_the_same_options),
    UNIT(etcd_file, a_mistake_names_its_place), UNIT(etcd_file, limits_come_first),
    UNIT(etcd_file, ini_with_colons_stays_ini))
