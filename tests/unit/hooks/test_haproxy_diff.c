#include "unit.h"

#include "haproxy_diff.h"
#include "haproxy_entries.h"
#include "splitmix.h"

#define A " server a 10.0.0.1:80 check\n"
#define B " server b 10.0.0.2:80\n"
#define APP "backend app\n"

static char *describe(const char *from, const char *to)
{
    _cleanup_(haproxy_config_deinit) struct haproxy_config before =
        haproxy_config_parse(bytes_str(from));
    _cleanup_(haproxy_config_deinit) struct haproxy_config after =
        haproxy_config_parse(bytes_str(to));
    struct haproxy_diff d = {0};
    struct strbuf text = {0};

    if (!haproxy_diff_add(&d, &before, &after)) {
        strbuf_append_str(&text, d.obstacle != NULL ? d.obstacle : "reload");
        d.n = 0;
    }
    for (size_t i = 0; i < d.n; i++) {
        strbuf_printf(&text, "%c%s", "=+>-"[d.steps[i].verb], d.steps[i].server->name);
    }
    free(d.steps);
    return strbuf_take_cstr(&text);
}

TEST(haproxy_diff, only_plain_servers_need_no_reload)
{
    static const char *const rows[][3] = {
        {APP A, APP "# two\n\n" A B, "=app/a+app/b"},
        {APP A B, APP " server b [::1]:81 # moved\r\n", ">app/b-app/a"},
        {APP A B, APP B A, "reload"},
        {APP B, APP B B, "reload"},
        {APP B, APP " server b 10.0.0.2:80 weight 2\n", "reload"},
        {APP, APP " server b example.org:80\n", "reload"},
        {APP, APP " server b 10.0.0.2:+1\n", "reload"},
        {APP, APP " server b 10.0.0.2:80 cookie a;quit\n", "reload"},
        {APP "peers p\n", APP "peers p\n" B, "reload"},
        {APP ".if 0\n.endif\n", APP ".if 0\n" B ".endif\n", "reload"},
        {APP B " default-server ssl\n", APP " default-server ssl\n" B, "reload"},
        {APP " default-server ssl\n", APP " default-server ssl\n" B, "default-server"},
        {APP " default-server ssl\n" B, APP " default-server ssl\n", "-app/b"},
        {APP " hash-type consistent\n" B, APP " hash-type consistent\n", "hash-type without ids"},
        {APP " hash-type x\n", APP " hash-type x\n server b 10.0.0.2:80 id 7\n", "+app/b"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_free_ char *found = describe(rows[i][0], rows[i][1]);

        assert_string_equal(found, rows[i][2]);
    }
}

TEST(haproxy_diff, any_text_stays_a_single_word)
{
    static const char alphabet[] = "ab \t;<\\\n#";
    uint64_t seed = 1;

    for (int round = 0; round < 5000; round++) {
        _cleanup_strbuf_ struct strbuf text = {0}, word = {0}, read = {0};

        for (uint64_t n = 1 + splitmix_next(&seed) % 8; n > 0; n--) {
            strbuf_append_char(&text, alphabet[splitmix_next(&seed) % strlen(alphabet)]);
        }
        if (!haproxy_append_word(&word, strbuf_bytes(&text))) {
            assert_non_null(strchr(strbuf_cstr(&text), '\n'));
            continue;
        }
        for (size_t i = 1; i < word.len; i++) {
            assert_null(strchr(" \t;<\n", word.data[i]));
            i += word.data[i] == '\\';
            strbuf_append_char(&read, (char)word.data[i]);
        }
        assert_string_equal(strbuf_cstr(&read), strbuf_cstr(&text));
    }
}

TEST_MAIN(UNIT(haproxy_diff, only_plain_servers_need_no_reload),
    UNIT(haproxy_diff, any_text_stays_a_single_word))
