#include "unit.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "change_end.h"
#include "change_swap.h"
#include "change_tests.h"
#include "file.h"

/* A host: a directory with files, and the agent's state. */
struct host {
    char top[64];
    struct state_dir dir;
};

/* What a test wants in the files a, b, c ... of the directory; NULL: the file is not configured. */
enum { FILES = 3 };
typedef const char *wanted[FILES];

static char *path_of(const struct host *h, const char *name)
{
    return xasprintf("%s/etc/%s", h->top, name);
}

static int make_dir(const struct host *h, const char *name)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", h->top, name);

    assert_int_equal(mkdir(path, 0755), 0);
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void set_up(struct host *h)
{
    (void)snprintf(h->top, sizeof(h->top), "/tmp/decree-test-change-XXXXXX");
    assert_non_null(mkdtemp(h->top));
    state_dir_init(&h->dir, h->top);
    assert_int_equal(state_dir_open(&h->dir, NULL), 0);
    assert_int_equal(record_store_open(&h->dir, NULL), 0);
    assert_int_equal(close(make_dir(h, "etc")), 0);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

static void tear_down(struct host *h)
{
    record_store_close(&h->dir);
    state_dir_close(&h->dir);
    (void)nftw(h->top, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}
#define _cleanup_host_ _cleanup_(tear_down)

static void write_live(const struct host *h, const char *name, const char *text)
{
    _cleanup_free_ char *path = path_of(h, name);
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

    assert_int_equal(file_write_all(fd, bytes_str(text)), 0);
}

/* Returns the text of a live file, "" if there is none. The caller's. */
static char *live(const struct host *h, const char *name)
{
    _cleanup_free_ char *path = path_of(h, name);
    struct strbuf b = {0};

    (void)file_read(path, 4096, &b, NULL);
    return strbuf_take_cstr(&b);
}

static void assert_live(const struct host *h, const char *name, const char *text)
{
    _cleanup_free_ char *found = live(h, name);

    assert_string_equal(found, text);
}

static const char names[FILES][2] = {"a", "b", "c"};

/* A change of the set "all" to these files. The paths are freed by end_change. */
static struct change make_change(const struct host *h, wanted texts)
{
    static char web_name[] = "web", set_name[] = "all", *reload[] = {web_name, NULL};
    static struct service_file set = {.name = set_name, .each = set_name, .dest = set_name};
    static const struct service web = {
        .name = web_name, .files = &set, .n_files = 1, .reload.argv = reload};
    static const struct service_file *const sets[] = {&set};
    struct change c = {.dir = &h->dir,
        .s = &web,
        .paths = {.sets = sets, .n_sets = 1},
        .files = xcalloc(FILES, sizeof(*c.files)),
        .revision = 7,
        .taken_ms = 1,
        .why = "status 1"};

    for (size_t i = 0; i < FILES; i++) {
        if (texts[i] != NULL) {
            c.files[c.n++] = (struct change_file){.dest = path_of(h, names[i]),
                .section = set.dest,
                .set = "all",
                .contents = bytes_str(texts[i]),
                .attrs = {.mode = (mode_t)-1, .uid = (uid_t)-1, .gid = (gid_t)-1}};
        }
    }
    return c;
}

static void end_change(struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (!c->files[i].is_lost) {
            free((char *)(uintptr_t)c->files[i].dest);
        }
    }
    change_deinit(c);
}

static void accept_texts(const struct host *h, wanted texts)
{
    struct change c = make_change(h, texts);

    if (change_stage(&c, NULL) == CHANGE_DIFFERS) {
        assert_int_equal(change_swap(&c, NULL), 0);
        assert_int_equal(change_accept(&c, NULL), 0);
    }
    end_change(&c);
}

static void assert_nothing_hidden(const struct host *h)
{
    _cleanup_free_ char *etc = path_of(h, "");
    DIR *dir = opendir(etc);
    const struct dirent *d;

    while ((d = readdir(dir)) != NULL) {
        assert_null(strstr(d->d_name, "decree"));
    }
    (void)closedir(dir);
}

TEST(change, accepted_files_are_the_new_ones_and_need_no_reload)
{
    _cleanup_host_ struct host h = {0};
    wanted texts = {"1\n", "2\n", NULL};
    struct change c;

    set_up(&h);
    write_live(&h, "a", "old\n");
    accept_texts(&h, texts);
    assert_live(&h, "a", "1\n");
    assert_live(&h, "b", "2\n");
    c = make_change(&h, texts);
    assert_int_equal(change_stage(&c, NULL), CHANGE_SAME);
    assert_false(c.is_owed);
    end_change(&c);
    assert_nothing_hidden(&h);
}

static mode_t live_mode(const struct host *h, const char *name)
{
    _cleanup_free_ char *path = path_of(h, name);
    struct stat st;

    assert_int_equal(stat(path, &st), 0);
    return st.st_mode & 0777;
}

TEST(change, new_mode_comes_and_goes_with_the_other_files_of_its_change)
{
    _cleanup_host_ struct host h = {0};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", "2\n", NULL});
    c = make_change(&h, (wanted){"1\n", "new\n", NULL});
    c.files[0].attrs.mode = 0600;
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(live_mode(&h, "a"), 0600);
    assert_int_equal(change_restore(&c, NULL), 0);
    assert_int_equal(live_mode(&h, "a"), 0644);
    assert_live(&h, "a", "1\n");
    end_change(&c);
}

TEST(change, files_that_are_right_at_the_first_look_need_no_reload)
{
    _cleanup_host_ struct host h = {0};
    struct change c;

    set_up(&h);
    write_live(&h, "a", "1\n");
    c = make_change(&h, (wanted){"1\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_SAME);
    assert_false(c.is_owed);
    end_change(&c);
}

TEST(change, restored_files_are_those_before_edits_by_hand_included)
{
    _cleanup_host_ struct host h = {0};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", "1\n", NULL});
    write_live(&h, "a", "by hand\n");
    c = make_change(&h, (wanted){"2\n", NULL, "2\n"});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_false(c.only_drift);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_live(&h, "a", "2\n");
    assert_live(&h, "b", "");
    assert_live(&h, "c", "2\n");
    assert_int_equal(change_restore(&c, NULL), 0);
    assert_live(&h, "a", "by hand\n");
    assert_live(&h, "b", "1\n");
    assert_live(&h, "c", "");
    assert_int_equal(change_refuse(&c, NULL), 0);
    end_change(&c);
    assert_nothing_hidden(&h);
}

TEST(change, without_its_previous_file_a_new_file_stays)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_err_ struct err e = {0};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", "1\n", NULL});
    c = make_change(&h, (wanted){"2\n", "2\n", "2\n"});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(unlinkat(h.dir.undo_fd, "web/1", 0), 0);
    assert_int_equal(change_restore(&c, &e), -EBADMSG);
    assert_non_null(strstr(e.text, "is missing or corrupt"));
    end_change(&c);
    assert_live(&h, "a", "2\n");
    assert_live(&h, "b", "2\n");
    assert_live(&h, "c", "2\n");
}

TEST(change, refused_files_are_known_until_one_differs_or_an_operator_asks)
{
    _cleanup_host_ struct host h = {0};
    wanted bad = {"bad\n", "1\n", NULL};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", "1\n", NULL});
    c = make_change(&h, bad);
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(change_restore(&c, NULL), 0);
    assert_int_equal(change_refuse(&c, NULL), 0);
    end_change(&c);
    c = make_change(&h, bad);
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_true(c.is_refused);
    assert_string_equal(c.record.refusal, "status 1");
    end_change(&c);
    c = make_change(&h, bad);
    c.retries_refused = true;
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_false(c.is_refused);
    end_change(&c);
    c = make_change(&h, (wanted){"bad\n", "2\n", NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_false(c.is_refused);
    end_change(&c);
    assert_nothing_hidden(&h);
}

TEST(change, reapplied_files_stay_and_a_reload_is_owed)
{
    _cleanup_host_ struct host h = {0};
    wanted texts = {"2\n", NULL, NULL};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", NULL, NULL});
    c = make_change(&h, texts);
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(change_restore(&c, NULL), 0);
    assert_int_equal(change_swap_again(&c, NULL), 0);
    assert_int_equal(change_keep(&c, NULL), 0);
    end_change(&c);
    assert_live(&h, "a", "2\n");
    c = make_change(&h, texts);
    assert_int_equal(change_stage(&c, NULL), CHANGE_SAME);
    assert_true(c.is_owed);
    end_change(&c);
    assert_nothing_hidden(&h);
}

TEST(change, edit_by_hand_is_drift_and_is_kept_when_a_new_value_replaces_it)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_strbuf_ struct strbuf kept = {0};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", NULL, NULL});
    write_live(&h, "a", "by hand\n");
    c = make_change(&h, (wanted){"1\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_true(c.only_drift);
    end_change(&c);
    c = make_change(&h, (wanted){"2\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(change_accept(&c, NULL), 0);
    assert_non_null(c.files[0].notes.kept_as);
    assert_int_equal(file_read_at(h.dir.replaced_fd, c.files[0].notes.kept_as, 4096, &kept, NULL), 0);
    assert_string_equal(strbuf_cstr(&kept), "by hand\n");
    end_change(&c);
}

TEST(change, file_from_before_the_agent_is_kept)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_strbuf_ struct strbuf kept = {0};
    struct change c;

    set_up(&h);
    write_live(&h, "a", "of the distribution\n");
    c = make_change(&h, (wanted){"1\n", "1\n", NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(change_accept(&c, NULL), 0);
    assert_non_null(c.files[0].notes.kept_as);
    assert_null(c.files[1].notes.kept_as);
    assert_int_equal(file_read_at(h.dir.replaced_fd, c.files[0].notes.kept_as, 4096, &kept, NULL), 0);
    assert_string_equal(strbuf_cstr(&kept), "of the distribution\n");
    end_change(&c);
}

/* The owner of the directory can exchange the previous file during the check. To read a
 * FIFO would take for ever, and a link may lead to a file of root. */
TEST(change, only_a_regular_file_is_kept)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_strbuf_ struct strbuf kept = {0};
    _cleanup_free_ char *path = NULL;
    struct change c;

    set_up(&h);
    write_live(&h, "a", "by hand\n");
    path = path_of(&h, "a");
    c = make_change(&h, (wanted){"1\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(mkfifo(path, 0600), 0);
    assert_int_equal(change_swap(&c, NULL), -EINVAL);
    end_change(&c);
    assert_int_equal(unlink(path), 0);
    c = make_change(&h, (wanted){"1\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(symlink("/etc/passwd", path), 0);
    assert_int_equal(change_swap(&c, NULL), 0);
    assert_int_equal(change_accept(&c, NULL), 0);
    assert_int_equal(file_read_at(h.dir.replaced_fd, c.files[0].notes.kept_as, 4096, &kept, NULL), 0);
    assert_string_equal(strbuf_cstr(&kept), "/etc/passwd"); /* the link itself */
    end_change(&c);
    assert_nothing_hidden(&h);
}

TEST(change, file_of_a_set_goes_with_its_key_and_foreign_files_stay)
{
    _cleanup_host_ struct host h = {0};

    set_up(&h);
    write_live(&h, "foreign", "x\n");
    accept_texts(&h, (wanted){"1\n", "1\n", "1\n"});
    accept_texts(&h, (wanted){"1\n", NULL, "1\n"});
    assert_live(&h, "b", "");
    assert_live(&h, "c", "1\n");
    assert_live(&h, "foreign", "x\n");
}

TEST(change, remembered_values_do_not_replace_a_newer_file)
{
    _cleanup_host_ struct host h = {0};
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", NULL, NULL});
    c = make_change(&h, (wanted){"older\n", NULL, NULL});
    c.is_stale = true;
    c.revision = 6;
    assert_int_equal(change_stage(&c, NULL), CHANGE_KEPT);
    end_change(&c);
    assert_nothing_hidden(&h);
}

TEST(change, rollback_keeps_a_copy_of_a_file_that_was_edited_meanwhile)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_strbuf_ struct strbuf kept = {0};
    _cleanup_free_ char *name = NULL;
    struct change c;

    set_up(&h);
    accept_texts(&h, (wanted){"1\n", NULL, NULL});
    c = make_change(&h, (wanted){"2\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    write_live(&h, "a", "by hand\n");
    assert_int_equal(change_restore(&c, NULL), 0);
    name = file_copy_name(c.files[0].dest, ".edit");
    end_change(&c);
    assert_live(&h, "a", "1\n");
    assert_int_equal(file_read_at(h.dir.replaced_fd, name, 4096, &kept, NULL), 0);
    assert_string_equal(strbuf_cstr(&kept), "by hand\n");
}

TEST(change, original_outlives_a_recovery_without_its_directory)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_strbuf_ struct strbuf kept = {0};
    _cleanup_free_ char *name = NULL, *etc = NULL, *away = NULL;
    struct change c;

    set_up(&h);
    write_live(&h, "a", "by hand\n");
    c = make_change(&h, (wanted){"1\n", NULL, NULL});
    assert_int_equal(change_stage(&c, NULL), CHANGE_DIFFERS);
    assert_int_equal(change_swap(&c, NULL), 0);
    name = file_copy_name(c.files[0].dest, ".unrestored");
    end_change(&c);
    etc = path_of(&h, "");
    away = xasprintf("%s/away", h.top);
    assert_int_equal(rename(etc, away), 0);
    change_recover_all(&h.dir, (struct texts){0});
    assert_int_equal(file_read_at(h.dir.replaced_fd, name, 4096, &kept, NULL), 0);
    assert_string_equal(strbuf_cstr(&kept), "by hand\n");
}

TEST(change, another_link_to_a_file_keeps_its_mode)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_free_ char *path = NULL, *other = NULL;
    struct change c;
    struct stat st;

    set_up(&h);
    write_live(&h, "a", "one");
    path = path_of(&h, "a");
    other = path_of(&h, "of-root");
    assert_int_equal(link(path, other), 0);
    c = make_change(&h, (wanted){"one"});
    c.files[0].attrs.mode = 0600;
    assert_int_equal(change_stage(&c, NULL), CHANGE_SAME);
    end_change(&c);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(stat(other, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0644);
    assert_live(&h, "a", "one");
    assert_nothing_hidden(&h);
}

/* vfat and CIFS do so. */
static bool ignores_modes;

int fchmod(int fd, mode_t mode)
{
    return ignores_modes ? 0 : (int)syscall(SYS_fchmod, fd, mode);
}

TEST(change, file_system_that_ignores_modes_is_not_written_for_ever)
{
    _cleanup_host_ struct host h;
    struct stat before, after;

    set_up(&h);
    accept_texts(&h, (wanted){"1"});
    ignores_modes = true;
    struct change c = make_change(&h, (wanted){"1"});

    c.files[0].attrs.mode = 0640;
    assert_int_equal(chmod(c.files[0].dest, 0600), 0); /* what a new file gets */
    assert_int_equal(stat(c.files[0].dest, &before), 0);
    assert_int_equal(change_stage(&c, NULL), CHANGE_SAME);
    ignores_modes = false;
    assert_int_equal(stat(c.files[0].dest, &after), 0);
    assert_int_equal(after.st_ino, before.st_ino);
    end_change(&c);
    assert_nothing_hidden(&h);
}

TEST(change, mode_and_attributes_of_a_file_survive_a_change)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_free_ char *path = NULL;
    char value[8];
    struct stat st;

    set_up(&h);
    write_live(&h, "a", "1\n");
    path = path_of(&h, "a");
    assert_int_equal(chmod(path, 0600), 0);
    if (setxattr(path, "user.note", "kept", 4, 0) < 0) {
        SKIP("needs extended attributes");
    }
    accept_texts(&h, (wanted){"2\n", NULL, NULL});
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(getxattr(path, "user.note", value, sizeof(value)), 4);
}

TEST(change, secret_of_a_stranger_does_not_become_readable)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_free_ char *path = NULL, *etc = NULL;
    struct stat st;

    if (geteuid() != 0) {
        SKIP("needs root");
    }
    set_up(&h);
    write_live(&h, "a", "1\n");
    path = path_of(&h, "a");
    etc = path_of(&h, "");
    assert_int_equal(chown(path, 65534, 65534), 0);
    assert_int_equal(chmod(path, 0620), 0);
    assert_int_equal(chmod(etc, 01777), 0);
    accept_texts(&h, (wanted){"2\n", NULL, NULL});
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_uid, 0);
    assert_int_equal(st.st_mode & 07777, 0600);
}

/* A bit for each checked file. The first file is left out, and the second is absent. */
static unsigned checked_files(char *check, bool changes_last)
{
    struct service_file section = {.check.argv = (char *[]){check, NULL}};
    struct rendered_file rendered[] = {
        {.file = &section}, {.file = &section}, {.file = &section}, {.file = &section}};
    struct change_file files[] = {{.is_left_out = true}, {.is_absent = true}, {.kind = CHANGE_NONE},
        {.kind = changes_last ? CHANGE_REPLACE : CHANGE_NONE}};
    const struct change c = {.files = files, .n = 4, .has_new_check = true};
    const struct rendered r = {.files = rendered, .n = c.n};
    unsigned bits = 0;

    for (size_t i = 0; i < c.n; i++) {
        bits |= change_check_of(&c, &r, i) != NULL ? 1U << i : 0;
    }
    return bits;
}

TEST(checks, a_new_check_skips_missing_files_and_runs_once)
{
    assert_int_equal(checked_files((char[]){"{{.src}}"}, false), 1 << 2 | 1 << 3);
    assert_int_equal(checked_files((char[]){"true"}, false), 1 << 2);
    assert_int_equal(checked_files((char[]){"true"}, true), 1 << 3);
}

TEST_MAIN(UNIT(checks, a_new_check_skips_missing_files_and_runs_once),
    UNIT(change, accepted_files_are_the_new_ones_and_need_no_reload),
    UNIT(change, new_mode_comes_and_goes_with_the_other_files_of_its_change),
    UNIT(change, files_that_are_right_at_the_first_look_need_no_reload),
    UNIT(change, restored_files_are_those_before_edits_by_hand_included),
    UNIT(change, without_its_previous_file_a_new_file_stays),
    UNIT(change, refused_files_are_known_until_one_differs_or_an_operator_asks),
    UNIT(change, reapplied_files_stay_and_a_reload_is_owed),
    UNIT(change, edit_by_hand_is_drift_and_is_kept_when_a_new_value_replaces_it),
    UNIT(change, file_from_before_the_agent_is_kept), UNIT(change, only_a_regular_file_is_kept),
    UNIT(change, file_of_a_set_goes_with_its_key_and_foreign_files_stay),
    UNIT(change, remembered_values_do_not_replace_a_newer_file),
    UNIT(change, rollback_keeps_a_copy_of_a_file_that_was_edited_meanwhile),
    UNIT(change, original_outlives_a_recovery_without_its_directory),
    UNIT(change, another_link_to_a_file_keeps_its_mode),
    UNIT(change, file_system_that_ignores_modes_is_not_written_for_ever),
    UNIT(change, mode_and_attributes_of_a_file_survive_a_change),
    UNIT(change, secret_of_a_stranger_does_not_become_readable))
