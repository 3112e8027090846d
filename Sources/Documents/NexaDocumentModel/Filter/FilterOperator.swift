// The names of filter operators.

/// An operator of the filter language.
enum FilterOperator {
    case eq, ne, gt, gte, lt, lte, `in`, nin, exists, not
    case type, mod, size, all, elemMatch
    case regex, options
    case geoWithin, geoIntersects, near, distance
    case and, or, nor, text, expr

    init?(_ name: UnsafeRawBufferPointer) {
        // No operator has a longer name, so no String is made of one.
        guard name.count <= 16 else { return nil }
        switch String(decoding: name, as: UTF8.self) {
        case "$eq": self = .eq
        case "$ne": self = .ne
        case "$gt": self = .gt
        case "$gte": self = .gte
        case "$lt": self = .lt
        case "$lte": self = .lte
        case "$in": self = .in
        case "$nin": self = .nin
        case "$exists": self = .exists
        case "$not": self = .not
        case "$and": self = .and
        case "$or": self = .or
        case "$nor": self = .nor
        case "$text": self = .text
        case "$expr": self = .expr
        case "$type": self = .type
        case "$mod": self = .mod
        case "$size": self = .size
        case "$all": self = .all
        case "$elemMatch": self = .elemMatch
        case "$regex": self = .regex
        case "$options": self = .options
        case "$geoWithin": self = .geoWithin
        case "$geoIntersects": self = .geoIntersects
        case "$near", "$nearSphere": self = .near
        case "$minDistance", "$maxDistance": self = .distance
        default: return nil
        }
    }
}
