/// What a node of an expression does. The raw value of an operator is its name in pipelines.
package enum ExpressionOperator: String, CaseIterable, BitwiseCopyable {
    // Values without an operator.
    case constant, path, variable
    case object, array
    /// The lower bound of the range that a value lies in (`$bucket`).
    case bucket
    /// The sort values of a row and its output, for `$top` and `$bottom`: see `Selection`.
    case ranked

    case bind = "$let"

    // Numbers.
    case add = "$add"
    case subtract = "$subtract"
    case multiply = "$multiply"
    case divide = "$divide"
    case mod = "$mod"
    case abs = "$abs"
    case round = "$round"
    case trunc = "$trunc"
    case floor = "$floor"
    case ceil = "$ceil"
    case pow = "$pow"
    case sqrt = "$sqrt"
    case exp = "$exp"
    case ln = "$ln"
    case log = "$log"
    case log10 = "$log10"
    case sin = "$sin"
    case cos = "$cos"
    case tan = "$tan"
    case asin = "$asin"
    case acos = "$acos"
    case atan = "$atan"
    case atan2 = "$atan2"
    case sinh = "$sinh"
    case cosh = "$cosh"
    case tanh = "$tanh"
    case asinh = "$asinh"
    case acosh = "$acosh"
    case atanh = "$atanh"
    case degreesToRadians = "$degreesToRadians"
    case radiansToDegrees = "$radiansToDegrees"
    case bitAnd = "$bitAnd"
    case bitOr = "$bitOr"
    case bitXor = "$bitXor"
    case bitNot = "$bitNot"
    case rand = "$rand"

    // Conditions.
    case eq = "$eq"
    case ne = "$ne"
    case gt = "$gt"
    case gte = "$gte"
    case lt = "$lt"
    case lte = "$lte"
    case cmp = "$cmp"
    case and = "$and"
    case or = "$or"
    case not = "$not"
    case cond = "$cond"
    case ifNull = "$ifNull"
    case choose = "$switch"

    // Texts.
    case concat = "$concat"
    case toLower = "$toLower"
    case toUpper = "$toUpper"
    case substrCP = "$substrCP"
    case strLenCP = "$strLenCP"
    case split = "$split"
    case trim = "$trim"
    case ltrim = "$ltrim"
    case rtrim = "$rtrim"
    case regexMatch = "$regexMatch"
    case regexFind = "$regexFind"
    case regexFindAll = "$regexFindAll"
    case replaceOne = "$replaceOne"
    case replaceAll = "$replaceAll"
    case indexOfCP = "$indexOfCP"
    case indexOfBytes = "$indexOfBytes"
    case strLenBytes = "$strLenBytes"
    case substr = "$substr"
    case substrBytes = "$substrBytes"
    case strcasecmp = "$strcasecmp"

    // Arrays.
    case size = "$size"
    case arrayElemAt = "$arrayElemAt"
    case contains = "$in"
    case slice = "$slice"
    case filter = "$filter"
    case map = "$map"
    case concatArrays = "$concatArrays"
    case first = "$first"
    case last = "$last"
    case isArray = "$isArray"
    case reduce = "$reduce"
    case range = "$range"
    case zip = "$zip"
    case indexOfArray = "$indexOfArray"
    case reverseArray = "$reverseArray"
    case sortArray = "$sortArray"
    case firstN = "$firstN"
    case lastN = "$lastN"
    case minN = "$minN"
    case maxN = "$maxN"
    case top = "$top"
    case topN = "$topN"
    case bottom = "$bottom"
    case bottomN = "$bottomN"

    // Arrays as sets.
    case setUnion = "$setUnion"
    case setIntersection = "$setIntersection"
    case setDifference = "$setDifference"
    case setEquals = "$setEquals"
    case setIsSubset = "$setIsSubset"
    case anyElementTrue = "$anyElementTrue"
    case allElementsTrue = "$allElementsTrue"

    // Objects.
    case mergeObjects = "$mergeObjects"
    case objectToArray = "$objectToArray"
    case arrayToObject = "$arrayToObject"
    case getField = "$getField"
    case setField = "$setField"
    case unsetField = "$unsetField"

    // Over all operands, or over the elements of the only operand if it is an array.
    case sum = "$sum"
    case avg = "$avg"
    case min = "$min"
    case max = "$max"
    case stdDevPop = "$stdDevPop"
    case stdDevSamp = "$stdDevSamp"

    // Over the numbers of an array.
    case median = "$median"
    case percentile = "$percentile"

    // Dates.
    case year = "$year"
    case month = "$month"
    case dayOfMonth = "$dayOfMonth"
    case dayOfWeek = "$dayOfWeek"
    case dayOfYear = "$dayOfYear"
    case hour = "$hour"
    case minute = "$minute"
    case second = "$second"
    case millisecond = "$millisecond"
    case dateTrunc = "$dateTrunc"
    case dateToString = "$dateToString"
    case week = "$week"
    case isoWeek = "$isoWeek"
    case isoWeekYear = "$isoWeekYear"
    case isoDayOfWeek = "$isoDayOfWeek"
    case dateFromString = "$dateFromString"
    case dateFromParts = "$dateFromParts"
    case dateToParts = "$dateToParts"
    case dateAdd = "$dateAdd"
    case dateSubtract = "$dateSubtract"
    case dateDiff = "$dateDiff"

    // Types.
    case type = "$type"
    case toText = "$toString"
    case toInt = "$toInt"
    case toLong = "$toLong"
    case toDouble = "$toDouble"
    case toDecimal = "$toDecimal"
    case toObjectID = "$toObjectId"
    case toUUID = "$toUUID"
    case toDate = "$toDate"
    case toBool = "$toBool"
    case convert = "$convert"
    case isNumber = "$isNumber"

    /// How many operands the operator takes when they are given as a list.
    var operandCounts: ClosedRange<Int> {
        switch self {
        case .add, .multiply, .concat, .concatArrays, .and, .or, .mergeObjects, .sum, .avg, .min, .max: 0...Int.max
        case .subtract, .divide, .mod, .pow, .eq, .ne, .gt, .gte, .lt, .lte, .cmp, .split, .arrayElemAt, .contains: 2...2
        case .setUnion, .setIntersection, .bitAnd, .bitOr, .bitXor, .stdDevPop, .stdDevSamp: 0...Int.max
        case .log, .atan2, .strcasecmp, .setDifference, .setIsSubset: 2...2
        case .ifNull, .setEquals: 2...Int.max
        case .indexOfArray, .indexOfCP, .indexOfBytes: 2...4
        case .round, .trunc: 1...2
        case .slice, .range: 2...3
        case .cond, .substrCP, .substr, .substrBytes: 3...3
        default: 1...1
        }
    }

    /// The names of the operands when they are given as a map. The first `required` ones have to be there.
    var operandNames: (names: [StaticString], required: Int)? {
        switch self {
        case .cond: (["if", "then", "else"], 3)
        case .trim, .ltrim, .rtrim: (["input", "chars"], 1)
        case .bind: (["vars", "in"], 2)
        case .regexMatch, .regexFind, .regexFindAll: (["input", "regex", "options"], 2)
        case .replaceOne, .replaceAll: (["input", "find", "replacement"], 3)
        case .filter: (["input", "cond", "limit", "as", "arrayIndexAs"], 2)
        case .map: (["input", "in", "as", "arrayIndexAs"], 2)
        case .reduce: (["input", "in", "initialValue", "valueAs", "as", "arrayIndexAs"], 3)
        case .zip: (["inputs", "useLongestLength", "defaults"], 1)
        case .sortArray, .top, .bottom: (["input", "sortBy"], 2)
        case .topN, .bottomN: (["input", "n", "sortBy"], 3)
        case .firstN, .lastN, .minN, .maxN: (["input", "n"], 2)
        case .median: (["input", "method"], 1)
        case .percentile: (["input", "p", "method"], 2)
        case .getField, .unsetField: (["field", "input"], 2)
        case .setField: (["field", "input", "value"], 3)
        case .convert: (["input", "to", "onError", "onNull"], 2)
        case .week, .isoWeek, .isoWeekYear, .isoDayOfWeek: (["date", "timezone"], 1)
        case .dateFromString: (["dateString", "format", "timezone", "onError", "onNull"], 1)
        case .dateFromParts:
            (
                [
                    "year", "month", "day", "isoWeekYear", "isoWeek", "isoDayOfWeek", "hour", "minute", "second", "millisecond",
                    "timezone",
                ], 0
            )
        case .dateToParts: (["date", "timezone", "iso8601"], 1)
        case .dateAdd, .dateSubtract: (["startDate", "unit", "amount", "timezone"], 3)
        case .dateDiff: (["startDate", "endDate", "unit", "timezone", "startOfWeek"], 3)
        case .year, .month, .dayOfMonth, .dayOfWeek, .dayOfYear, .hour, .minute, .second, .millisecond: (["date", "timezone"], 1)
        case .dateTrunc: (["date", "unit", "binSize", "timezone", "startOfWeek"], 2)
        case .dateToString: (["date", "format", "timezone", "onNull"], 1)
        default: nil
        }
    }

    /// Whether its operands always come as a map.
    var needsNames: Bool {
        switch self {
        case .year, .month, .dayOfMonth, .dayOfWeek, .dayOfYear, .hour, .minute, .second, .millisecond: false
        case .week, .isoWeek, .isoWeekYear, .isoDayOfWeek, .cond, .getField: false
        default: operandNames != nil
        }
    }
}
