/* The directory with the files of all services. */
#include "unit.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "file.h"
#include "services_config.h"

static void assert_starts_with(const char *text, const char *expected)
{
    if (strncmp(text, expected, strlen(expected)) != 0) {
        fail_msg("got: %s\nexpected: %s", text, expected);
    }
}

static char root[32]; /* a directory of its own for each test */

static void put(const char *path, const char *text)
{
    _cleanup_free_ char *whole = xasprintf("%s/%s", root, path);
    _cleanup_free_ char *dir = xstrndup(whole, (size_t)(strrchr(whole, '/') - whole));
    int fd;

    assert_int_equal(dir_make(dir, NULL), 0);
    fd = open(whole, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    assert_true(fd >= 0);
    assert_int_equal(file_write_all(fd, bytes_str(text)), 0);
    assert_int_equal(close(fd), 0);
}

/* %s is the root. */
static void put_ini(const char *name, const char *dest)
{
    _cleanup_free_ char *path = xasprintf("conf.d/%s", name);
    _cleanup_free_ char *text =
        xasprintf("[file f]\nsrc = t\nkeys = /\ndest = %s/%s\n", root, dest);

    put(path, text);
}

static void put_toml(const char *name, const char *dest, const char *more)
{
    _cleanup_free_ char *path = xasprintf("conf.d/%s", name);
    _cleanup_free_ char *text =
        xasprintf("[template]\nsrc = 't'\ndest = '%s/%s'\n%s\n", root, dest, more);

    put(path, text);
}

static void make_root(void)
{
    (void)snprintf(root, sizeof(root), "/tmp/decree-config-XXXXXX");
    assert_non_null(mkdtemp(root));
    put("templates/t", "text");
    put("conf.d/README", "no service");
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

static void remove_root(struct services_config *c)
{
    services_config_deinit(c);
    assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static struct services_config loaded(void)
{
    _cleanup_err_ struct err e = {0};
    struct services_config c;

    if (services_config_load(&(struct config_sources){.conf_dir = root}, &c, &e) < 0) {
        fail_msg("%s", e.text);
    }
    return c;
}

static void assert_names(const struct services_config *c, const char *names)
{
    _cleanup_strbuf_ struct strbuf out = {0};

    for (size_t i = 0; i < c->n; i++) {
        strbuf_printf(
            &out, "%s%s:%zu", i > 0 ? " " : "", c->services[i]->name, c->services[i]->n_files);
    }
    for (size_t i = 0; i < c->n_faults; i++) {
        strbuf_printf(&out, " !%s", c->faults[i].name);
    }
    if (strcmp(strbuf_cstr(&out), names) != 0) {
        fail_msg("%s, not %s; first fault: %s", strbuf_cstr(&out), names,
            c->n_faults > 0 ? c->faults[0].text : "none");
    }
}

TEST(config, confd_files_with_one_reload_command_are_one_service)
{
    struct services_config c;

    make_root();
    put_toml("web/b.toml", "b", "reload_cmd = 'r'");
    put_toml("c-toml", "c", "reload_cmd = 'r'");
    put_toml("web/a.toml", "a", "reload_cmd = 'r 2'");
    put_toml("d.toml", "d", "");
    put_toml("e.toml", "e", "");
    put_toml("f.toml~", "f", "");
    put_ini("z.conf", "z");
    put_ini("web/y.conf", "y");
    put_ini(".hidden.conf", "x");
    c = loaded();
    assert_names(&c, "c-toml:2 d:1 e:1 web:a:1 z:1");
    assert_string_equal(strrchr(c.services[0]->files[1].dest, '/'), "/b");
    assert_string_equal(c.services[0]->scopes[0], "/");
    remove_root(&c);
}

TEST(config, a_local_service_wins_by_name_and_by_dest)
{
    const struct config_text files[] = {{"templates/t", {0}},
        {"conf.d/a.conf", BYTES_INIT("[file f]\nsrc = t\ndest = /nowhere/local\n")},
        {"conf.d/b.conf", BYTES_INIT("[file f]\nsrc = t\ndest = /nowhere/b\n")},
        {"conf.d/z.conf", BYTES_INIT("[file f]\nsrc = t\ndest = /nowhere/z\n")}};
    const struct config_bundle web = {"web", files, .n = ARRAY_SIZE(files)};
    const struct config_sources from = {.conf_dir = root, .bundles = &web, .n_bundles = 1};
    struct services_config c;

    make_root();
    put("conf.d/z.conf", "[file f]\nsrc = t\ndest = /nowhere/local\n");
    assert_int_equal(services_config_load(&from, &c, NULL), 0);
    assert_names(&c, "b:1 z:1");
    assert_string_equal(c.services[1]->overrides, "web/a, web/z");
    remove_root(&c);
}

TEST(config, a_wrong_file_stops_no_other)
{
    struct services_config c;

    make_root();
    put_toml("a.toml", "a", "reload_cmd = 'r'");
    put_toml("b.toml", "b", "reload_cmd = 'r'\nsrc = 1");
    put("conf.d/c.conf", "[file c]\n");
    put("conf.d/d.conf", "[file d]\nsrc = none\nkeys = /\ndest = /d\n");
    put("templates/bad", "\n{{if}}");
    put("conf.d/e.conf", "[file e]\nsrc = bad\nkeys = /\ndest = /e\n");
    put_ini("f.conf", "f");
    c = loaded();
    assert_names(&c, "a:1 f:1 !b !c !d !e");
    assert_non_null(
        strstr(c.faults[0].text, "/conf.d/b.toml:5: 'src' is defined in line 2 already"));
    assert_non_null(strstr(c.faults[2].text, "/conf.d/d.conf: cannot read "));
    assert_non_null(strstr(c.faults[3].text, "/conf.d/e.conf: bad:2: "));
    remove_root(&c);
}

TEST(config, equal_texts_are_equal_services)
{
    struct services_config a, b, c;

    make_root();
    put_ini("a.conf", "a");
    a = loaded();
    b = loaded();
    assert_true(service_equal(a.services[0], b.services[0]));
    put("templates/t", "other text");
    c = loaded();
    assert_false(service_equal(a.services[0], c.services[0]));
    services_config_deinit(&a);
    services_config_deinit(&b);
    remove_root(&c);
}

/* b: the same as a by a link to the directory; c: another name there; d: the same as a by text; e,
 * f: a directory that is missing; g.conf and g.toml: the same name. */
TEST(config, each_file_belongs_to_one_service)
{
    static const char *const dests[] = {"real/f", "link/f", "link/g", "real/f", "no/f", "none/f"};
    _cleanup_free_ char *link = NULL, *dest = NULL;
    struct services_config c;

    make_root();
    link = xasprintf("%s/link", root);
    dest = xasprintf("%s/real/f", root);
    put("real/x", "");
    assert_int_equal(symlink("real", link), 0);
    for (size_t i = 0; i < ARRAY_SIZE(dests); i++) {
        char name[] = {(char)('a' + i), '.', 'c', 'o', 'n', 'f', '\0'};

        put_ini(name, dests[i]);
    }
    put_ini("g.conf", "g");
    put_toml("g.toml", "g2", "");
    put_toml("h.toml", "h", "reload_cmd = 'r'");
    put_toml("i.toml", "real/f", "reload_cmd = 'r'");
    c = loaded();
    assert_names(&c, "a:1 c:1 e:1 f:1 g:1 h:1 !b !d !g !h");
    assert_non_null(strstr(c.faults[0].text,
        "belongs to the service a already; a link or a mount "
        "makes it the same file as "));
    assert_starts_with(c.faults[1].text, "d.conf: dest /tmp/");
    assert_non_null(strstr(c.faults[1].text, "/real/f belongs to the service a already"));
    assert_non_null(strstr(c.faults[3].text, "/conf.d/i.toml: dest "));
    assert_string_equal(claims_find(&c.claims, dest)->service, "a");
    assert_null(claims_find(&c.claims, "/real/f"));
    remove_root(&c);
}

/* The directory has two paths. */
TEST(config, a_set_knows_the_names_that_would_make_files_of_others)
{
    _cleanup_free_ char *link = NULL, *text = NULL;
    struct services_config a, c;

    make_root();
    link = xasprintf("%s/link", root);
    text = xasprintf("[files s]\neach = /s\nsrc = t\ndest = %s/x-{{.name}}.conf\n", link);
    put("real/x", "");
    assert_int_equal(symlink("real", link), 0);
    put_ini("a.conf", "real/x-main.conf");
    put_ini("b.conf", "real/x-.conf");
    put("conf.d/s.conf", text);
    a = loaded();
    assert_names(&a, "a:1 b:1 s:1");
    assert_int_equal(a.services[2]->files[0].taken.n, 1);
    assert_string_equal(a.services[2]->files[0].taken.names[0], "main");
    put_ini("a.conf", "real/main.conf");
    c = loaded();
    assert_int_equal(c.services[2]->files[0].taken.n, 0);
    assert_false(service_equal(a.services[2], c.services[2]));
    services_config_deinit(&a);
    remove_root(&c);
}

static void assert_unsafe(const char *path, const char *advice)
{
    _cleanup_free_ char *expected = xasprintf("run: %s %s%s", advice, root, path);
    _cleanup_err_ struct err e = {0};
    struct services_config c;

    if (services_config_load(&(struct config_sources){.conf_dir = root}, &c, &e) == 0) {
        assert_int_equal(c.n_faults, 1);
        assert_int_equal(c.n, 0);
        assert_non_null(strstr(c.faults[0].text, expected));
        services_config_deinit(&c);
    } else if (strstr(e.text, expected) == NULL) {
        fail_msg("got: %s\nexpected: %s", e.text, expected);
    }
}

TEST(config, files_that_others_can_change_are_refused)
{
    static const char *const paths[] = {
        "/conf.d/a.conf", "/conf.d", "/templates", "/templates/t", ""};
    struct services_config c;

    make_root();
    put_ini("a.conf", "a");
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        _cleanup_free_ char *path = xasprintf("%s%s", root, paths[i]);
        struct stat st;

        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(chmod(path, 0777), 0);
        assert_unsafe(paths[i], "chmod go-w");
        assert_int_equal(chmod(path, st.st_mode & 0777), 0);
        if (geteuid() == 0) {
            assert_int_equal(chown(path, 65534, 0), 0);
            assert_unsafe(paths[i], "chown -h root");
            assert_int_equal(chown(path, 0, 0), 0);
        }
    }
    c = loaded();
    assert_names(&c, "a:1");
    remove_root(&c);
}

/* A member of another group could write the file; members of root's group are trusted. */
TEST(config, the_group_of_root_may_write)
{
    _cleanup_free_ char *path = NULL;
    struct services_config c;

    if (geteuid() != 0) {
        SKIP("needs root");
    }
    make_root();
    put_ini("a.conf", "a");
    path = xasprintf("%s/conf.d/a.conf", root);
    assert_int_equal(chmod(path, 0664), 0);
    c = loaded();
    assert_names(&c, "a:1");
    services_config_deinit(&c);
    assert_int_equal(chown(path, 0, 33), 0);
    assert_unsafe("/conf.d/a.conf", "chmod go-w");
    c = loaded();
    remove_root(&c);
}

TEST(config, a_user_of_an_access_list_may_not_write)
{
    static const struct {
        uint32_t version;
        struct {
            uint16_t tag, rights;
            uint32_t id;
        } entries[5];
    } access_list = {2, /* owner, user 1000, group, mask, others */
        {{0x01, 06, UINT32_MAX}, {0x02, 06, 1000}, {0x04, 04, UINT32_MAX}, {0x10, 06, UINT32_MAX},
            {0x20, 04, UINT32_MAX}}};
    _cleanup_free_ char *path = NULL;

    make_root();
    put_ini("a.conf", "a");
    path = xasprintf("%s/conf.d/a.conf", root);
    if (setxattr(path, "system.posix_acl_access", &access_list, sizeof(access_list), 0) < 0) {
        SKIP("needs access lists");
    }
    assert_unsafe("/conf.d/a.conf", "chmod go-w");
    assert_int_equal(chmod(path, 0644), 0); /* takes the right from the user, too */
    struct services_config c = loaded();

    assert_names(&c, "a:1");
    remove_root(&c);
}

TEST(config, odd_files_are_reported_and_not_read)
{
    _cleanup_free_ char *loop = NULL, *fifo = NULL, *dir = NULL;
    struct services_config c;

    make_root();
    put_toml("open/a.toml", "a", "");
    put_ini("z.conf", "z");
    loop = xasprintf("%s/conf.d/b.conf", root);
    fifo = xasprintf("%s/conf.d/c.toml", root);
    dir = xasprintf("%s/conf.d/open", root);
    assert_int_equal(symlink("b.conf", loop), 0);
    assert_int_equal(mkfifo(fifo, 0600), 0);
    assert_int_equal(chmod(dir, 0777), 0);
    c = loaded();
    assert_names(&c, "z:1 !b !c !open");
    assert_non_null(strstr(c.faults[0].text, "symbolic links"));
    assert_non_null(strstr(c.faults[1].text, "c.toml is neither a file nor a directory"));
    remove_root(&c);
}

/* The files of a ConfigMap are links through "..data", beside its target. */
TEST(config, links_of_kubernetes_are_followed_and_read_once)
{
    static const char *const links[][2] = {
        {"..2026", "..data"}, {"..data/a.toml", "a.toml"}, {"x.toml", ".#a.toml"}, {"..", "up"}};
    struct services_config c;

    make_root();
    put_toml("..2026/a.toml", "a", "");
    for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
        _cleanup_free_ char *path = xasprintf("%s/conf.d/%s", root, links[i][1]);

        assert_int_equal(symlink(links[i][0], path), 0);
    }
    c = loaded();
    assert_names(&c, "a:1");
    remove_root(&c);
}

TEST(config, a_missing_directory_is_an_error)
{
    _cleanup_err_ struct err e = {0};
    struct services_config c;

    assert_int_equal(
        services_config_load(&(struct config_sources){.conf_dir = "/nonexistent"}, &c, &e),
        -ENOENT);
    assert_starts_with(e.text, "cannot read /nonexistent/conf.d");
}

TEST_MAIN(UNIT(config, confd_files_with_one_reload_command_are_one_service),
    UNIT(config, a_local_service_wins_by_name_and_by_dest),
    UNIT(config, a_wrong_file_stops_no_other), UNIT(config, equal_texts_are_equal_services),
    UNIT(config, each_file_belongs_to_one_service),
    UNIT(config, files_that_others_can_change_are_refused),
    UNIT(config, a_set_knows_the_names_that_would_make_files_of_others),
    UNIT(config, the_group_of_root_may_write), UNIT(config, a_user_of_an_access_list_may_not_write),
    UNIT(config, odd_files_are_reported_and_not_read),
    UNIT(config, links_of_kubernetes_are_followed_and_read_once),
    UNIT(config, a_missing_directory_is_an_error))
