// Curator's lock, leader latch and cache on two gateways. zk_clients.py runs it. When it prints a
// line, the test acts, and then answers with a line.

import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;

public class CuratorRecipes {
    static void until(String what, Callable<Boolean> probe) throws Exception {
        for (int i = 0; !probe.call(); i++) {
            check(what, i < 1200);
            Thread.sleep(50);
        }
    }

    static void check(String what, boolean holds) {
        if (!holds) {
            System.out.println("failed: " + what);
            System.exit(1);
        }
    }

    static CuratorFramework connect(String address) {
        CuratorFramework client = CuratorFrameworkFactory.newClient(address, new RetryForever(100));
        client.start();
        return client;
    }

    public static void main(String[] gateways) throws Exception {
        CuratorFramework a = connect(gateways[0]), b = connect(gateways[1]);
        InterProcessMutex held = new InterProcessMutex(a, "/curator/lock");
        InterProcessMutex wanted = new InterProcessMutex(b, "/curator/lock");
        LeaderLatch first = new LeaderLatch(a, "/curator/latch"), second = new LeaderLatch(b, "/curator/latch");
        CuratorCache cache = CuratorCache.build(a, "/curator/cache");

        held.acquire();
        first.start();
        until("the first leads", first::hasLeadership);
        second.start();
        until("both take part", () -> second.getParticipants().size() == 2);
        check("only one leads", !second.hasLeadership());
        first.close();
        until("the second leads", second::hasLeadership);
        cache.start();
        b.create().creatingParentsIfNeeded().forPath("/curator/cache/x/y");
        until("the cache has the node", () -> cache.get("/curator/cache/x/y").isPresent());

        System.out.println("restart the first gateway");
        new Scanner(System.in).nextLine();
        until("the cache has the missed key", () -> cache.get("/curator/cache/from-v3").isPresent());
        b.delete().deletingChildrenIfNeeded().forPath("/curator/cache/x");
        until("the cache follows again", () -> cache.size() == 2);
        check("the lock is still held", !wanted.acquire(300, TimeUnit.MILLISECONDS));
        cache.close();
        a.close();
        check("the lock passes on", wanted.acquire(60, TimeUnit.SECONDS));
        System.out.println("done");
        System.exit(0);
    }
}
