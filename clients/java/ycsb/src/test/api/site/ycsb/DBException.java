package site.ycsb;

public class DBException extends Exception {
    private static final long serialVersionUID = 1L;

    public DBException(Throwable cause) {
        super(cause);
    }
}
