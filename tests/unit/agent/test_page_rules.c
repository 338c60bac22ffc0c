#include "unit.h"

#include "argv.h"
#include "buf.h"
#include "health_option.h"
#include "page_urls.h"
#include "splitmix.h"
#include "verify_pages.h"

TEST(pages, a_wrong_url_gets_its_cause)
{
    static const char *const rows[][2] = {{"htp://a/", "not a valid URL"},
        {"http:/a", "not a valid URL"}, {"http:///a", "not a valid URL"},
        {"tcp://a:1", "not a valid URL"}, {"http://a:99999/", "not a valid URL"},
        {"http://a/ | grep ok", "'|' is not a valid URL"}, {"http://a/,http://b/", "put a blank"},
        {"http://ann:secret@a/", "has a login"}, {"http://a/ 99", "from 200 to 599"},
        {"http://a/ 2xx", "from 200 to 599"}, {"http://a/ 200 301", "a single status"},
        {"http://a/{{value \"/p\"}}", "in its host name"},
        {"http://a:{{value \"/p\"}}", "in its host name"},
        {"http://{{getv \"/p\"}}", "in its host name"}, {"http://a/{{stamp}}", "no stamp"},
        {"http://b\xc3\xbc/", "xn--"}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_err_ struct err e = {0};
        char **urls;

        assert_true(page_urls_are_meant(rows[i][0]));
        assert_true(page_urls_parse(rows[i][0], &urls, &e) < 0);
        assert_non_null(strstr(e.text, rows[i][1]));
        assert_null(strstr(e.text, "secret"));
    }
    assert_false(page_urls_are_meant("curl http://a/"));
    assert_false(page_urls_are_meant("systemd:is-active a"));
}

TEST(pages, any_spelling_of_a_list_gives_its_urls)
{
    static const char *const urls[] = {"http://www.{{ value \"/a b\" }}",
        "https://a.example:8443/x?y=1,2&z=@", "http://[::1]/; 401"};
    static const char *const quotes[] = {"", "\"", "'"}, *const gaps[] = {" ", ",\t", " ,  "};
    uint64_t seed = 1;

    for (size_t n = 1; n <= PAGE_URLS_MAX + 1; n++) {
        _cleanup_strbuf_ struct strbuf text = {0};
        char **found;

        for (size_t i = 0; i < n; i++) {
            const char *quote = quotes[splitmix_next(&seed) % 3];

            strbuf_printf(
                &text, "%s%s%s%s", quote, urls[i % 3], quote, gaps[splitmix_next(&seed) % 3]);
        }
        assert_int_equal(
            page_urls_parse(strbuf_cstr(&text), &found, NULL) == 0, n <= PAGE_URLS_MAX);
        for (size_t i = 0; found != NULL && i < n; i++) {
            assert_string_equal(found[i], urls[i % 3]);
        }
        (void)argv_free(found);
    }
}

/* A letter for each page: it is up, down, down and excused, or up with a self-signed certificate.
 */
static struct pages pages_of(const char *letters)
{
    struct pages all = {0};

    for (size_t i = 0; letters[i] != '\0'; i++) {
        struct page *p = pages_put(&all, i == 0 ? "a" : "b");

        p->checks_certificate = true;
        p->status = strchr("de", letters[i]) != NULL ? 502 : 200;
        p->is_excused = letters[i] == 'e';
        p->certificate_error = letters[i] == 's' ? xstrdup("self-signed") : NULL;
    }
    return all;
}

static void expect(const char *before, const char *now, bool ok, const char *cause)
{
    _cleanup_(pages_deinit) struct pages baseline = pages_of(before != NULL ? before : ""),
                                         answers = pages_of(now);
    const struct pages_verdict v = pages_judge((char *[]){(char[]){"a"}, (char[]){"b"}, NULL},
        &answers, before != NULL ? &baseline : NULL);

    assert_int_equal(v.ok, ok);
    assert_string_equal(v.cause != NULL ? v.cause : "", cause);
    free(v.cause);
}

TEST(pages, only_an_excused_page_may_fail)
{
    expect("uu", "ud", false, "b answers 502, and answered 200 before");
    expect("ud", "ud", false, "b answers 502, and answered 502 before");
    expect("u", "ud", false, "b answers 502");
    expect("ue", "u", true, "");
    expect("eu", "dd", false, "b answers 502, and answered 200 before; 1 more URL fails");
}

TEST(pages, a_service_is_broken_only_if_all_fail)
{
    expect(NULL, "ud", true, "b answers 502");
    expect(NULL, "dd", false, "a answers 502; 1 more URL fails");
    expect("ee", "dd", false, "a answers 502, and answered 502 before; 1 more URL fails");
}

TEST(pages, a_certificate_counts_if_it_was_valid)
{
    expect("s", "ss", true, "");
    expect("su", "ss", false,
        "b has an invalid certificate (self-signed), and had a valid one before");
}

TEST(pages, a_page_keeps_its_ipv4)
{
    for (unsigned bits = 0; bits < 4; bits++) {
        _cleanup_(pages_deinit) struct pages before = pages_of("u"), now = pages_of("u");
        const bool had_ipv4 = (bits & 1) != 0, has_same_verify = (bits & 2) != 0;
        struct pages_verdict v;

        before.items[0].lacks_ipv4 = !had_ipv4;
        now.items[0].lacks_ipv4 = true;
        now.items[0].needs_ipv4 = has_same_verify;
        v = pages_judge((char *[]){(char[]){"a"}, NULL}, &now, &before);
        assert_int_equal(v.ok, !had_ipv4 || !has_same_verify);
        free(v.cause);
    }
}

TEST(pages, a_short_wait_does_not_renew_a_hang)
{
    _cleanup_(pages_deinit) struct pages latest = {0};

    for (uint64_t now_ms = 0; now_ms < 7; now_ms++) {
        _cleanup_(pages_deinit) struct pages now = pages_of("u");

        pages_recall_hangs(&now, &latest, now_ms);
        assert_int_equal(now.items[0].is_known_to_hang, now_ms % 3 != 0);
        now.items[0].has_hung = true;
        pages_note_hangs(&now, now_ms + 3);
        pages_copy(&latest, &now);
    }
}

TEST(pages, the_health_url_lies_beside_the_first_url_of_verify)
{
    static const char *const rows[][3] = {{nullptr, "http://a:81/x/y 401", "http://a:81/health"},
        {nullptr, "https://[::1] 204", "https://[::1]/health"},
        {"/up?full", "http://a?x=/y", "http://a/up?full"}, {"http://b/up", nullptr, "http://b/up"},
        {"none", "http://a/", "-"}, {nullptr, nullptr, "-"}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_free_ char *url = health_option_url(rows[i][0], rows[i][1]);

        assert_string_equal(url != nullptr ? url : "-", rows[i][2]);
    }
}

TEST_MAIN(UNIT(pages, the_health_url_lies_beside_the_first_url_of_verify),
    UNIT(pages, a_short_wait_does_not_renew_a_hang), UNIT(pages, a_page_keeps_its_ipv4),
    UNIT(pages, a_wrong_url_gets_its_cause), UNIT(pages, any_spelling_of_a_list_gives_its_urls),
    UNIT(pages, only_an_excused_page_may_fail), UNIT(pages, a_service_is_broken_only_if_all_fail),
    UNIT(pages, a_certificate_counts_if_it_was_valid))
