import NexaWire
import Testing

/// The generated message table against expectations that are written by hand, so that an accidental
/// edit of the request table cannot change a released type byte, permission or field unnoticed.
struct MessageTableTests {
    /// Byte, name, permission, place, `changes` for a write, and the indexed fields.
    private static let released = """
        01 CONNECT nothing connection client version dialect features database username password api_key purpose
        02 CREATE writeData loop changes collection data @writing op_id return create_database name
        03 READ read loop collection key @reading rev include_vector
        04 UPDATE writeData loop changes collection key updates @writing op_id return upsert if_match rev include_vector
        05 DELETE writeData loop changes collection key @writing op_id return if_match
        06 QUERY read loop collection filters @reading projection sort limit skip page stream batch_size rev include_vector \
        hint
        07 VECTOR_SEARCH read loop collection vector limit @reading filters field metric skip projection rev include_vector
        08 BATCH_WRITE writeData loop changes collection documents @writing op_id operations atomic ordered upsert
        09 PING nothing loop
        0A DISCONNECT nothing connection
        0B QUERY_TOON read pool @reading collection filters projection sort limit skip include_vector
        0C EXPORT_TOON read pool @reading collection filters projection sort limit skip include_vector
        0D IMPORT_TOON writeData pool changes @writing collection
        0E CREATE_USER admin pool changes @writing username password
        0F DELETE_USER admin pool changes @writing username
        10 LIST_USERS admin loop
        11 CHANGE_PASSWORD login pool changes @writing username
        12 ALTER_USER admin pool changes @writing username
        20 LIST_COLLECTIONS read loop @reading
        21 DROP_COLLECTION write pool changes @writing op_id collection name drop_database
        22 COLLECTION_STATS read pool @reading collection name get_database_stats
        23 GET_VECTORS read pool @reading
        24 CREATE_INDEX write pool changes @writing op_id collection keys name unique sparse filters expire_after vector \
        wait
        25 DROP_INDEX write pool changes @writing op_id collection name
        26 LIST_INDEXES read pool @reading collection
        27 COUNT read loop collection filters @reading hint
        28 AGGREGATE read loop @reading collection pipeline stream batch_size hint
        29 EXPLAIN read pool @reading collection filters projection sort limit skip page hint vector field metric pipeline
        2A MULTI_READ read loop collection keys @reading rev include_vector
        2B CANCEL login connection stream request_id
        2C STATUS login loop
        2D CURSOR_CREDIT login connection stream credit
        2E BIND read connection database collection
        2F DISTINCT read loop collection field filters @reading limit hint
        30 SUBSCRIBE_CHANGES read connection database collection operations resume_after after heartbeat_ms include_vector filters projection
        31 UNSUBSCRIBE_CHANGES login connection database collection subscription
        32 UPDATE_BY_FILTER writeData loop changes collection filters updates @writing op_id data many sort upsert return \
        projection start_after rev include_vector hint
        33 DELETE_BY_FILTER writeData loop changes collection filters @writing op_id many sort return projection start_after rev \
        include_vector hint
        34 LIST_OPERATIONS login loop
        35 KILL_OPERATION login loop
        36 COMPACT admin pool database collection
        37 TEXT_SEARCH read loop @reading collection limit skip filters projection rev include_vector
        38 HYBRID_SEARCH read pool @reading collection vector limit skip filters field metric projection rev include_vector
        39 SLOW_QUERIES login loop limit
        3A COLLECTION_LOAD login loop
        3B BEGIN read loop txn timeout_ms after wait_ms max_staleness_ms
        3C COMMIT login loop changes txn @writing op_id
        3D ABORT login loop txn
        3E SPLIT_POINTS read pool @reading collection
        40 LIST_DATABASES read loop @reading
        41 CREATE_DATABASE write pool changes @writing op_id name
        42 DROP_DATABASE admin pool changes @writing op_id name
        43 GET_DATABASE_STATS read pool @reading
        44 CREATE_COLLECTION write pool changes @writing op_id collection name dimensions
        45 BUILD_HNSW_INDEX write pool @reading collection
        46 RENAME_COLLECTION write pool changes @writing op_id collection
        47 ALTER_COLLECTION write pool changes @writing op_id collection
        48 ALTER_INDEX write pool changes @writing op_id collection name expire_after
        49 DESCRIBE_COLLECTION read pool @reading collection
        4B MATERIALIZE writeData pool changes @writing collection pipeline hint
        60 REPL_HELLO replication peers
        61 SNAPSHOT_BEGIN replication pool
        62 SNAPSHOT_GET replication pool
        63 SNAPSHOT_DONE replication pool
        64 STREAM_START_AT replication peers
        65 REPL_ACK replication peers
        66 READ_INDEX replication peers
        67 SHARED_RECORD replication peers
        68 FENCE replication peers
        69 PROMOTE replication peers
        6A PROMOTED replication peers
        6B SWITCHOVER replication peers
        6C VERIFY replication peers
        6D NODE_STATUS replication peers
        6E SLOT_ADMIN replication peers
        6F REPL_STOP replication peers
        70 MEMBERS replication peers
        71 CHANGE_MEMBERS replication peers
        72 RESYNC replication peers
        73 SNAPSHOT_HASH replication pool
        81 SUCCESS never peers
        82 ERROR never peers
        83 NOT_FOUND never peers
        84 DUPLICATE never peers
        85 STREAM_START never peers
        86 STREAM_CHUNK never peers
        87 STREAM_END never peers
        88 PONG never peers
        90 CHANGE_EVENT never peers
        E0 REPL_WELCOME never peers
        E1 SNAPSHOT_MANIFEST never peers
        E2 SNAPSHOT_CHUNK never peers
        E4 WAL_BATCH never peers
        E5 HEARTBEAT never peers
        E6 READ_INDEX_REPLY never peers
        E7 TOPOLOGY never peers
        E8 FENCED never peers
        EB SWITCHOVER_PROGRESS never peers
        EC VERIFY_PROGRESS never peers
        ED NODE_STATUS_REPLY never peers
        EE SLOT_ADMIN_REPLY never peers
        F0 MEMBERS_KEPT never peers
        F1 CHANGE_MEMBERS_REPLY never peers
        """
    private static let fieldSets: [Substring: [Substring]] = [
        "@reading": ["database", "after", "wait_ms", "max_staleness_ms", "read_concern", "timeout_ms"],
        "@writing": ["database", "durability", "w", "wtimeout_ms", "timeout_ms"],
    ]
    private static let compactForms: [MessageType: [RequestField]] = [
        .create: [.collection, .data], .read: [.collection, .key], .delete: [.collection, .key],
        .update: [.collection, .key, .updates], .query: [.collection, .filters], .count: [.collection, .filters],
        .distinct: [.collection, .field, .filters], .vectorSearch: [.collection, .vector, .limit],
        .batchWrite: [.collection, .documents], .updateByFilter: [.collection, .filters, .updates],
        .deleteByFilter: [.collection, .filters], .multiRead: [.collection, .keys],
    ]

