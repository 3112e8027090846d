package site.ycsb;

public abstract class ByteIterator {
    /** Returns the remaining bytes, and consumes them. */
    public abstract byte[] toArray();
}
