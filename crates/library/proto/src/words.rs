//! Enums with a word for each value, for labels, logs and JSON.

/// Declares an enum from rows `Value = "word"`, with a list of all values and their words.
#[macro_export]
macro_rules! words {
    ($(#[$info:meta])* $vis:vis enum $name:ident { $($(#[$meaning:meta])* $value:ident = $word:literal,)* }) => {
        $(#[$info])*
        $vis enum $name {
            $($(#[$meaning])* $value,)*
        }

        impl $name {
            /// All values.
            pub const ALL: &[Self] = &[$(Self::$value,)*];

            /// The value's word in logs, labels and JSON.
            #[must_use]
            pub const fn word(self) -> &'static str {
                match self {
                    $(Self::$value => $word,)*
                }
            }
        }
    };
}