    @Test func releasedMessagesKeepTheirProperties() throws {
        for line in Self.released.split(separator: "\n") {
            let words: [Substring] = line.split(separator: " ")
            let type = try #require(UInt8(words[0], radix: 16).flatMap(MessageType.init), "\(line)")
            #expect("\(type.name) \(type.need) \(type.place)" == words[1...3].joined(separator: " "))
            #expect(type.isWrite == words.contains("changes"), "\(type.name)")
            let expected: [Substring] = words[4...].filter { $0 != "changes" }.flatMap { Self.fieldSets[$0] ?? [$0] }
            let actual: [Substring] = RequestField.allCases.filter(type.takes).map { "\($0.name)" }
            #expect(actual.sorted() == expected.sorted(), "\(type.name)")
        }
    }

    @Test func compactFormsKeepTheirPositions() throws {
        for (type, fields) in Self.compactForms {
            let parsed = RequestFields()
            let items: [MessagePackValue] = fields.indices.map { .int(Int64($0) + 1) }
            try MessagePackValue.array(items).encoded().withUnsafeBytes { raw in
                try parsed.parse(raw, type: type, acceptsCompact: true)
                for (position, field) in fields.enumerated() {
                    #expect(try parsed.int(field) == Int64(position) + 1, "\(type.name) \(field)")
                }
            }
        }
    }

    @Test func onlyWhatChangesSomethingMayBeSentAgain() {
        for type in MessageType.allCases where type.takes(.opID) { #expect(type.isWrite, "\(type.name)") }
        let repeatable = MessageType.allCases.filter { $0.takes(.opID) }.map(\.name).sorted()
        #expect(
            repeatable == [
                "ALTER_COLLECTION", "ALTER_INDEX", "BATCH_WRITE", "COMMIT", "CREATE", "CREATE_COLLECTION", "CREATE_DATABASE",
                "CREATE_INDEX", "DELETE",
                "DELETE_BY_FILTER", "DROP_COLLECTION", "DROP_DATABASE", "DROP_INDEX", "RENAME_COLLECTION", "RENAME_DATABASE",
                "UPDATE",
                "UPDATE_BY_FILTER",
            ])
    }

    @Test func everyRequestOfAClientHasAPlace() {
        for type in MessageType.allCases {
            #expect(
                (type.place == .peers) == (type.need == .never || type.need == .replication && !type.name.hasPrefix("SNAPSHOT")))
        }
        let held = MessageType.allCases.filter { $0.place == .connection }.map(\.name).sorted()
        #expect(
            held == ["BIND", "CANCEL", "CONNECT", "CURSOR_CREDIT", "DISCONNECT", "SUBSCRIBE_CHANGES", "UNSUBSCRIBE_CHANGES"])
    }
}
