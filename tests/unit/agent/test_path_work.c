#include "unit.h"

#include "path_work.h"

#define FILE_AT(dest) "[file " dest "]\nlink = x\ndest = " dest "\n"
#define KEYS "/keys/{{.name}}"
#define SET "[files users]\neach = /users\nsrc = key\ndest = " KEYS "\n"

/* The services are named a and b. All their sets are on, but no section has rendered the path. */
struct site {
    const char *services[2];
    const char *given_up;
    bool b_has_fault;
};

static const char *word_of(struct path_work work, const struct path_record *r)
{
    static const char *const words[] = {"-", "hands over", "keeps", "deletes", "removes"};

    if (work.comes_back != NULL) {
        return work.comes_back == &r->original ? "restores the original" : "restores the kept file";
    }
    return words[work.fate];
}

/* expected: what a does, and what b does. */
static void expect(struct site site, struct path_record r, const char *expected)
{
    static const struct service_origin origin = {.template_dir = "/t", .group = "web"};
    struct wanted_paths *w = wanted_paths_new();
    _cleanup_strbuf_ struct strbuf found = {0};
    struct service *all[2];

    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(service_parse_ini(i == 0 ? "a" : "b", "s.conf",
                             bytes_str(site.services[i]), &origin, &all[i], NULL),
            0);
        wanted_paths_add(w, all[i], i == 0 || !site.b_has_fault);
    }
    wanted_paths_add_given_up(w, "web", bytes_str(site.given_up), "h1");
    wanted_paths_finish(w);
    for (size_t i = 0; i < 2; i++) {
        const struct service_file *set = all[i]->files;
        const struct path_view view = {all[i], false, &set, set->each != NULL, w, INT64_MAX};

        strbuf_printf(&found, "%s%s", i > 0 ? ", " : "", word_of(path_work_of(&view, &r), &r));
        (void)service_free(all[i]);
    }
    wanted_paths_replace(&w, NULL);
    assert_string_equal(strbuf_cstr(&found), expected);
}

static struct site without_path(const char *given_up)
{
    return (struct site){{FILE_AT("/other/a"), FILE_AT("/etc/b")}, .given_up = given_up};
}

static struct path_record created(const char *path, const char *section)
{
    return (struct path_record){path, PATH_MANAGED, "a", "web", section, "", .digest = 1,
        .written_at = 10, .past.origin = FILE_CREATED};
}

TEST(path_work, a_file_stays_unless_the_last_line_gives_it_up)
{
    const struct path_record r = created("/etc/x", "/etc/x");

    expect(without_path(""), r, "keeps, -");
    expect(without_path("kept 11 /etc/x\nfile /etc/x"), r, "removes, -");
    expect(without_path("file /etc/x\nkept 11 /etc/x"), r, "keeps, -");
    expect(without_path("file /etc/\noff /etc/x"), r, "keeps, -");
}

TEST(path_work, a_file_of_a_lost_version_needs_no_line_of_its_own)
{
    struct path_record r = created("/etc/x", "/etc/x");

    expect(without_path("lost 9"), r, "removes, -");
    expect(without_path("lost 9\nback 9\nkept 11 /etc/x"), r, "keeps, -");
    r.state = PATH_KEPT;
    expect(without_path("lost 9"), r, "-, -");
    expect(without_path("lost 9\nback 9"), r, "removes, -");
    expect(without_path("lost 11\nback 11"), r, "-, -");
}

TEST(path_work, a_wanted_path_is_never_given_up)
{
    struct site site = {{FILE_AT("/other/a"), FILE_AT("/etc/x")}, .given_up = "file /etc/x"};

    expect(site, created("/etc/x", "/etc/x"), "hands over, keeps");
    site.b_has_fault = true;
    expect(site, created("/etc/x", "/etc/x"), "hands over, -");
}

TEST(path_work, an_entry_goes_under_any_name_of_its_set)
{
    const struct site site = {{FILE_AT("/other/a"), SET}, .given_up = ""};

    expect(site, created("/keys/ann", KEYS), "hands over, deletes");
    expect(site, created("/keys/ann", ""), "hands over, deletes");
    expect(site, created("/keys/ann", "/keys/ann"), "hands over, keeps");
}

