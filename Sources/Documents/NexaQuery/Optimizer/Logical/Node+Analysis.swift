// What each stage does to the rows, as far as the rules need it. A form that is not recognized
// leaves the node opaque, which is always safe.

import NexaDocumentModel
import NexaWire

extension Node {
    mutating func analyze(_ succeeds: ConstantTest) {
        if isPinned { return }
        switch name {
        case "$match" where !isRewritten: kind = .match(Conjunct.all(in: written, stage: stage, timeNames: timeNames, succeeds))
        case "$skip": if let count = written.integer { kind = .slice(skip: count, limit: nil) }
        case "$limit": if let count = written.integer { kind = .slice(skip: 0, limit: count) }
        case "$sample": kind = .sample
        case "$sort": if let sort = try? SortSpec(written) { kind = .sort(Sort(keys: sort.keys)) }
        case "$set", "$addFields": analyzeSet()
        case "$project": analyzeProject()
        case "$unset":
            remove((written.textBytes == nil ? written.elements : [written]).compactMap(\.textBytes).map(PathText.init))
        case "$replaceRoot": analyzeRoot(findValue("newRoot", in: written) ?? .none)
        case "$replaceWith": analyzeRoot(written)
        case "$lookup", "$graphLookup": analyzeJoin()
        case "$unwind": analyzeUnwind()
        case "$setWindowFields": analyzeWindow()
        case "$group": analyzeGroup(Group(written), key: findValue("_id", in: written) ?? .none)
        case "$sortByCount": analyzeGroup(Group(), key: written)
        case "$bucket", "$bucketAuto": analyzeGroup(Group(), key: .none)
        case "$count": (kind, reads) = (.count, .none)
        case "$unionWith": kind = .union
        case "$facet": analyzeFacet(succeeds)
        default: break
        }
    }

    /// A join streams its array to an unwind directly behind it, so only what passes the join may
    /// pass the unwind.
    mutating func analyze(behind join: Node) {
        guard case .unwind = kind, case .map = join.kind, let arrayPath, arrayPath == join.arrayPath else { return }
        lineage.write(arrayPath, siblings: .subset)
    }

    /// It stays opaque, but needs only the fields that its pipelines read, and the rows that pass
    /// the leading `$match` stages of one of them.
    private mutating func analyzeFacet(_ succeeds: ConstantTest) {
        reads = .none
        var branches: [[[UInt8]]] = []
        written.forEachField { facet in
            var plan = LogicalPlan(scan: Scan(filter: .none), nodes: [])
            facet.value.forEachElement { element in
                element.forEachField { plan.nodes.append(Node($0.name.text, $0.value, stage: stage, timeNames: timeNames)) }
            }
            for index in plan.nodes.indices { plan.nodes[index].analyze(succeeds) }
            branches.append([])
            for node in plan.nodes {
                guard case .match(let conjuncts) = node.kind else { break }
                branches[branches.count - 1] += conjuncts.filter(\.isMovable).map(\.filter)
            }
            // A stage that the rule removes here may remain in the pipeline itself.
            if !ProjectionPushdown.apply(&plan), let fields = plan.scan?.fields {
                for field in fields { reads.insert(field) }
            } else {
                reads = .all
            }
        }
        guard !branches.contains(where: \.isEmpty) else { return }
        inputFilter = Conjunct.combine(branches.map(Conjunct.conjunction), with: "$or").withUnsafeBytes {
            Conjunct.all(in: $0, stage: stage, timeNames: timeNames, succeeds)
        }
        for index in inputFilter.indices { inputFilter[index].isImplied = true }
    }

    private mutating func analyzeSet() {
        var assignments: [Assignment] = []
        lineage.others = .kept
        written.forEachLeaf { lineage.write($0, copying: $1, siblings: .addsMissing) }
        written.forEachField { field in
            let reads = FieldSet(readBy: field.value)
            assignments.append(Assignment(name: field.name.topLevel, reads: reads, entry: field.entry, value: field.value))
        }
        kind = .map(assignments: assignments)
    }

