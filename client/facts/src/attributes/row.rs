//! The columns of the table of attributes, and the macro that declares it.

/// What the erasure of a person's data does with an attribute. The use case that erases must carry this out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Erasure {
    /// It stays, so it must not have a buyer's details.
    Kept,
    /// It is removed when its user is deleted.
    WithUser,
    /// It is removed when the buyer of its booking is deleted.
    WithBuyer,
}

/// What copying an event's settings to another date does with an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copying {
    NotCopied,
    /// It is copied with the part `details`.
    WithDetails,
    /// It is copied with the part `transfers`.
    WithTransfers,
}

/// What happens to an attribute after a restore has brought it back with its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restoring {
    Unchanged,
    /// `rowctl` compares it with shards that end at other times, and repairs or reports a conflict.
    Reconciled,
    /// API servers write it as they recover from the restore.
    Updated,
}

/// A row of the table, without its types.
#[derive(Debug)]
pub struct Row {
    pub erasure: Erasure,
    pub copying: Copying,
    pub restoring: Restoring,
    /// Returns true if a stored name belongs to this row.
    pub(super) matches: fn(&str) -> bool,
    /// Returns the stored name, or the pattern of a family's names.
    #[cfg(test)]
    pub(super) name: fn() -> String,
    /// Panics unless the golden value and its text convert into each other.
    #[cfg(test)]
    pub(super) check_golden: fn(),
}

/// Declares a module for each holder, with a constant for each row. The header of `keys.rs` explains the columns.
macro_rules! table {
    ($(mod $module:ident for $holder:ty {$(
        $(#[$doc:meta])*
        $key:ident: $shape:ident<$($types:ty),+> = ($($format:expr),+),
            $erasure:ident, $copying:ident, $restoring:ident, $golden:expr => $stored:expr;
    )+})+) => {
        $(pub mod $module {
            use super::*;

            $($(#[$doc])* pub const $key: $shape<$holder, $($types),+> = $shape::new($($format),+);)+

            pub const ROWS: &[Row] = &[$(Row {
                erasure: Erasure::$erasure,
                copying: Copying::$copying,
                restoring: Restoring::$restoring,
                matches: |name| $key.matches(name),
                #[cfg(test)]
                name: || format!("`{}`", $key.name()),
                #[cfg(test)]
                check_golden: || $key.check_golden($golden, $stored),
            }),+];
        })+

        /// Each kind of holder, with its rows.
        #[cfg(test)]
        pub(super) const ALL: &[(&str, &[Row])] = &[$((<$holder as super::Holder>::KIND, $module::ROWS)),+];
    };
}

pub(super) use table;