TEST(path_work, the_nearest_service_stands_in_for_a_lost_service)
{
    struct path_record r = created("/etc/x", "/etc/x");

    r.service = "";
    expect(without_path("file /etc/x"), r, "-, removes");
    r.group = "left";
    expect(without_path("file /etc/x"), r, "-, keeps");
}

TEST(path_work, an_equal_original_returns_only_by_a_revert)
{
    struct path_record r = created("/etc/x", "/etc/x");

    r.past.origin = FILE_ADOPTED;
    r.original = (struct saved_file){true, .digest = 2, .rendered = 2};
    expect(without_path("file /etc/x\ngone /etc/x"), r, "removes, -");
    expect(without_path("file /etc/x\nback 5"), r, "restores the original, -");
    r.original.rendered = 3;
    expect(without_path("file /etc/x\ngone /etc/x"), r, "restores the original, -");
}

TEST(path_work, a_revert_gives_a_kept_file_as_it_was_then)
{
    const struct saved_file kept = {true, .digest = 2, .written_at = 3, .replaced_at = 10};
    struct path_record r = created("/etc/x", "/etc/x");

    r.kept = &kept;
    r.n_kept = 1;
    expect(without_path("file /etc/x\nback 6"), r, "restores the kept file, -");
    expect(without_path("file /etc/x\nback 2"), r, "removes, -");
    expect(without_path("back 6\nfile /etc/x"), r, "removes, -");
    expect(without_path("kept 11 /etc/x\nback 12"), r, "keeps, -");
    expect(without_path("kept 11 /etc/x\nback 2"), r, "removes, -");
    r.state = PATH_KEPT; /* the command of 0.4.0 drops the line `back` */
    expect(without_path("file /etc/x"), r, "-, -");
}

TEST(path_work, a_kept_file_belongs_to_no_later_set)
{
    struct site site = {{SET, FILE_AT("/etc/b")}, .given_up = "kept 11 " KEYS};
    struct path_record r = created("/keys/ann", KEYS);

    expect(site, r, "keeps, -"); /* the host has missed the version that kept it */
    r.state = PATH_KEPT;
    expect(site, r, "-, -");
    expect(without_path("kept 11 " KEYS "\nfile " KEYS "\ngone " KEYS), r, "-, -");
    site.given_up = ""; /* a false condition keeps a file without a line */
    expect(site, r, "-, -");
}

TEST(path_work, a_kept_file_returns_to_its_set_by_a_render_or_a_revert)
{
    struct site site = {{SET, FILE_AT("/etc/b")}, .given_up = "kept 11 " KEYS};
    struct path_record r = created("/keys/ann", KEYS);

    r.reclaimed_at = 11;
    expect(site, r, "deletes, -");
    site.given_up = "kept 20 " KEYS;
    expect(site, r, "keeps, -");
    r.state = PATH_KEPT;
    site.given_up = "kept 20 " KEYS "\nback 15";
    expect(site, r, "deletes, -");
}

TEST(path_work, a_host_that_returns_to_its_group_deletes_revoked_entries)
{
    struct path_record r = created("/keys/ann", KEYS);

    r.state = PATH_KEPT;
    r.is_left_behind = true;
    expect((struct site){{SET, FILE_AT("/etc/b")}, .given_up = ""}, r, "deletes, -");
}

TEST_MAIN(UNIT(path_work, a_file_stays_unless_the_last_line_gives_it_up),
    UNIT(path_work, a_file_of_a_lost_version_needs_no_line_of_its_own),
    UNIT(path_work, a_wanted_path_is_never_given_up),
    UNIT(path_work, an_entry_goes_under_any_name_of_its_set),
    UNIT(path_work, the_nearest_service_stands_in_for_a_lost_service),
    UNIT(path_work, an_equal_original_returns_only_by_a_revert),
    UNIT(path_work, a_revert_gives_a_kept_file_as_it_was_then),
    UNIT(path_work, a_kept_file_belongs_to_no_later_set),
    UNIT(path_work, a_kept_file_returns_to_its_set_by_a_render_or_a_revert),
    UNIT(path_work, a_host_that_returns_to_its_group_deletes_revoked_entries))
