import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTextIndex
import NexaVectorIndex

extension IndexAccessMethods {
    /// The kinds of index that a node has. A new one is registered here.
    package static func builtIn(_ engine: Engine) -> IndexAccessMethods {
        IndexAccessMethods([SecondaryAccessMethod(), VectorAccessMethod(engine), TextAccessMethod(engine)])
    }

    /// The types of `builtIn`.
    package static var builtInTypes: [any IndexAccessMethod.Type] {
        [SecondaryAccessMethod.self, VectorAccessMethod.self, TextAccessMethod.self]
    }
}
