import NexaDocumentModel
import NexaWire

/// A stage in a `LogicalPlan`.
package struct Node {
    package enum Kind {
        case match([Conjunct])
        /// `$skip`, then `$limit`.
        case slice(skip: Int, limit: Int?)
        case sample
        case sort(Sort)
        /// One row for each row, in their order. `assignments` are the parts of a stage that only
        /// adds or removes fields; nil: it makes a new row.
        case map(assignments: [Assignment]?)
        /// `keepsRows`: each row yields at least one.
        case unwind(keepsRows: Bool, hasIndex: Bool)
        case window
        case group(Group)
        case count
        case union
        /// No rule looks into it or moves anything across it.
        case opaque
    }

    package struct Sort {
        /// Empty: key order.
        package var keys: [SortSpec.Key]
        /// The most rows that later nodes take; nil: all.
        package var limit: Int?
        /// The only top-level fields that it has to keep; nil: all.
        package var fields: [[UInt8]]?
    }

    /// The part of a stage that writes into one top-level field.
    package struct Assignment {
        let name: PathText
        let reads: FieldSet
        /// Its name and value in a `$set`; no bytes in other stages.
        var entry: UnsafeRawBufferPointer = .none
        /// Its expression in a `$set`.
        var value: UnsafeRawBufferPointer = .none
    }

    package internal(set) var kind: Kind = .opaque
    /// The number of the written stage that it comes from, counted from 1.
    package let stage: Int
    package let name: String
    /// It stays opaque, because its meaning depends on what its rows hold at this stage.
    package var isPinned: Bool = false
    /// It differs from the written stage, so that has to be compiled again.
    package private(set) var isRewritten: Bool = false
    /// Of a `$lookup` or `$unionWith`: conjuncts that filter the rows of the other collection.
    package private(set) var innerFilter: [Conjunct] = []
    /// Of a `$lookup` that the next node unwinds: the fields of its documents that are needed; nil: all.
    package internal(set) var innerFields: [[UInt8]]?
    /// Of a `$facet`: conjuncts that all rows satisfy which it uses.
    var inputFilter: [Conjunct] = []
    /// Of a join or an unwind: the path of its array.
    var arrayPath: PathText?
    /// Of an unwind: the least limit that has been copied in front of it.
    var inputLimit: Int = .max
    var lineage = Lineage()
    /// What a map, unwind, window, group or `$facet` reads.
    var reads: FieldSet = .all
    let written: UnsafeRawBufferPointer
    /// Of a `$match`: see `FilterSubject.Times.named`.
    let timeNames: Set<String>
    private var madeArgument: [UInt8]?

    /// A written stage, which is opaque until it is analyzed.
    package init(_ name: String, _ argument: UnsafeRawBufferPointer, stage: Int, timeNames: Set<String>) {
        (self.name, written, self.stage, self.timeNames) = (name, argument, stage, timeNames)
    }

    /// A node that a rule makes. A match, slice or sort needs no `argument`.
    init(_ name: String, _ kind: Kind, argument: [UInt8]? = nil, stage: Int) {
        self.init(name, .none, stage: stage, timeNames: [])
        rewrite(kind, argument: argument)
    }

    /// Conjuncts that come from an enclosing pipeline.
    package init(match conjuncts: [Conjunct]) { self.init("$match", .match(conjuncts), stage: 0) }

    mutating func rewrite(_ kind: Kind, argument: [UInt8]? = nil) {
        (self.kind, madeArgument, isRewritten) = (kind, argument, true)
    }

    mutating func filterInnerRows(by conjuncts: [Conjunct]) {
        innerFilter += conjuncts
        isRewritten = true
    }

    /// The argument of `name`, for a node other than a match, slice or sort.
    package var argument: [UInt8] { madeArgument ?? Array(written) }

    /// It has a row for each row of its input.
    var isOneToOne: Bool {
        switch kind {
        case .map, .sort: true
        default: false
        }
    }

    /// A stage with an `innerFilter` is compiled twice, which multiplies with each level of
    /// pipelines within it.
    var takesInnerFilter: Bool { Self.nests(findValue("pipeline", in: written) ?? .none, atMost: 2) }

    private static func nests(_ pipeline: Bytes, atMost levelCount: Int) -> Bool {
        pipeline.elements.allSatisfy { stage in
            let join = findValue("$lookup", in: stage) ?? findValue("$unionWith", in: stage) ?? .none
            var inner: [Bytes] = findValue("pipeline", in: join).map { [$0] } ?? []
            findValue("$facet", in: stage)?.forEachField { inner.append($0.value) }
            return inner.allSatisfy { levelCount > 0 && nests($0, atMost: levelCount - 1) }
        }
    }

    /// It depends only on the number of its rows.
    var isCount: Bool {
        switch kind {
        case .count: true
        case .group(let group): group.countRow != nil
        default: false
        }
    }
}

extension Node {
    /// The node in the syntax of a pipeline. A slice can be two stages.
    package var stages: [MessagePackValue] {
        func decoded(_ bytes: [UInt8]) -> MessagePackValue { (try? MessagePackValue(decoding: bytes)) ?? .null }
        switch kind {
        case .match(let conjuncts) where isRewritten: return [["$match": decoded(Conjunct.conjunction(conjuncts.map(\.filter)))]]
        case .slice(let skip, let limit):
            return (skip > 0 || limit == nil ? [["$skip": .int(Int64(skip))]] : [])
                + (limit.map { [["$limit": .int(Int64($0))]] } ?? [])
        case .sort(let sort): return [["$sort": .map(sort.keys.map { .init($0.path.text.text, $0.direction) })]]
        default: return [.map([.init(name, decoded(argument))])]
        }
    }
}
