#include "unit.h"

#include <errno.h>
#include <string.h>

#include "service_render.h"

/* A service as it would be read from this INI text, with one template per file. */
struct lab {
    struct mirror *m;
    struct service s;
    struct service_file files[2];
    struct rendered out;
    struct err err;
    struct readset reads;
};

static void ignore_change(void *data, size_t group, struct bytes key)
{
    (void)data;
    (void)group;
    (void)key;
}

static char *scopes_all[] = {(char *)(uintptr_t) "/"};

/* pairs: key, value, key, value ... NULL; keys ascending. */
static void set_up(struct lab *l, const char *const *pairs)
{
    l->m = mirror_new(ignore_change, NULL);
    (void)mirror_add_service(l->m, 1, scopes_all);
    mirror_build(l->m);
    mirror_load_begin(l->m);
    for (; pairs[0] != NULL; pairs += 2) {
        mirror_load_add(l->m, bytes_str(pairs[0]), bytes_str(pairs[1]), 1);
    }
    mirror_load_commit(l->m, 0, 1);
    l->s.files = l->files;
}

static void add_template(struct lab *l, const char *dest, const char *each, const char *text)
{
    struct service_file *f = &l->files[l->s.n_files++];

    *f = (struct service_file){.name = (char *)(uintptr_t)dest,
        .dest = (char *)(uintptr_t)dest,
        .each = (char *)(uintptr_t)each,
        .prefix = (char *)(uintptr_t) "",
        .scopes = scopes_all,
        .n_scopes = 1};
    assert_int_equal(template_parse("t", bytes_str(text), &f->template, NULL), 0);
}

static int render(struct lab *l)
{
    rendered_deinit(&l->out);
    err_clear(&l->err);
    return service_render(&l->s, (struct render_source){.m = l->m}, &l->reads, &l->out, &l->err);
}

static void assert_out(struct lab *l, size_t i, const char *dest, const char *text)
{
    assert_true(i < l->out.n);
    assert_string_equal(l->out.files[i].dest, dest);
    assert_string_equal(strbuf_cstr(&l->out.files[i].contents), text);
}

static void tear_down(struct lab *l)
{
    rendered_deinit(&l->out);
    err_clear(&l->err);
    readset_deinit(&l->reads);
    mirror_free(l->m);
    for (size_t i = 0; i < l->s.n_files; i++) {
        template_free(l->files[i].template);
    }
}
#define _cleanup_lab_ _cleanup_(tear_down)

TEST(service_render, set_has_a_file_for_each_key_directly_below)
{
    static const char *const pairs[] = {"/lb", "x", "/lb/certs", "x", "/lb/certs/a", "1",
        "/lb/certs/b/crt", "2", "/lb/certs/b/key", "3", "/lb/other", "x", NULL};
    _cleanup_lab_ struct lab l = {0};

    set_up(&l, pairs);
    add_template(
        &l, "/certs/{{.name}}.pem", "/lb/certs", "{{.name}} {{len (gets (print .key \"/*\"))}}");
    assert_int_equal(render(&l), 0);
    assert_int_equal(l.out.n, 2);
    assert_out(&l, 0, "/certs/a.pem", "a 0");
    assert_out(&l, 1, "/certs/b.pem", "b 2");
    assert_true(service_render_reads(&l.reads, BYTES_LITERAL("/lb/certs/new")));
    assert_false(service_render_reads(&l.reads, BYTES_LITERAL("/lb/other")));
}

TEST(service_render, set_without_keys_has_no_files)
{
    static const char *const pairs[] = {"/x", "", NULL};
    _cleanup_lab_ struct lab l = {0};

    set_up(&l, pairs);
    add_template(&l, "/certs/{{.name}}", "/none", "");
    assert_int_equal(render(&l), 0);
    assert_int_equal(l.out.n, 0);
}

TEST(service_render, key_that_cannot_be_a_file_name_is_an_error_and_no_path)
{
    static const char *const names[] = {"/s/..", "/s/.hidden", "/s/a\nb"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        const char *const pairs[] = {names[i], "", NULL};
        _cleanup_lab_ struct lab l = {0};

        set_up(&l, pairs);
        add_template(&l, "/certs/{{.name}}", "/s", "");
        /* "/s/.." is clean as "/", and no key of the set any more */
        assert_int_equal(render(&l), i == 0 ? 0 : -EINVAL);
        assert_int_equal(l.out.n, 0);
    }
}

TEST(service_render, unclean_keys_are_shown_clean_and_watched)
{
    static const char *const pairs[] = {
        "/up/", "", "/up/./3", "c", "/up//2", "b", "/up/1", "a", "/up/x/../4", "d", NULL};
    _cleanup_lab_ struct lab l = {0};

    set_up(&l, pairs);
    add_template(&l, "/a", NULL,
        "{{range gets \"/up/*\"}}{{.Key}}={{.Value}} {{end}}[{{getv \"/up\"}}]{{getv \"/up/2\"}}");
    assert_int_equal(render(&l), 0);
    assert_out(&l, 0, "/a", "/up/1=a /up/2=b /up/3=c /up/4=d []b");
    assert_true(service_render_reads(&l.reads, BYTES_LITERAL("/up//9/")));
}

TEST(service_render, file_that_fails_stops_its_service_but_not_one_of_confd)
{
    static const char *const pairs[] = {"/a", "1", NULL};
    _cleanup_lab_ struct lab l = {0};

    set_up(&l, pairs);
    add_template(&l, "/bad", NULL, "{{getv \"/missing\"}}");
    add_template(&l, "/good", NULL, "{{getv \"/a\"}}");
    assert_int_equal(render(&l), -EINVAL);
    assert_non_null(strstr(l.err.text, "/missing"));
    l.s.is_confd = true;
    assert_int_equal(render(&l), 0);
    assert_non_null(l.out.files[0].error.text);
    assert_out(&l, 1, "/good", "1");
}

TEST(service_render, two_files_with_one_destination_are_an_error)
{
    static const char *const pairs[] = {"/s/a", "1", NULL};
    _cleanup_lab_ struct lab l = {0};

    set_up(&l, pairs);
    add_template(&l, "/d/a", NULL, "");
    add_template(&l, "/d/{{.name}}", "/s", "");
    assert_int_equal(render(&l), -EINVAL);
    assert_non_null(strstr(l.err.text, "/d/a"));
}

TEST_MAIN(UNIT(service_render, set_has_a_file_for_each_key_directly_below),
    UNIT(service_render, set_without_keys_has_no_files),
    UNIT(service_render, key_that_cannot_be_a_file_name_is_an_error_and_no_path),
    UNIT(service_render, unclean_keys_are_shown_clean_and_watched),
    UNIT(service_render, file_that_fails_stops_its_service_but_not_one_of_confd),
    UNIT(service_render, two_files_with_one_destination_are_an_error))
