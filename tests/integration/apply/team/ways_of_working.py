"""An apply undoes only what its author has seen. Each case is a way in which teams work, with real git and a real store. The stops
need no host. A line that is only called must succeed, so each case also shows that its earlier steps need no flag."""

import json
import unittest

from cluster import b64
from site_lab import PROGRESS_LINE, SiteLab
from transcripts import matches, transcript
from workplaces import Team

UNSEEN, RETURN = "has not seen version", "this brings back version"
GENERATE = 'mkdir -p site/values.d; echo "build: $RUN" >site/values.d/build.yaml'
RENAME = "git mv site/web/templates/motd site/web/templates/m; sed -i 's/src = motd/src = m/' site/web/conf.d/motd.conf; commit"
ALL_BRANCHES = "--depth=1 --no-single-branch"


class Way(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.team = Team(self.lab)

    def pair(self, **how):
        ann, bob = self.team.person("ann", **how), self.team.person("bob", **how)
        ann("apply")
        return ann, bob

    def with_job(self, **how):
        ann, job = self.team.person("ann"), self.team.job(**how)
        job("apply")
        return ann, job

    def limit_is(self, value):
        self.assertEqual(self.lab.value("/shop/limit"), str(value))

    def write_as_0_9_0(self, version):
        key = f"_decree/site/versions/log/{version:010}"
        record = json.loads(self.lab.value(key))
        older = json.dumps({name: value for name, value in record.items() if name not in ("place", "job", "file_ids")})
        puts = {key: older, "_decree/site/versions/head": str(version)}
        self.lab.store.call("/v3/kv/txn", {"success": [{"request_put": {"key": b64(k), "value": b64(v)}} for k, v in puts.items()]})


class OnePerson(Way):
    def test_without_git(self):
        self.team.person("ann", has_git=False, is_root=True)("apply; limit 200; apply; limit 100; apply")
        self.limit_is(100)

    def test_before_the_first_commit(self):
        self.assertNotIn("git fails", self.team.person("ann", has_git=False)("apply; git init -q; limit 200; apply"))

    def test_after_the_upgrade_from_0_9_0(self):
        self.team.person("old", has_git=False, is_root=True)("apply")
        self.write_as_0_9_0(1)
        self.team.person("new", has_git=False, is_root=True)("limit 200; apply")

    def test_an_amended_commit(self):
        self.team.person("ann")("apply; limit 200; commit; apply; limit 300; git commit -qa --amend -m again; apply")

    def test_a_reset_stops(self):
        self.team.person("ann").stops("apply; limit 200; commit; apply; git reset -q --hard HEAD~; apply", f"{UNSEEN} 2")

    def test_a_second_directory_of_the_same_user_stops(self):
        ann, bob = self.pair()
        bob("limit 500; commit; apply")
        ann("mkdir ../export; cd ../export; decree site export site; motd sorry; apply")
        ann.stops("port 81; commit; apply", f"{UNSEEN} 2, which bob")

    def test_an_export_that_is_moved_and_edited(self):
        _, bob = self.pair(has_git=False)
        bob("rm -r site; decree site export new; mv new site; limit 200; apply")

    def test_the_note_of_an_export_is_read_as_editors_save_it_and_only_with_its_digest(self):
        _, bob = self.pair(has_git=False)
        bob("rm -r site; decree site export site; mv site/.decree-base note; limit 200")
        for broken in "echo 1 0123456789abcdef", "echo 1", "printf '\\377\\0'", ":":
            bob.stops(f"{broken} >site/.decree-base; apply", UNSEEN)
        bob("printf '\\357\\273\\277 %s \\r\\n' \"$(cat note)\" >site/.decree-base; apply")

    def test_a_toggle_after_a_rollback(self):
        self.team.person("ann", has_git=False)("apply; limit 0; apply; rollback 1; limit 100; motd other; apply; limit 0; apply")


class TwoPeople(Way):
    def test_a_colleague_without_git_stops(self):
        ann, bob = self.pair(has_git=False)
        ann("limit 500; apply")
        bob.stops("motd hi; apply", f"{UNSEEN} 2, which ann has applied without git, .* in /shop/limit.*decree site export.*--base 2")

    def test_two_roots_stop(self):
        ann, bob = self.pair(has_git=False, is_root=True)
        ann("limit 500; apply")
        bob.stops("motd hi; apply", "CI=true")

    def test_a_second_login_in_a_shared_directory_stops_once(self):
        ann, bob = self.pair(has_git=False)
        bob.path = ann.path
        bob.stops("limit 200; apply", f"{UNSEEN} 1")
        bob("apply --base 1; limit 300; apply")

    def test_a_fix_that_is_committed_later_and_pulled(self):
        ann, bob = self.pair()
        ann("limit 500; apply; publish")
        bob.stops("motd hi; commit; apply", "with uncommitted changes.*git pull")
        bob("pull; limit 600; commit; apply")

    def test_a_commit_with_more_than_the_fix(self):
        ann, bob = self.pair()
        ann("limit 500; apply; motd tidy; publish")
        bob("pull; limit 600; commit; apply")

    def test_an_unpushed_revert_stops(self):
        ann, bob = self.pair()
        ann("limit 0; publish; apply; git revert --no-edit HEAD; apply")
        bob.stops("pull; motd hi; commit; apply", f"{UNSEEN} 3")

    def test_a_hotfix_that_sets_a_value_back_stops(self):
        ann, job = self.with_job(clone="")
        ann("limit 0; publish")
        job("apply")
        ann("limit 100; apply")
        job.stops("motd hi; commit; apply", f"{UNSEEN} 3")

    def test_an_old_branch_with_the_text_of_a_hotfix_stops(self):
        ann, bob = self.pair()
        bob("git checkout -qb old; motd hi; commit")
        ann("limit 0; publish; apply; limit 100; apply")
        bob.stops("git checkout -q main; pull; git merge -q --no-edit old; apply", f"{UNSEEN} 3")
        bob.stops("git checkout -q old; git merge -q --no-edit origin/main; apply", f"{UNSEEN} 3")

    def test_the_author_of_a_rollback_stops(self):
        ann, bob = self.pair(has_git=False)
        ann("limit 500; apply; port 0; apply")
        bob.stops("rollback 2; motd hi; apply", f"{UNSEEN} 2")

    def test_a_squash_onto_a_newer_main(self):
        ann, bob = self.pair()
        ann("git checkout -qb fix; limit 500; commit; apply; git push -q origin fix")
        bob("motd hi; commit; git fetch -q; git merge -q --squash origin/fix; commit; limit 600; commit; apply")

    def test_a_renamed_file(self):
        ann, bob = self.pair()
        ann("motd new; publish; apply")
        bob(f"pull; {RENAME}; apply")

    def test_the_rename_of_an_unseen_fix_stops(self):
        ann, bob = self.pair()
        ann("motd new; apply")
        bob.stops(f"{RENAME}; apply", "web/templates/motd:1")

    def test_a_fix_from_before_all_kept_versions_stops(self):
        ann, bob = self.pair()
        ann("motd fix; commit; apply; for i in $(seq 101 121); do limit $i; apply --no-plan --write-first; done")
        bob.stops("limit 121; port 81; commit; apply", "web/templates/motd:1")

    def test_a_pulled_line_of_a_service_with_inferred_keys(self):
        ann, bob = self.pair()
        ann("printf '[file more]\\nsrc = shop\\ndest = /etc/more\\n' >>site/web/conf.d/shop.conf; apply; publish")
        bob("pull; sed -i s,/etc/more,/etc/other, site/web/conf.d/shop.conf; commit; apply")

    def test_a_pulled_fix_of_a_site_with_two_clusters(self):
        ann, bob = self.pair()
        ann("decree site cluster production; echo 'clusters = staging, production' >site/site.conf; mkdir site/clusters")
        ann('for c in staging production; do echo "env: $c" >site/clusters/$c.yaml; done; limit 500; apply --to production; publish')
        bob("pull; limit 600; commit; apply --to production")

    def test_a_pulled_fix_that_git_stores_with_another_text(self):
        ann, bob = self.pair()
        ann("echo 'motd text eol=crlf' >.gitattributes; printf 'fix\\r\\n' >site/web/templates/motd; apply; publish")
        bob("pull; printf 'better\\r\\n' >site/web/templates/motd; commit; apply")

    def test_a_committed_fix_from_an_export(self):
        ann, bob = self.pair()
        ann("mkdir ../export; cd ../export; decree site export site; limit 500; apply")
        bob("limit 500; commit; limit 600; commit; apply")


class Jobs(Way):
    def change_own_line(self, **how):
        ann, job = self.with_job(**how)
        ann("limit 200; publish")
        job("apply")
        ann("motd a; commit; limit 300; publish")
        job("apply")
        self.limit_is(300)

    def test_a_shallow_job(self):
        self.change_own_line()

    def test_a_shallow_job_as_root(self):
        self.change_own_line(is_root=True)

    def test_a_job_without_git(self):
        self.change_own_line(first="rm -rf .git")

    def test_a_job_without_git_as_root(self):
        self.change_own_line(first="rm -rf .git", is_root=True)

    def test_a_generated_value_as_root(self):
        self.change_own_line(clone="", first="port $RUN", is_root=True)

    def test_a_person_beside_a_generated_file(self):
        ann, job = self.with_job(clone="", first=GENERATE)
        ann("motd a; publish")
        job("apply")
        self.write_as_0_9_0(2)
        ann("decree site export ../live; cp -r ../live/values.d site; motd b; apply")

    def test_a_job_out_of_order_stops(self):
        ann, job = self.with_job(clone=ALL_BRANCHES)
        ann("motd a; commit; git push -q origin HEAD:refs/heads/old")
        ann("commit; commit; limit 200; publish")
        job("apply")
        job.stops("git checkout -q old; apply", "shallow")

    def test_a_shallow_job_after_a_merged_hotfix(self):
        ann, job = self.with_job()
        ann("limit 500; apply; publish")
        self.assertNotIn("Version 3", job("apply"))
        ann("motd b; commit; limit 600; publish")
        job("apply")

    def test_the_base_of_another_cluster_is_an_error(self):
        ann, job = self.with_job()
        ann("limit 500; apply")
        self.assertIn("only reached version 2", job("apply --base 40", code=2))
        self.assertIn("not a whole number", job("apply --base HEAD", code=2))
        self.limit_is(500)

    def test_a_job_after_the_job_of_a_branch_stops(self):
        ann, job = self.with_job(clone=ALL_BRANCHES)
        ann("git checkout -qb fix; limit 500; commit; git push -q origin fix")
        job("git checkout -q fix; apply")
        ann("git checkout -q main; motd a; publish")
        job.stops("apply", f"{UNSEEN} 2")

    def test_a_rebased_merge(self):
        ann, job = self.with_job()
        ann("git checkout -qb fix; limit 500; commit; apply; git checkout -q main; motd a; commit; git cherry-pick fix; git push -q")
        job("apply")
        ann("motd b; commit; limit 600; publish")
        job("apply")

    def test_the_notes_go_with_their_version(self):
        ann, job = self.with_job()
        count = "decree get --prefix --keys-only _decree/site/versions/seen/ | grep -c seen/ || :"
        job("apply")
        self.assertEqual(ann(count), "0\n")
        ann("apply; apply; publish")
        job("apply; commit; apply")
        self.assertEqual(ann(count), "2\n")
        ann("for i in $(seq 101 119); do limit $i; apply --no-plan --write-first; done")
        self.assertEqual(ann(count), "2\n")
        self.assertEqual(ann(f"limit 1; apply >/dev/null 2>&1; {count}"), "0\n")


class BrokenGit(Way):
    def test_the_stop_has_the_words_of_git(self):
        ann, job = self.with_job(clone="")
        ann("limit 200; publish")
        job.stops("GIT_TEST_ASSUME_DIFFERENT_OWNER=1 apply", "git fails here: .*dubious ownership.*safe.directory.*--base 1")
        job.stops("PATH=$(dirname $(command -v decree)) apply", "git is not installed")
        self.assertIn("warning: git fails here", job("GIT_TEST_ASSUME_DIFFERENT_OWNER=1 apply --base 1"))

    def add_submodule(self, ann):
        ann("git init -q ../texts; cd ../texts; echo hello >motd; commit")
        ann("git submodule -q add ../texts site/web/templates/texts; sed -i 's,src = motd,src = texts/motd,' site/web/conf.d/motd.conf; publish; apply")

    def test_an_outdated_submodule_stops(self):
        ann, bob = self.pair()
        self.add_submodule(ann)
        mac = self.team.mac("cem")
        for colleague in bob, mac:
            colleague("pull; git submodule -q update --init")
        ann("(cd ../texts; echo fix >motd; commit); git submodule -q update --remote; publish; apply")
        for colleague in bob, mac:
            colleague.stops("pull; apply", "the submodule web/templates/texts is outdated.*git submodule update")
        for colleague in bob, mac:
            colleague("git submodule -q update; limit 200; decree plan")

    def test_the_job_for_a_pull_request_compares_a_submodule_and_shows_errors(self):
        ann, _ = self.pair()
        self.add_submodule(ann)
        compare = "decree site diff --rendered site --hosts ../hosts.json"
        (self.team.top / "hosts.json").write_text(json.dumps({"hosts": [{"host": "web1", "groups": ["web"]}]}))
        self.assertIn("No file and no command differs", ann(compare))
        self.assertIn("-hello\n+new\n", ann(f"echo new >site/web/templates/texts/motd; {compare}", code=1))
        told = ann(f"GIT_TEST_ASSUME_DIFFERENT_OWNER=1 {compare}", code=2)
        self.assertIn("dubious ownership", told)
        self.assertNotIn("Push", told)


class ScriptForMacos(Way):
    def setUp(self):
        super().setUp()
        _, self.job = self.with_job(clone="")
        self.mac = self.team.mac("cem")

    def test_it_corrects_itself_with_and_without_git(self):
        self.mac("apply; limit 200; apply; limit 300; apply; rm -rf .git; limit 400; apply site")
        self.mac.stops("cp -r site other; sed -i s/400/1/ other/values.yaml; apply other", f"{UNSEEN} 4")

    def test_it_stops_until_it_has_pulled(self):
        self.job("limit 500; apply; publish")
        self.mac.stops("motd a; apply", f"{UNSEEN} 2")
        self.mac("commit; pull; limit 600; apply")

    def test_a_stop_names_an_absolute_path_as_it_was_typed(self):
        self.job("limit 500; apply; publish")
        told = self.mac.stops("motd a; apply $PWD/site", f"{UNSEEN} 2")
        self.assertIn(f" {self.mac.path}/site has not seen", told)
        self.assertNotIn("/dev/shm/decree.", told)

    def test_a_job_stops_at_its_fix(self):
        self.mac("limit 500; apply")
        self.job.stops("motd a; commit; apply", "which cem has applied with uncommitted changes")

    def test_it_sends_its_commit_and_the_errors_of_git(self):
        self.assertIn("a higher limit", self.mac("limit 500; commit 'a higher limit'; apply >/dev/null; decree log"))
        self.mac.stops("limit 600; GIT_TEST_ASSUME_DIFFERENT_OWNER=1 apply", "dubious ownership")
        self.mac("GIT_TEST_ASSUME_DIFFERENT_OWNER=1 apply --base 2")


class Rollbacks(Way):
    def undo(self, edits, **how):
        ann, job = self.with_job(**how)
        ann(f"{edits}; publish")
        job("apply")
        ann("rollback 1")
        return ann, job

    def test_a_return_beside_a_generated_value_stops(self):
        ann, job = self.undo("limit 0", first=GENERATE)
        ann("motd a; publish")
        self.assertNotIn("decree rollback", job.stops("apply", f"{RETURN} 2 of ci, which ann has rolled back, in /shop/limit.*--base 3"))

    def test_a_newer_release_with_its_setting(self):
        ann, job = self.undo("limit 42; port 81")
        ann("limit 43; publish")
        self.assertIn("brings back its part in /shop/port", job("apply"))

    def test_the_correction_of_one_part(self):
        ann, job = self.undo("limit 0; motd sale")
        ann("limit 50; publish")
        self.assertIn("brings back its part in web/templates/motd:1", job("apply"))

    def test_the_revert_of_one_of_two_commits(self):
        ann, job = self.undo("limit 0; commit; git tag bad; motd sale")
        ann("git revert --no-edit bad; git push -q")
        job("apply")

    def test_a_revert_and_its_revert(self):
        ann, job = self.undo("limit 0")
        for line in "git revert --no-edit HEAD", "commit", "git revert --no-edit HEAD~":
            ann(f"{line}; git push -q")
            job("apply")
        self.limit_is(0)

    def test_a_correction_after_the_rollback_of_a_colleague(self):
        ann, bob = self.pair(has_git=False)
        ann("limit 0; apply")
        bob("rollback 1")
        ann("limit 50; apply")

    def test_a_correction_after_only(self):
        ann, job = self.with_job(clone="")
        for edit in "limit 0", "motd sale":
            ann(f"{edit}; publish")
            job("apply")
        ann("rollback --only 2; limit 50; publish")
        job("apply")

    def test_the_guard_outlasts_two_urgent_fixes(self):
        ann, job = self.with_job()
        ann("limit 0; publish; apply; rollback 1; git checkout -qb urgent HEAD~; motd a; commit; apply; motd b; commit; apply")
        ann("git checkout -q main; git merge -q --no-edit urgent; git push -q")
        job.stops("apply", RETURN)

    def test_a_job_with_overwrite_stops(self):
        _, job = self.undo("limit 0")
        job.stops("apply --overwrite", RETURN)

    def test_the_log_has_the_reason(self):
        ann, _ = self.pair()
        self.assertIn("back to version 1: carts are empty", ann("limit 0; apply; rollback 1 -m 'carts are empty'; decree log"))


class Guides(Way):
    def test_the_incidents_have_the_output_of_the_guides(self):
        self.lab.join("web1", "web2", "web3")
        ann, bob, job = self.team.person("ann"), self.team.person("bob"), self.team.job(clone="")
        ann(f"sed -i 's,/etc/,{self.lab.folder}/{{{{.host}}}}/,' site/web/conf.d/*; publish")
        job("apply")
        shown = [ann("limit 500; apply")]
        bob("pull; motd welcome; publish")
        shown.append(job("apply", code=1))
        ann("commit; pull; git push -q")
        shown.append(job("apply"))
        bob("pull; limit 0; publish")
        job("apply")
        ann("rollback")
        shown.append(job("apply", code=1))
        bob("git revert --no-edit HEAD; git push -q")
        shown.append(job("apply"))
        written = [output for page in ("team", "rollback") for _, _, output in transcript(f"docs/guides/{page}.md", r"(?:ann|job)\$")]
        for expected, told in zip(written, shown, strict=True):
            self.assertTrue(matches(expected, PROGRESS_LINE.sub("", told)), told)


class Base(Way):
    def test_it_lifts_each_stop_up_to_its_version(self):
        ann, bob = self.pair()
        ann("limit 500; apply")
        bob.stops("motd a; decree plan --base 1", f"{UNSEEN} 2")
        bob("decree plan --base 2; apply --base 2; limit 0; apply; rollback 3")
        bob.stops("apply --base 4", f"{RETURN} 4")
        bob("apply --base 5; echo 'secret = /db/' >site/site.conf")
        bob("for age in old new; do echo db/password: $age >../$age.yaml; apply --secrets ../$age.yaml; done")
        bob.stops("apply --secrets ../old.yaml --base 7", "bob has replaced it in version 8.*--base 8")
        bob("apply --secrets ../old.yaml --base 8")
        self.assertEqual(self.lab.value("/db/password"), "old")


if __name__ == "__main__":
    unittest.main()
