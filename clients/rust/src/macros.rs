/// Builds a [`Document`](crate::Document) from JSON-like syntax.
///
/// A value is `null`, an array, an object, or an expression that converts into a
/// [`Value`](crate::Value). A computed name goes in parentheses. `None` becomes null, so a filter
/// never loses a condition; for the same reason a repeated name is an error of the request.
///
/// ```
/// let (field, age) = ("city", 18);
/// let filter = nexadb::doc! {"age": {"$gte": age}, (field): {"$in": ["Oslo", null]}};
/// assert_eq!(filter["age"]["$gte"].as_i64(), Some(18));
/// ```
#[macro_export]
macro_rules! doc {
    ($($entries:tt)*) => { $crate::__value!(@object [] $($entries)*) };
}

#[doc(hidden)]
#[macro_export]
macro_rules! __value {
    (@object [$($done:expr,)*]) => {
        $crate::Document::from(::std::vec![$($done),*])
    };
    (@object [$($done:expr,)*] $name:tt : $value:tt $(, $($rest:tt)*)?) => {
        $crate::__value!(@object [
            $($done,)* ($crate::__value!(@name $name), $crate::__value!($value)),
        ] $($($rest)*)?)
    };
    (@object [$($done:expr,)*] $name:tt : $value:expr $(, $($rest:tt)*)?) => {
        $crate::__value!(@object [$($done,)*] $name: $value $(, $($rest)*)?)
    };
    (@name ($name:expr)) => { ::std::string::String::from($name) };
    (@name $name:expr) => { ::std::string::String::from($name) };
    (@array [$($done:expr,)*]) => { $crate::Value::Array(::std::vec![$($done),*]) };
    (@array [$($done:expr,)*] $value:tt $(, $($rest:tt)*)?) => {
        $crate::__value!(@array [$($done,)* $crate::__value!($value),] $($($rest)*)?)
    };
    (@array [$($done:expr,)*] $value:expr $(, $($rest:tt)*)?) => {
        $crate::__value!(@array [$($done,)*] $value $(, $($rest)*)?)
    };
    (null) => { $crate::Value::Null };
    ([$($items:tt)*]) => { $crate::__value!(@array [] $($items)*) };
    ({$($entries:tt)*}) => { $crate::Value::Document($crate::doc!($($entries)*)) };
    ($value:expr) => { $crate::Value::from($value) };
}
