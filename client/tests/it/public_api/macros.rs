//! Each macro turns a list of declarations into the code that a caller would write for them.

/// `Type: [traits];`
macro_rules! implements {
    ($($type:ty: [$($trait:path),* $(,)?];)*) => {$(
        const _: () = {
            const fn implements<T: $($trait +)*>() {}
            implements::<$type>();
        };
    )*};
}

/// `Type: [traits] { field: Type }`: a pattern without `..` and a literal, so no field can be added either.
macro_rules! structs {
    ($($type:ty: $traits:tt { $($field:ident: $field_type:ty),* $(,)? })*) => {$(
        implements! { $type: $traits; }
        const _: () = {
            type Struct = $type;
            fn rebuild(Struct { $($field),* }: Struct) -> Struct {
                $(let $field: $field_type = $field;)*
                Struct { $($field),* }
            }
        };
    )*};
}

/// `Type(Inner): [traits];`
macro_rules! newtypes {
    ($($type:ident($inner:ty): $traits:tt;)*) => {$(
        implements! { $type: $traits; }
        const _: fn($inner) -> $type = $type;
        const _: fn($type) -> $inner = |$type(inner)| inner;
    )*};
}

/// `Type { field: Type }`, for a struct that has private fields too.
macro_rules! public_fields {
    ($($type:ty { $($field:ident: $field_type:ty),* $(,)? })*) => {$($(
        const _: fn($type) -> $field_type = |value| value.$field;
    )*)*};
}

/// `Type: [traits] { variants }`: a match without a wildcard, and each variant with its fields.
macro_rules! enums {
    ($($type:ty: $traits:tt {
        $($variant:ident $({ $($named:tt)* })? $(( $($unnamed:tt)* ))?),* $(,)?
    })*) => {$(
        implements! { $type: $traits; }
        const _: () = {
            type Enum = $type;
            fn match_all(value: Enum) {
                match value { $(Enum::$variant { .. } => {})* }
            }
            $(variant!($variant $({ $($named)* })? $(( $($unnamed)* ))?);)*
        };
    )*};
}

macro_rules! variant {
    ($variant:ident) => {
        const _: fn() -> Enum = || Enum::$variant;
    };
    ($variant:ident($($field_type:ty),* $(,)?)) => {
        const _: fn($($field_type),*) -> Enum = Enum::$variant;
    };
    ($variant:ident { $($field:ident: $field_type:ty),* $(,)? }) => {
        const _: fn(Enum) -> Enum = |value| {
            let Enum::$variant { $($field),* } = value else { return value };
            $(let $field: $field_type = $field;)*
            Enum::$variant { $($field),* }
        };
    };
}

/// `Type: variants`, for an enum that may grow. Callers match it with a wildcard.
macro_rules! open_enum {
    ($type:ident: $($variant:ident,)*) => {
        pub(super) fn is_listed(value: $type) -> bool {
            matches!(value, $($type::$variant)|*)
        }
    };
}

/// `NAME: Type;`
macro_rules! constants {
    ($($name:path: $type:ty;)*) => { $(const _: $type = $name;)* };
}

/// `Alias = Type;`
macro_rules! aliases {
    ($($alias:ty = $type:ty;)*) => { $(const _: fn(*mut $alias) -> *mut $type = |same| same;)* };
}

/// `second::Path = Type;`
macro_rules! reexports {
    ($($paths:tt)*) => { aliases! { $($paths)* } };
}

/// A type or a module, then its functions as `fn name[generics](arguments) -> Result;`.
///
/// `const` or `async` takes the place of `fn`, and `it` that of `self`. Futures must be `Send`, since callers spawn
/// them.
macro_rules! functions {
    ($owner:path: $(
        $kind:tt $name:ident $([$($generics:tt)*])? ($($argument:ident: $type:ty),* $(,)?)
        $(-> $result:ty)?;
    )*) => {
        const _: () = {
            use $owner as Owner;
            $(function!($kind $name [$($($generics)*)?] ($($argument: $type),*) $(-> $result)?);)*
        };
    };
}

macro_rules! function {
    ($kind:tt $name:ident $generics:tt $arguments:tt) => {
        function!($kind $name $generics $arguments -> ());
    };
    (fn $name:ident [$($generics:tt)*] ($($argument:ident: $type:ty),*) -> $result:ty) => {
        fn $name<$($generics)*>($($argument: $type),*) -> $result {
            Owner::$name($($argument),*)
        }
    };
    (const $name:ident [$($generics:tt)*] ($($argument:ident: $type:ty),*) -> $result:ty) => {
        const fn $name<$($generics)*>($($argument: $type),*) -> $result {
            Owner::$name($($argument),*)
        }
    };
    (async $name:ident [$($generics:tt)*] ($($argument:ident: $type:ty),*) -> $result:ty) => {
        fn $name<$($generics)*>($($argument: $type),*) -> impl Future<Output = $result> + Send {
            Owner::$name($($argument),*)
        }
    };
}
