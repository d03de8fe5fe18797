//! Enumerations whose values have names.

/// Defines an enumeration with the name of each value. Its type has the list `ALL`, in the order of
/// the definition, and the method `name`. A value is displayed as its name.
///
/// ```
/// quorate_checkers::named_enum! {
///     /// The direction of a message.
///     pub enum Direction {
///         /// From a client to a node.
///         Request = "request",
///         /// From a node to a client.
///         Reply = "reply",
///     }
/// }
/// assert_eq!(Direction::ALL.map(Direction::name), ["request", "reply"]);
/// ```
#[macro_export]
macro_rules! named_enum {
    ($(#[$about:meta])* $public:vis enum $type:ident {
        $($(#[$detail:meta])* $value:ident = $name:literal,)+
    }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        $public enum $type {
            $($(#[$detail])* $value,)+
        }

        impl $type {
            /// All values, in the order of their definition.
            $public const ALL: [$type; [$($name),+].len()] = [$($type::$value),+];

            /// Returns the name.
            $public fn name(self) -> &'static str {
                match self { $($type::$value => $name,)+ }
            }
        }

        impl ::std::fmt::Display for $type {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.pad(self.name())
            }
        }
    };
}
