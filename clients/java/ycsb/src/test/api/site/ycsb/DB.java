package site.ycsb;

import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.Vector;

public abstract class DB {
    private Properties configuration = new Properties();

    public void setProperties(Properties values) {
        configuration = values;
    }

    public Properties getProperties() {
        return configuration;
    }

    public void init() throws DBException {
    }

    public void cleanup() throws DBException {
    }

    public abstract Status read(String table, String key, Set<String> fields, Map<String, ByteIterator> out);

    public abstract Status scan(
            String table, String from, int count, Set<String> fields, Vector<HashMap<String, ByteIterator>> out);

    public abstract Status update(String table, String key, Map<String, ByteIterator> fields);

    public abstract Status insert(String table, String key, Map<String, ByteIterator> fields);

    public abstract Status delete(String table, String key);
}
