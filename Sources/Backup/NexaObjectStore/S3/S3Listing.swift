import NexaSystem

/// Collects the pages of ListObjectsV2. Only a page that says so ends the listing: an empty one
/// may be followed by more.
package struct S3Listing {
    /// S3 returns empty pages while it skips delete markers, about a thousand for each.
    private static let emptyPageCountMax: Int = 100_000
    private static let objectCountMax: Int = 20_000_000

    private let url: S3URL
    private let folder: String
    private let after: String?
    private var tokens: Set<String> = []
    private var token: String?
    private var emptyPageCount: Int = 0
    private var isComplete: Bool = false
    private var byteCounts: [[UInt8]: UInt64] = [:]

    package init(_ url: S3URL, folder: String, after: String?) {
        self.url = url
        self.folder = folder.isEmpty ? "" : folder + "/"
        self.after = after
    }

    /// Nil when the listing is complete.
    package var nextRequest: S3Request? {
        guard !isComplete else { return nil }
        var request = S3Request("GET", key: nil, query: ["list-type": "2"])
        if !(url.prefix + folder).isEmpty { request.query["prefix"] = url.prefix + folder }
        request.query["continuation-token"] = token
        // Servers disagree about a start outside the prefix; `add` filters in any case.
        if token == nil, let after, after.utf8.count > folder.utf8.count, after.utf8.starts(with: folder.utf8) {
            request.query["start-after"] = url.prefix + after
        }
        request.resultElement = "ListBucketResult"
        return request
    }

    /// Sorted here, because not every server lists in byte order.
    package var objects: [StoredObject] {
        byteCounts.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map {
            StoredObject(key: String(decoding: $0.key, as: UTF8.self), byteCount: $0.value)
        }
    }

    package mutating func add(_ page: XMLTree) throws(StorageError) {
        let countBefore: Int = byteCounts.count
        for entry in page.children where entry.name == "Contents" {
            guard let name = entry["Key"], name.utf8.starts(with: (url.prefix + folder).utf8),
                let byteCount = entry["Size"].flatMap({ UInt64($0) })
            else { throw invalid("has an entry without a size or outside the requested prefix") }
            let key: [UInt8] = Array(name.utf8.dropFirst(url.prefix.utf8.count))
            // Consoles create keys that end in a slash to show a folder.
            guard name.utf8.last != UInt8(ascii: "/"), (after ?? "").utf8.lexicographicallyPrecedes(key) else { continue }
            byteCounts[key] = byteCount
        }
        if byteCounts.count == countBefore { emptyPageCount += 1 }
        guard emptyPageCount <= Self.emptyPageCountMax, byteCounts.count <= Self.objectCountMax else {
            throw invalid("does not end")
        }
        guard let isTruncated = page["IsTruncated"].flatMap({ Bool($0) }) else {
            throw invalid("does not say whether it is complete")
        }
        isComplete = !isTruncated
        guard isTruncated else { return }
        guard let next = page["NextContinuationToken"], !next.isEmpty else {
            throw invalid("is truncated but has no continuation token; the server must support ListObjectsV2")
        }
        guard tokens.insert(next).inserted else { throw invalid("repeats a continuation token") }
        token = next
    }

    private func invalid(_ reason: String) -> StorageError { .remote(location: url.location, reason: "the listing " + reason) }
}
