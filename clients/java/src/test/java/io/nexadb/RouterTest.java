package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotSame;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertSame;

import io.nexadb.errors.NexaException;
import io.nexadb.errors.ServerException;
import java.util.List;
import java.util.Map;
import org.junit.Test;

/** What a client remembers of moves. {@link HarnessTest} runs the cases that all clients share. */
public class RouterTest {
    private static NexaException moved(String database, String address) {
        return new ServerException("MOVED", "moved", Map.of("database", database, "cluster", List.of(address)));
    }

    @Test
    public void aRedirectRaisesOnlyThePositionOfTheNewOwner() {
        try (NexaClient client = NexaClient.create("nexadb://home")) {
            Session home = client.database().async().scope.session();
            Map<String, Object> details = Map.of("database", "shop", "cluster", List.of("far"), "epoch", 2L, "lsn", 7L);
            home.router.follow(new ServerException("MOVED", "moved", details), home);
            assertEquals(new Position(2, 7), home.router.ownerOf("shop").written);
            assertNull(home.written);
        }
    }

    @Test
    public void whatIsRememberedIsBounded() {
        // A session opens no connection before its first call.
        try (NexaClient client = NexaClient.create("nexadb://home")) {
            Session home = client.database().async().scope.session();
            Router router = home.router;
            assertNull(router.follow(moved("shop", "no address"), home));
            for (int port = 1; port <= Router.CLUSTERS_MAX; port++) {
                router.follow(moved("c" + port, "localhost:" + port), home);
            }
            assertSame(home, router.ownerOf("c1"));
            assertNotSame(home, router.ownerOf("c2"));
            for (int n = 0; n <= Router.DATABASES_MAX; n++) {
                router.follow(moved("d" + n, "home"), home);
            }
            assertSame(home, router.ownerOf("c2"));
        }
    }
}
