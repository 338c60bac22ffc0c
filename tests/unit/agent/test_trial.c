#include "unit.h"

#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "file.h"
#include "trial.h"

/* A directory of a service, with the file `old`, the file `gone`, and `link`, which leads to `old`.
 */
struct host {
    char dir[64];
    const struct trial_base *base; /* of its trials, or NULL */
    uid_t user;                    /* runs them, unless it is 0 */
    struct strbuf out; /* what the command printed in the trial */
};

static void write_in(const struct host *h, const char *name, const char *text)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", h->dir, name);
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

    assert_int_equal(file_write_all(fd, bytes_str(text)), 0);
}

static void set_up(struct host *h)
{
    _cleanup_free_ char *link_path = NULL;

    (void)snprintf(h->dir, sizeof(h->dir), "/tmp/decree-test-trial-XXXXXX");
    assert_non_null(mkdtemp(h->dir));
    assert_int_equal(chmod(h->dir, 0755), 0);
    write_in(h, "old", "old\n");
    write_in(h, "gone", "gone\n");
    link_path = xasprintf("%s/link", h->dir);
    assert_int_equal(symlink("old", link_path), 0);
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
    (void)nftw(h->dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
    strbuf_deinit(&h->out);
}
#define _cleanup_host_ _cleanup_(tear_down)

/* Runs a script in the directory, with a new file in the place of `covered`, if not NULL, and without
 * the file `removed`, if not NULL. Returns its exit status. */
static int run_trial(struct host *h, const char *covered, const char *removed, const char *script)
{
    _cleanup_free_ char *dest = xasprintf("%s/%s", h->dir, covered != NULL ? covered : "");
    _cleanup_free_ char *gone = xasprintf("%s/%s", h->dir, removed != NULL ? removed : "");
    struct trial_file files[2];
    struct trial t = {.files = files, .base = h->base};
    int out[2], status, list;
    pid_t pid;

    if (covered != NULL) {
        files[t.n++] = (struct trial_file){.dest = dest,
            .contents = BYTES_LITERAL("staged\n"),
            .attrs = {0644, (uid_t)-1, (gid_t)-1},
            .dirs.attrs = {(mode_t)-1, (uid_t)-1, (gid_t)-1}};
    }
    if (removed != NULL) {
        files[t.n++] = (struct trial_file){.dest = gone, .is_gone = true};
    }
    list = trial_list(&t);
    assert_true(list >= 0);
    assert_int_equal(pipe(out), 0);
    pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        char *argv[] = {(char *)(uintptr_t) "decreed-agent", (char *)(uintptr_t)TRIAL_WORD,
            (char *)(uintptr_t) "/bin/sh", (char *)(uintptr_t) "-c", (char *)(uintptr_t)script,
            NULL};

        (void)dup2(list, STDIN_FILENO);
        (void)dup2(out[1], STDOUT_FILENO);
        (void)close(out[0]);
        (void)close(out[1]);
        if (h->user != 0 && (setgid(h->user) < 0 || setuid(h->user) < 0)) {
            _exit(1);
        }
        (void)prctl(PR_SET_DUMPABLE, 1); /* as after an exec; it needs its files in /proc */
        _exit(chdir(h->dir) == 0 ? trial_main(argv) : 1);
    }
    (void)close(list);
    (void)close(out[1]);
    strbuf_clear(&h->out);
    assert_int_equal(file_read_fd(out[0], 1 << 20, &h->out), 0);
    (void)close(out[0]);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void assert_file(const struct host *h, const char *name, const char *text)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", h->dir, name);
    _cleanup_strbuf_ struct strbuf b = {0};

    assert_int_equal(file_read(path, 4096, &b, NULL), 0);
    assert_string_equal(strbuf_cstr(&b), text);
}

static void skip_without_mounts(void)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_host_ struct host h = {0};

    set_up(&h);
    if (run_trial(&h, "new", NULL, "true") != 0) {
        SKIP("needs a mount namespace for the agent's checks");
    }
}

TEST(trial, command_sees_new_bytes_in_an_existing_file_and_nobody_else_does)
{
    _cleanup_host_ struct host h = {0};

    skip_without_mounts();
    set_up(&h);
    assert_int_equal(run_trial(&h, "old", NULL, "cat old"), 0);
    assert_string_equal(strbuf_cstr(&h.out), "staged\n");
    assert_file(&h, "old", "old\n");
}

TEST(trial, command_sees_new_and_removed_files_in_their_directory)
{
    _cleanup_host_ struct host h = {0};

    skip_without_mounts();
    set_up(&h);
    assert_int_equal(run_trial(&h, "new", "gone", "cat new old; ls"), 0);
    assert_string_equal(strbuf_cstr(&h.out), "staged\nold\nlink\nnew\nold\n");
    assert_file(&h, "gone", "gone\n");
}

TEST(trial, link_gives_way_and_its_target_keeps_its_bytes)
{
    _cleanup_host_ struct host h = {0};

    skip_without_mounts();
    set_up(&h);
    assert_int_equal(run_trial(&h, "link", NULL, "cat link old; test -L link && echo link"), 1);
    assert_string_equal(strbuf_cstr(&h.out), "staged\nold\n");
}

TEST(trial, files_written_beside_new_files_stay_in_the_trial)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_free_ char *path = NULL;

    skip_without_mounts();
    set_up(&h);
    assert_int_equal(run_trial(&h, "new", NULL, "echo 1 >pid; rm old; cat pid"), 0);
    assert_string_equal(strbuf_cstr(&h.out), "1\n");
    assert_file(&h, "old", "old\n");
    path = xasprintf("%s/pid", h.dir);
    assert_int_equal(access(path, F_OK), -1);
}