    private mutating func remove(_ paths: [PathText]) {
        lineage.others = .kept
        for path in paths { lineage.write(path) }
        kind = .map(assignments: paths.map { Assignment(name: $0.topLevel, reads: .none) })
    }

    private mutating func analyzeProject() {
        var fields: [FieldWalk] = []
        written.forEachField { fields.append($0) }
        // `_id` decides only when it is alone.
        guard var leaf = (fields.first { !$0.isNamed("_id") || $0.value.flag == nil } ?? fields.first)?.value else { return }
        while var walk = FieldWalk(leaf), walk.next(), !walk.name.isOperator { leaf = walk.value }
        guard leaf.flag != nil || UpdateNumber(leaf) == nil else { return }
        if leaf.flag == false {
            var paths: [PathText] = []
            written.forEachLeaf { if $1.flag != true { paths.append($0) } }
            return remove(paths)
        }
        written.forEachLeaf { path, value in
            guard value.flag == true else { return lineage.write(path, copying: value, siblings: .addsMissing) }
            lineage.write(path, from: .init(path: path))
        }
        reads = .none
        for field in fields {
            if field.value.flag != false, field.value.fieldReference == nil || field.name.contains(.dot) {
                reads.insert(field.name)
            }
            reads.formUnion(FieldSet(readBy: field.value))
        }
        if !fields.contains(where: { $0.isNamed("_id") }) {
            lineage.write(.id, from: .init(path: .id))
            reads.insert(PathText.id)
        }
        kind = .map(assignments: nil)
    }

    private mutating func analyzeRoot(_ root: Bytes) {
        (kind, reads) = (.map(assignments: nil), FieldSet(readBy: root))
        // A path that does not lead through objects to an object fails the stage.
        if let path = root.fieldReference { lineage.others = .under(PathText(path)) }
        root.forEachLeaf { if !$0.isOperator { lineage.write($0, copying: $1, siblings: .same) } }
    }

    private mutating func analyzeJoin() {
        guard let target = findValue("as", in: written)?.textBytes else { return }
        var keys = FieldSet(readBy: findValue("let", in: written) ?? findValue("startWith", in: written) ?? .none)
        if let local = findValue("localField", in: written)?.textBytes { keys.insert(local) }
        lineage.others = .kept
        arrayPath = PathText(target)
        // It replaces an array on its path by an object.
        lineage.write(PathText(target), siblings: .subset)
        kind = .map(assignments: [Assignment(name: target.topLevel, reads: keys)])
    }

    private mutating func analyzeUnwind() {
        guard let path = (findValue("path", in: written) ?? written).fieldReference else { return }
        let index = findValue("includeArrayIndex", in: written)?.textBytes
        kind = .unwind(keepsRows: findValue("preserveNullAndEmptyArrays", in: written)?.flag == true, hasIndex: index != nil)
        (reads, lineage.others, arrayPath) = (.none, .kept, PathText(path))
        reads.insert(path)
        lineage.write(PathText(path))
        if let index { lineage.write(PathText(index), siblings: .subset) }
    }

    /// Only the partition key has a lineage: any other condition would change the windows.
    private mutating func analyzeWindow() {
        (kind, reads) = (.window, FieldSet(readBy: written))
        if let key = findValue("partitionBy", in: written)?.fieldReference, !key.contains(.dot) {
            lineage.write(PathText(key), from: .init(path: PathText(key)))
        }
        findValue("output", in: written)?.forEachField { lineage.write($0.name.topLevel) }
    }

    private mutating func analyzeGroup(_ group: Group, key: Bytes) {
        (kind, reads) = (.group(group), FieldSet(readBy: written))
        if key.kind != .map { lineage.write(.id, copying: key, siblings: .same) }
        key.forEachField { if !$0.name.isOperator { lineage.write(.id + [.dot] + $0.name, copying: $0.value, siblings: .same) } }
    }
}
