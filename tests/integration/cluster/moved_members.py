"""Members that come back with new IP addresses."""

import os
import sys
import unittest

from cluster import Cluster, decree, until

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "chaos"))
import disk  # pylint: disable=wrong-import-position
import net  # pylint: disable=wrong-import-position


def move(members, new_list, swap):
    """Stops the members and starts them at other addresses. new_list: all of them are told the new
    addresses with --initial-cluster. swap: they take each other's addresses."""
    def arguments(member):
        words = member.arguments()
        return words, words.index("--initial-cluster") + 1
    words, at = arguments(members[0])
    old = words[at]
    places = [(m.host, m.peer_port) if swap else (f"127.0.0.{10 + i}", m.peer_port)
              for i, m in enumerate(members)]
    for member, place in zip(members, reversed(places) if swap else places):
        assert member.stop() == 0
        member.host, member.peer_port = place
    for member in members:
        words, at = arguments(member)
        words[at] = words[at] if new_list else old
        member.start(arguments=words)


def wait_listed(cluster):
    """Waits until each member lists every member where it is now."""
    urls = {m.name: [m.peer_url] for m in cluster.members}

    def listed(member):
        table = member.ask("/v3/cluster/member/list", {})
        return table and urls == {m["name"]: m["peerURLs"] for m in table["members"]}
    for member in cluster.members:
        # After a refused update, a follower has waited for four election timeouts.
        until(60, f"{member.name} lists {urls}", lambda m=member: listed(m))


class MovedMembers(unittest.TestCase):
    def check(self, choose, new_list=False, swap=False):
        """`choose` takes the leader and the followers, and returns the members that move."""
        with Cluster(3) as cluster:
            leader = cluster.start()
            moved = choose(leader, [m for m in cluster.members if m is not leader])
            move(moved, new_list, swap)
            wait_listed(cluster)
            if len(moved) == 2:  # they have learned each other's address, too
                stays, = (m for m in cluster.members if m not in moved)
                self.assertEqual(stays.stop(), 0)
            for member in moved:
                until(20, f"{member.name} serves", member.serves)

    def test_one_of_three_moves(self):
        self.check(lambda leader, followers: [leader])

    def test_two_followers_move_at_once(self):
        self.check(lambda leader, followers: followers)

    def test_leader_and_follower_move_at_once(self):
        self.check(lambda leader, followers: [leader, followers[0]])

    def test_all_move_at_once_with_a_new_initial_cluster(self):
        self.check(lambda leader, followers: [leader, *followers], new_list=True)

    def test_two_followers_swap_their_addresses(self):
        self.check(lambda leader, followers: followers, swap=True)

    def test_leader_and_follower_swap_their_addresses(self):
        self.check(lambda leader, followers: [leader, followers[0]], swap=True)

    def test_a_member_that_has_swapped_corrects_the_list_as_the_leader(self):
        with Cluster(3) as cluster:
            cluster.start()
            cluster.wait_published()
            stays, *moved = cluster.members
            stays.stop()
            words = stays.arguments()
            move(moved, new_list=False, swap=True)
            stays.start("--election-timeout=5000", arguments=words)
            cluster.wait_leader(30)
            wait_listed(cluster)

    def test_a_member_that_advertises_a_wrong_url_names_it(self):
        with Cluster(3) as cluster:
            cluster.start()
            member = cluster.members[0]
            self.assertEqual(member.stop(), 0)
            words, typo = member.arguments(), f"http://127.0.0.33:{member.peer_port}"
            words[words.index("--listen-peer-urls") + 1] = f"http://127.0.0.3:{member.peer_port}"
            words[words.index("--initial-advertise-peer-urls") + 1] = typo
            member.start(arguments=words)
            until(30, "it misses a leader", lambda: "no leader is known:" in member.log())
            self.assertRegex(
                member.log(), f"no leader .* --initial-advertise-peer-urls.* advertised_url={typo}")

    def test_an_operator_cannot_give_away_the_url_of_a_dead_member(self):
        with Cluster(3) as cluster:
            leader = cluster.start()
            cluster.wait_published()
            dead = next(m for m in cluster.members if m is not leader)
            until(20, "the member answers", dead.serves)
            before = len(leader.log())
            dead.kill9()
            until(20, "the link is down", lambda: "no link to a member" in leader.log()[before:])
            done = decree("member", "update", leader.name, "--peer-urls", dead.peer_url,
                          endpoints=leader.url)
            self.assertIn("already exists", done.stderr)

    def test_a_host_which_listens_on_all_addresses_gets_a_new_one(self):
        try:
            network = self.enterContext(net.Network(["h1", "h2", "h3"]))
        except disk.Skip as e:
            self.skipTest(str(e))
        with Cluster(3) as cluster:
            for member, host in zip(cluster.members, network.hosts):
                member.host, member.prefix = host.address, host.prefix
            cluster.start()
            cluster.wait_published()
            member = cluster.members[0]
            words = member.arguments()
            at = words.index("--listen-client-urls")
            words[at:words.index("--initial-cluster")] = [
                f"--listen-client-urls=http://0.0.0.0:{member.client_port}",
                f"--listen-peer-urls=http://0.0.0.0:{member.peer_port}"]
            self.assertEqual(member.stop(), 0)
            member.host = f"{net.SUBNET}.50"
            net.run(*member.prefix, "ip", "-batch", "-",
                    text=f"addr flush dev eth0\naddr add {member.host}/24 dev eth0")
            member.start(arguments=words)
            wait_listed(cluster)


if __name__ == "__main__":
    unittest.main()
