package io.nexadb;

import static org.junit.Assert.assertEquals;

import org.junit.Test;

public class NodeTest {
    @Test
    public void queueingDoesNotRaiseTheRoundTrip() {
        Node node = new Node(new Address("localhost", 1), true);
        int load = 0;
        for (double[] step : new double[][] {{10, 10}, {20, 12}, {500, 12}, {3, 3}}) {
            node.measured(step[0], load++);
            assertEquals(step[1], node.roundTripMillis, 0);
        }
    }

    @Test
    public void aNodeThatSeemsFarIsMeasuredAgain() throws Exception {
        TestNode leader = TestNode.create().start("--node-name", "n1");
        // Every sample exceeds this threshold. Regular checks would take 200 s.
        try (FaultyProxy proxy = new FaultyProxy(leader);
                NexaClient client = NexaClient.create(proxy.uri() + "?localThresholdMS=0")) {
            client.database().collection("c").insertMany(Support.numbered(1));
            Support.eventually("the extra samples", () -> proxy.count(RequestType.PING) > 20);
        } finally {
            leader.kill();
        }
    }
}
