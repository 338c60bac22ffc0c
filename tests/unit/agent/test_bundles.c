/* Services of groups: loaded from bundles, and rendered from layers of keys. */
#include "unit.h"

#include <errno.h>

#include "service_inputs.h"
#include "service_render.h"
#include "services_config.h"
#include "sieve.h"
#include "splitmix.h"

#define FILE_A "[file a]\nsrc = a\ndest = /nowhere/a\n"
#define _cleanup_config_ _cleanup_(services_config_deinit)

static const char *const groups[] = {"eu", "web"};
static const struct host_facts h1 = {
    .name = "h1", .address = "10.0.0.1", .labels = "zone=a,rack=", .groups = groups, .n_groups = 2};

static struct services_config load_for(
    struct host_facts host, const char *conf, const char *a, const char *part)
{
    const struct config_text files[] = {{"conf.d/s.conf", bytes_str(conf)},
        {"templates/a", bytes_str(a)}, {"templates/sub/part", bytes_str(part)}};
    const struct config_bundle bundle = {"web", files, .n = ARRAY_SIZE(files)};
    struct services_config c;

    assert_int_equal(
        services_config_load(
            &(struct config_sources){
                .host = host, .bundles = &bundle, .n_bundles = 1, .is_elsewhere = true},
            &c, NULL),
        0);
    return c;
}

/* keys: "/a=1 /b=2". Returns all files, or the error; the caller's. */
static char *render(const char *conf, const char *a, const char *part, const char *keys)
{
    _cleanup_config_ struct services_config c = load_for(h1, conf, a, part);
    _cleanup_(rendered_deinit) struct rendered r = {0};
    _cleanup_inputs_ struct inputs *all = inputs_new(NULL);
    struct strbuf out = {0};
    _cleanup_err_ struct err e = {0};
    struct mirror *m;

    if (c.n_faults > 0) {
        return xstrdup(c.faults[0].text);
    }
    for (struct bytes rest = bytes_str(keys); rest.len > 0;) {
        struct bytes value = bytes_cut(&rest, ' '), key = bytes_cut(&value, '=');

        inputs_add(all, (struct input){.key = key, .value = value, .mod_revision = 1});
    }
    inputs_sort(all);
    m = service_mirror(c.services[0], all);
    (void)service_render(c.services[0], (struct render_source){.m = m}, NULL, &r, &e);
    for (size_t i = 0; i < r.n; i++) {
        strbuf_append_bytes(&out, strbuf_bytes(&r.files[i].contents));
    }
    (void)mirror_free(m);
    return e.text != NULL ? xstrdup(e.text) : strbuf_take_cstr(&out);
}

static void expect(char *text_consume, const char *wanted)
{
    assert_string_equal(text_consume, wanted);
    free(text_consume);
}

static void expect_part(char *text_consume, const char *part)
{
    if (strstr(text_consume, part) == NULL) {
        fail_msg("'%s' lacks '%s'", text_consume, part);
    }
    free(text_consume);
}

TEST(bundles, first_layer_with_a_key_wins_for_any_keys)
{
    static const char *const layers[] = {"/_host/h1", "/_group/eu", "/_group/web", ""};
    static const char *const names[] = {"/a-b/x", "/a/w", "/a/x", "/a/y", "/b/hidden", "/c/x"};

    for (uint64_t seed = 1; seed <= 200; seed++) {
        _cleanup_strbuf_ struct strbuf keys = {0}, wanted = {0};
        uint64_t bits = splitmix_mix(seed) & splitmix_mix(seed + 1000);

        for (size_t k = 0; k < ARRAY_SIZE(names); k++) {
            bool is_hidden = names[k][1] == 'b';

            for (size_t i = 0; i < ARRAY_SIZE(layers); i++, bits >>= 1) {
                if ((bits & 1) != 0) {
                    strbuf_printf(&keys, "%s%s=%zu ", layers[i], names[k], i);
                    strbuf_printf(&wanted, is_hidden ? "%.0s" : "%s%zu%zu", names[k], i, i);
                    is_hidden = true;
                }
            }
        }
        expect(render(FILE_A "keys = /a, /a-b, /c\n",
                   "{{range gets \"/*/*\"}}{{.Key}}{{.Value}}{{getv .Key}}{{end}}", "",
                   strbuf_cstr(&keys)),
            strbuf_cstr(&wanted));
    }
}

