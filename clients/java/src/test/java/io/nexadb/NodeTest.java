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
}
