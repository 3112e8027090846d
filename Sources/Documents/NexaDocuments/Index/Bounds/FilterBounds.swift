import CSupport
import NexaDocumentModel

/// What a filter says about the values that its matches have, so that they can be looked up in an index.
///
///     {"city": "Rome", "age": {"$gte": 18}, "$or": [{"vip": true}, {"since": {"$lt": 5}}]}
///
///     conditions   city "Rome" · age 18...
///     unions       [vip true | since ...5]
package struct FilterBounds: Sendable {
    /// A condition on the values at one path.
    package struct Condition: Equatable, Sendable {
        /// Whether a document that has one of `values` at the path meets the condition.
        package enum Certainty: Sendable {
            /// It meets the condition.
            case always
            /// It does, unless that value is null: an index has the same entry for a missing field.
            case unlessNull
            /// It may.
            case perhaps
        }

        /// Dotted.
        package let path: [UInt8]
        /// Each match has at least one of these at the path.
        package let values: ValueRanges
        package let certainty: Certainty
        /// A negation, such as `$ne`: all of a match's values at the path are among `values`, not
        /// just one. `certainty` then describes documents for which that holds.
        package var isUniversal = false
        /// A null among `values` does not stand for a missing field.
        var requiresField = false
        /// Conditions with the same number, other than 0, are on a direct field of one element of
        /// an `$elemMatch`.
        var element = 0

        package init(path: [UInt8], values: ValueRanges, certainty: Certainty) {
            self.path = path
            self.values = values
            self.certainty = certainty
        }
    }

    /// The filter's, with which the values are encoded.
    package var collation: Collation = .binary
    /// All of them hold for a match.
    package var conditions: [Condition] = []
    /// Likewise, the cells in which it has a point. Only a `2dsphere` field is searched by them.
    package var regions: [Condition] = []
    /// For a match, at least one element of each list holds.
    package var unions: [[FilterBounds]] = []
    /// Conditions and unions together say all that the filter does.
    package var isKnown = true

    /// Nothing matches.
    package var isEmpty: Bool { conditions.contains { $0.values.isEmpty } || unions.contains { $0.allSatisfy(\.isEmpty) } }
}

extension FilterBounds {
    /// Bounds the conditions of a branch that are compared with those of the others.
    private static let factorCountMax = 8

    /// Whether anything is said of the values at this path.
    package func names(_ path: [UInt8]) -> Bool {
        conditions.contains { $0.path == path } || regions.contains { $0.path == path }
            || unions.contains { $0.contains { $0.names(path) } }
    }

    /// Whether every match of the filter also matches `other`. May say no where it does.
    package func implies(_ other: FilterBounds) -> Bool {
        other.isKnown && other.conditions.allSatisfy(implies) && other.unions.allSatisfy { $0.contains(where: implies) }
    }

    func implies(_ needed: Condition) -> Bool {
        guard let certain = needed.certainValues else { return false }
        return conditions.contains {
            $0.path == needed.path && ($0.isUniversal || !needed.isUniversal)
                && ($0.values.isSubset(of: certain) || (needed.certainty == .unlessNull && $0.requiresField))
        } || unions.contains { $0.allSatisfy { $0.implies(needed) } }
    }

    /// Whether every match has a value at this path.
    package func requiresField(at path: [UInt8]) -> Bool { implies(.exists(at: path)) }

    /// Adds the conjuncts of `other`.
    package mutating func require(_ other: FilterBounds) {
        conditions += other.conditions
        regions += other.regions
        unions += other.unions
        isKnown = isKnown && other.isKnown
    }

    /// Adds a disjunction in normal form: nested ones are flattened, unsatisfiable branches are
    /// dropped, conditions that all branches have are factored out, and those on one path are
    /// merged as by `$in`.
    mutating func require(oneOf written: [FilterBounds], keepsBranches: Bool = false) {
        var branches = written.filter { !$0.isEmpty }.flatMap { branch in
            branch.isKnown && branch.conditions.isEmpty && branch.unions.count == 1 ? branch.unions[0] : [branch]
        }
        if branches.count == 1 { return require(branches[0]) }
        if !keepsBranches, !factor(&branches) { return }
        guard let path = branches.first?.conditions.first?.path,
            branches.allSatisfy({
                $0.conditions.count == 1 && $0.conditions[0].path == path && !$0.conditions[0].isUniversal && $0.unions.isEmpty
                    && $0.regions.isEmpty
            })
        else { return unions.append(branches) }
        let isCertain = branches.allSatisfy { $0.isKnown && $0.conditions[0].certainty == .always }
        let values = ValueRanges(union: branches.flatMap { $0.conditions[0].values.ranges })
        var merged = Condition(path: path, values: values, certainty: isCertain ? .always : .perhaps)
        merged.requiresField = branches.allSatisfy { $0.requiresField(at: path) }
        conditions.append(merged)
    }

    /// Moves the conditions that all branches have out of them. False: that leaves a branch without
    /// bounds, so the disjunction adds none.
    private mutating func factor(_ branches: inout [FilterBounds]) -> Bool {
        // Conditions that are not certain may differ although their values are equal.
        let common = branches.first?.conditions.prefix(Self.factorCountMax).filter { condition in
            condition.certainty == .always
                && branches.allSatisfy { $0.conditions.prefix(Self.factorCountMax).contains(condition) }
        }
        for condition in common ?? [] {
            conditions.append(condition)
            for place in branches.indices { branches[place].conditions.removeAll { $0 == condition } }
        }
        guard let unbounded = branches.first(where: { $0.conditions.isEmpty && $0.regions.isEmpty && $0.unions.isEmpty })
        else { return true }
        isKnown = isKnown && unbounded.isKnown
        return false
    }

    /// The weaker bounds without these conditions, at any depth.
    package func removing(where isRemoved: (Condition) -> Bool) -> FilterBounds {
        var rest = self
        rest.conditions.removeAll(where: isRemoved)
        rest.unions = unions.map { $0.map { $0.removing(where: isRemoved) } }
        if rest.conditions.count < conditions.count { rest.isKnown = false }
        return rest
    }
}

extension FilterBounds.Condition {
    /// `{"$exists": true}`
    package static func exists(at path: [UInt8]) -> Self {
        var condition = Self(path: path, values: .present, certainty: .unlessNull)
        condition.requiresField = true
        return condition
    }

    /// Values that meet the condition for certain; nil: it is not known which.
    fileprivate var certainValues: ValueRanges? {
        switch certainty {
        case .always: values
        case .unlessNull: values.intersection(.aboveNull)
        case .perhaps: nil
        }
    }
}

extension ValueRanges {
    static let present = ValueRanges(ValueRange(NEXA_ORDER_NULL, through: NEXA_ORDER_EXT))
    static let aboveNull = ValueRanges(ValueRange(NEXA_ORDER_NAN, through: NEXA_ORDER_EXT))
    package static let nonArrays = ValueRanges(
        union: [ValueRange(NEXA_ORDER_NULL, through: NEXA_ORDER_MAP), ValueRange(NEXA_ORDER_BIN, through: NEXA_ORDER_EXT)])
    /// The values with which an index stores that a document has no value at the path.
    package static let missing = ValueRanges(ValueRange(NEXA_ORDER_NOWHERE, through: NEXA_ORDER_NULL))
}

extension FilterBounds {
    /// Bounds that say nothing of a filter.
    package init(unknownWith collation: Collation) { self.init(collation: collation, isKnown: false) }
}