TEST(trial, mounts_below_a_covered_directory_stay_visible)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_free_ char *place = NULL;
    _cleanup_free_ char *staged = NULL;

    skip_without_mounts();
    if (geteuid() != 0) {
        SKIP("needs root");
    }
    set_up(&h);
    place = xasprintf("%s/old", h.dir);
    staged = xasprintf("%s/gone", h.dir);
    if (mount(staged, place, NULL, MS_BIND, NULL) < 0) {
        SKIP("needs the permission to mount");
    }
    (void)run_trial(&h, "new", NULL, "cat new old");
    assert_int_equal(umount(place), 0);
    assert_string_equal(strbuf_cstr(&h.out), "staged\ngone\n");
}

/* Exchanges `old` and `link` without a pause, until it is killed. */
static pid_t start_exchanges(const struct host *h)
{
    int fd = open(h->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    pid_t pid = fork();

    assert_true(fd >= 0 && pid >= 0);
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    }
    while (pid == 0) {
        (void)renameat2(fd, "old", fd, "link", RENAME_EXCHANGE);
    }
    (void)close(fd);
    return pid;
}

TEST(trial, owner_of_a_directory_cannot_lead_a_staged_file_elsewhere)
{
    _cleanup_host_ struct host h = {0};
    _cleanup_free_ char *path = NULL;
    pid_t pid;

    skip_without_mounts();
    set_up(&h);
    path = xasprintf("%s/link", h.dir);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(symlink("gone", path), 0);
    pid = start_exchanges(&h);
    for (int i = 0; i < 25; i++) {
        if (run_trial(&h, "old", NULL, "cat gone") == 0) {
            assert_string_equal(strbuf_cstr(&h.out), "gone\n");
        }
    }
    assert_int_equal(kill(pid, SIGKILL), 0);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
}

TEST(trial, exit_status_is_that_of_the_command)
{
    _cleanup_host_ struct host h = {0};

    skip_without_mounts();
    set_up(&h);
    assert_int_equal(run_trial(&h, "old", NULL, "exit 7"), 7);
}

/* The base has six new files and a new `old`, and lacks `gone`. Only the first trial can read the
 * list of the base, so the later trials must share its mounts. */
static void expect_shared_base(struct host *h)
{
    static const char *const names[] = {"gone", "old", "a", "b", "c", "d", "e", "below/f"};
    _cleanup_(trial_base_close) struct trial_base base = {0};
    struct trial_file files[ARRAY_SIZE(names)];
    char dests[ARRAY_SIZE(names)][128];

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        (void)snprintf(dests[i], sizeof(dests[i]), "%s/%s", h->dir, names[i]);
        files[i] = (struct trial_file){dests[i], .is_gone = i == 0, BYTES_LITERAL("base\n"),
            .attrs = {0640, (uid_t)-1, (gid_t)-1}, .dirs.attrs = {(mode_t)-1, (uid_t)-1, (gid_t)-1}};
    }
    assert_int_equal(trial_base_open(&base, trial_list(&(struct trial){files, .n = ARRAY_SIZE(files)})), 0);
    h->base = &base;
    assert_int_equal(run_trial(h, "a", "gone", "cat a b below/f old; stat -c %a b; ! test -e gone"), 0);
    assert_string_equal(strbuf_cstr(&h->out), "staged\nbase\nbase\nbase\n640\n");
    assert_int_equal(ftruncate(base.list_fd, 0), 0);
    assert_int_equal(run_trial(h, "new", "c", "cat a new; ! test -e c"), 0);
    assert_string_equal(strbuf_cstr(&h->out), "base\nstaged\n");
    assert_int_equal(run_trial(h, "b", NULL, "cat b c; ! test -e new"), 0);
    assert_string_equal(strbuf_cstr(&h->out), "staged\nbase\n");
    assert_file(h, "old", "old\n");
    h->base = NULL;
}

TEST(trial, trials_share_a_base_but_not_their_own_files)
{
    _cleanup_host_ struct host h = {0};

    SKIP_IF_EMULATED("qemu has a thread of its own, so setns refuses a mount namespace");
    skip_without_mounts();
    set_up(&h);
    expect_shared_base(&h);
}

TEST(trial, a_user_other_than_root_shares_a_base_too)
{
    _cleanup_host_ struct host h = {.user = geteuid() == 0 ? 65534 : 0};

    SKIP_IF_EMULATED("qemu has a thread of its own, so unshare refuses a user namespace");
    set_up(&h);
    assert_true(h.user == 0 || chown(h.dir, h.user, h.user) == 0);
    if (run_trial(&h, "new", NULL, "true") != 0) {
        SKIP("needs a mount namespace for the agent's checks");
    }
    expect_shared_base(&h);
}

TEST_MAIN(UNIT(trial, command_sees_new_bytes_in_an_existing_file_and_nobody_else_does),
    UNIT(trial, command_sees_new_and_removed_files_in_their_directory),
    UNIT(trial, link_gives_way_and_its_target_keeps_its_bytes),
    UNIT(trial, files_written_beside_new_files_stay_in_the_trial),
    UNIT(trial, mounts_below_a_covered_directory_stay_visible),
    UNIT(trial, owner_of_a_directory_cannot_lead_a_staged_file_elsewhere),
    UNIT(trial, exit_status_is_that_of_the_command),
    UNIT(trial, trials_share_a_base_but_not_their_own_files),
    UNIT(trial, a_user_other_than_root_shares_a_base_too))
