package site.ycsb;

public class Status {
    public static final Status OK = new Status();
    public static final Status NOT_FOUND = new Status();
    public static final Status ERROR = new Status();
}
