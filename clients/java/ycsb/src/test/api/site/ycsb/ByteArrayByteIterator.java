package site.ycsb;

public class ByteArrayByteIterator extends ByteIterator {
    private byte[] remaining;

    public ByteArrayByteIterator(byte[] bytes) {
        remaining = bytes;
    }

    @Override
    public byte[] toArray() {
        byte[] bytes = remaining;
        remaining = new byte[0];
        return bytes;
    }
}
