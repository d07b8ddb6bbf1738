//! Enums whose variants have names in flags, files and verdicts.

/// Declares an enum with `ALL`, `as_str`, `Display`, `FromStr` and its serialised form, from one list of names. A last
/// variant `..Other` holds a name from another list, which `ALL` and `FromStr` don't know. `..Other(T)` also holds a `T`.
#[macro_export]
macro_rules! named_enum {
    ($(#[$doc:meta])* pub enum $name:ident { $($(#[$about:meta])* $variant:ident = $text:literal,)+ $(..$other:ident $(($more:ty))?)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Deserialize)]
        pub enum $name {
            $($(#[$about])* #[serde(rename = $text)] $variant,)+
            $(#[serde(skip)] $other(&'static str $(, $more)?),)*
        }

        impl $name {
            /// In the order of declaration. Seeds draw from this list, so a new order changes their runs.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                    $(Self::$other(name, ..) => name,)*
                }
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_str(self.as_str())
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl std::str::FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                let found = Self::ALL.iter().copied().find(|it| it.as_str() == text);
                found.ok_or_else(|| format!("must be one of {}", [$($text),+].join(", ")))
            }
        }
    };
}

pub use named_enum;