TEST(bundles, sets_and_minimums_count_a_setting_once)
{
    static const char conf[] = "[service]\nmin_keys = /v 3\n[files v]\nsrc = a\neach = /v\n"
                               "dest = /nowhere/{{.host}}/{{.name}}\n";

    expect(render(conf, "{{.name}}{{getv .key}} ", "",
               "/v/a=1 /v/a-b=2 /v/a/x=0 /_group/eu/v/a=3 /_host/h1/v/c=4"),
        "a3 a-b2 c4 ");
    expect_part(
        render(conf, "", "", "/v/a=1 /_group/eu/v/a=3 /_host/h1/v/a=4"), "keys below /v: 1,");
}

TEST(bundles, templates_know_their_host)
{
    expect(
        render(FILE_A "owner = nobody-here\nkeys = /c/{{ .host }}.pem\n",
            "{{hostname}} {{hostAddress}} {{hostLabels}} {{hostLabel \"x\" \"-\"}} {{hostGroups}} "
            "{{inGroup \"eu\"}} {{include \"sub/part\"}}",
            "{{getv (print \"/c/\" .host \".pem\")}}", "/c/h1.pem=own"),
        "h1 10.0.0.1 map[rack: zone:a] - [eu web] true own");
}

TEST(bundles, mistakes_have_their_place)
{
    static const struct {
        const char *conf, *a, *part, *message;
    } cases[] = {
        {FILE_A "keys = /\n", "", "", "web/conf.d/s.conf:1: a service of a group may not name"},
        {FILE_A "prefix = /_host\nkeys = /h2\n", "", "", "may not name the key /_host/h2"},
        {FILE_A "keys = _group\n", "", "", "may not name the key /_group"},
        {FILE_A, "{{include \"sub/part\"}}", "{{ls \"/a\"}}",
            "s.conf:1: the section [file a] has neither"},
        {"[file a]\nsrc = ../../../etc/passwd\ndest = /a\n", "", "", "the group has no file"},
        {FILE_A, "\n{{include \"../conf.d/s.conf\"}}", "",
            "web/templates/a:2: include takes a path"},
        {FILE_A, "{{include \"sub/part\"}}", "{{include \"a\"}}", "a includes itself"},
        {FILE_A, "{{include hostname}}", "", "the name of a file in quotes"},
        {FILE_A, "{{include \"sub/part\"}}", "\n\n{{atoi \"x\"}}",
            "web/templates/sub/part:3:3: in {{atoi"},
        {FILE_A "dialect = consul-template\ndelimiters = [[ ]]\n", "{{\n[[secret \"a\"]]", "",
            "a:2: the function secret is not supported"},
        {FILE_A "delimiters = <<\n", "", "", "s.conf:4: delimiters are two words"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        expect_part(render(cases[i].conf, cases[i].a, cases[i].part, ""), cases[i].message);
    }
}

static int64_t definition(struct host_facts host, const char *reload, const char *part)
{
    _cleanup_free_ char *conf =
        xasprintf("[service]\nreload = %s {{.host}}\n" FILE_A "keys = /a, /b/{{.host}}\n", reload);
    _cleanup_config_ struct services_config c =
        load_for(host, conf, "{{include \"sub/part\"}}", part);

    expect_part(service_group(c.services[0]), "/_group/web/s@");
    return service_definition(c.services[0]);
}

TEST(bundles, rollout_is_of_the_definition_as_written)
{
    const struct host_facts other = {.name = "a", .groups = &groups[1], .n_groups = 1};

    assert_true(definition(h1, "r", "x") == definition(other, "r", "x"));
    assert_true(definition(h1, "r", "x") != definition(h1, "q", "x"));
    assert_true(definition(h1, "r", "x") != definition(h1, "r", "y"));
}

TEST(bundles, two_groups_share_neither_a_name_nor_a_file)
{
    const struct config_text files[] = {{"templates/a", {0}}, {"conf.d/s.conf", BYTES_INIT(FILE_A)},
        {"conf.d/t.conf", BYTES_INIT(FILE_A)}};
    const struct config_bundle bundles[] = {{"eu", files, .n = 2}, {"web", files, .n = 3}};
    _cleanup_config_ struct services_config c = {0};

    assert_int_equal(
        services_config_load(
            &(struct config_sources){.host = h1, .bundles = bundles, .n_bundles = 2}, &c, NULL),
        0);
    assert_int_equal(c.n, 1);
    assert_int_equal(c.n_faults, 2);
    expect_part(xstrdup(c.faults[0].text), "web/conf.d/s.conf: the group eu has a service");
    expect_part(xstrdup(c.faults[1].text), "belongs to the service s of the group eu");
}

TEST(bundles, sieve_leaves_out_exactly_the_bad_members)
{
    enum { N = 7, ALL = (1 << N) - 1 };
    const struct service_file set = {.skips_failed = true};

    for (unsigned bad = 0; bad <= ALL; bad++) {
        _cleanup_(rendered_deinit) struct rendered r = {0};
        _cleanup_(change_deinit) struct change c = {.n_changed = N};
        _cleanup_(sieve_deinit) struct sieve s = {0};
        enum sieve_step step;
        unsigned tried = ALL;

        for (size_t i = 0; i < N; i++) {
            LIST_ADD(r.files, r.n) =
                (struct rendered_file){.file = &set, .member = xasprintf("%zu", i)};
            LIST_ADD(c.files, c.n) =
                (struct change_file){.dest = r.files[i].member, .kind = CHANGE_CREATE};
        }
        while (
            (step = sieve_step(&s, &c, &r, (tried & bad) != 0 ? "failed" : NULL)) == SIEVE_AGAIN) {
            tried = 0;
            for (size_t i = 0; i < s.trial.n; i++) {
                tried |= 1U << (s.trial.files[i].dest[0] - '0');
            }
        }
        assert_int_equal(step, bad == ALL ? SIEVE_FAILED : SIEVE_PASSED);
        for (size_t i = 0; i < N && bad != ALL; i++) {
            assert_int_equal(c.files[i].kind == CHANGE_NONE, bad >> i & 1);
        }
    }
}

/* An earlier release may have stored such a service, so the agent takes it. */
TEST(bundles, copies_of_any_sum_load_and_share_their_bytes)
{
    enum { COPIES = 100, BYTES = 1 << 20 };
    _cleanup_free_ char *large = xcalloc(1, BYTES);
    _cleanup_strbuf_ struct strbuf conf = {0};
    _cleanup_config_ struct services_config c = {0};
    struct config_text files[] = {{"conf.d/s.conf", {0}}, {"files/large", bytes_make(large, BYTES)},
        {"files/small", BYTES_LITERAL("small")}};
    const struct config_bundle bundle = {"web", files, .n = ARRAY_SIZE(files)};
    const struct config_sources from = {
        .host = h1, .bundles = &bundle, .n_bundles = 1, .is_elsewhere = true};

    for (int i = 0; i <= COPIES; i++) {
        strbuf_printf(&conf, "[file f%d]\ncopy = %s\ndest = /nowhere/%d\n", i,
            i < COPIES ? "large" : "small", i);
    }
    files[0].text = strbuf_bytes(&conf);
    assert_int_equal(services_config_load(&from, &c, NULL), 0);
    assert_int_equal(c.n, 1);
    assert_int_equal(c.services[0]->files[0].copy->len, BYTES);
    assert_ptr_equal(c.services[0]->files[0].copy, c.services[0]->files[COPIES - 1].copy);
    assert_true(bytes_is(buf_bytes(c.services[0]->files[COPIES].copy), "small"));
}

TEST_MAIN(UNIT(bundles, copies_of_any_sum_load_and_share_their_bytes),
    UNIT(bundles, first_layer_with_a_key_wins_for_any_keys),
    UNIT(bundles, sets_and_minimums_count_a_setting_once), UNIT(bundles, templates_know_their_host),
    UNIT(bundles, mistakes_have_their_place),
    UNIT(bundles, rollout_is_of_the_definition_as_written),
    UNIT(bundles, two_groups_share_neither_a_name_nor_a_file),
    UNIT(bundles, sieve_leaves_out_exactly_the_bad_members))
